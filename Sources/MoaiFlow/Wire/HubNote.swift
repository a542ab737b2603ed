import MoaiCRDT

#if canImport(Glibc)
  import Glibc
#elseif canImport(Musl)
  import Musl
#else
  import Darwin
#endif

/// What a hub says of itself in the file `hub.json` of its data folder, so that commands find it:
/// `{"url": "http://127.0.0.1:8420", "id": "…", "tokens"?: "/etc/moai-flow/tokens.json", "engine"?: "sqlite", "folder"?: "…"}`.
package struct HubNote: Sendable {
  /// Bytes at most.
  private static let limit = 4_096

  package let url: String
  /// By which the hub knows itself. One that was killed leaves its note behind, so whoever reads it asks the address for the id.
  package let id: String
  /// Where the hub has its list of tokens; nil: in the folder.
  package let tokens: String?
  /// Whether the hub keeps its swarms in the folder; false: on servers, or it does not say.
  package let hasSwarmsHere: Bool

  private static let here = "sqlite"

  package init(url: String, id: String, tokens: String? = nil, hasSwarmsHere: Bool = false) {
    (self.url, self.id, self.tokens, self.hasSwarmsHere) = (url, id, tokens, hasSwarmsHere)
  }

  /// Nil: it is no note, or it came here with a copy of the folder, which that hub does not serve.
  package init?(_ text: some Collection<UInt8>, in folder: String) {
    guard text.count < HubNote.limit, let json = try? JSONParser().parse(Array(text)),
      let url = json["url"]?.stringValue, let id = json["id"]?.stringValue
    else { return nil }
    if let served = json["folder"]?.stringValue, served != HubNote.mark(of: folder) { return nil }
    self.init(
      url: url, id: id, tokens: json["tokens"]?.stringValue,
      hasSwarmsHere: json["engine"]?.stringValue == HubNote.here)
  }

  package func text(for folder: String) -> [UInt8] {
    var fields = WireFields()
    fields.add("url", text: url)
    fields.add("id", text: id)
    fields.add("tokens", tokens.map { StateValue($0) })
    fields.add("engine", hasSwarmsHere ? StateValue(HubNote.here) : nil)
    fields.add("folder", HubNote.mark(of: folder).map { StateValue($0) })
    return JSONWriter.bytes(fields.json, style: .spaced) + [UInt8(ascii: "\n")]
  }

  /// What a folder keeps when it is moved, and a copy of it does not have.
  private static func mark(of folder: String) -> String? {
    var status = stat()
    return stat(folder, &status) == 0 ? "\(status.st_dev)-\(status.st_ino)" : nil
  }
}
