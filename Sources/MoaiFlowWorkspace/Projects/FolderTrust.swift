import Foundation
import MoaiFlow

/// Decides whether to use a `.moai-flow` that was found by searching.
///
/// Another user or a cloned repository may have put it there, and using it means writing its files and calling its hub.
enum FolderTrust {
  /// The reason to ignore the data folder at `path`, or nil if there is none.
  ///
  /// - Parameter folder: the folder that contains it, or that contains the link to it.
  static func objection(to path: String, in folder: String) -> String? {
    if FileKind.isForeign(path, in: folder) { return "belongs to another user, in a world-writable folder" }
    // A write through a link would change a file elsewhere.
    let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
    for name in names.sorted() where FileKind.isLink(PathName.of(name, in: path)) {
      return "contains a symbolic link, \(name)"
    }
    if let url = SmallFile.read(PathName.of("hub.json", in: path)).flatMap({ HubNote($0, in: path) })?.url,
      !isOnThisMachine(url)
    {
      return "points to a hub that is not on this machine, \(url)"
    }
    return nil
  }

  /// Sends no packet and asks no name server.
  private static func isOnThisMachine(_ url: String) -> Bool {
    guard let host = URL(string: url)?.host()?.trimmingCharacters(in: ["[", "]"]) else { return false }
    // These need no socket, which a sandbox may forbid.
    if ["localhost", "127.0.0.1", "::1", "0.0.0.0", "::"].contains(host.lowercased()) { return true }
    var hints = addrinfo()
    hints.ai_flags = AI_NUMERICHOST
    var list: UnsafeMutablePointer<addrinfo>?
    guard getaddrinfo(host, nil, &hints, &list) == 0, let list else { return host == ProcessInfo.processInfo.hostName }
    defer { freeaddrinfo(list) }
    // Only an address of this machine can be bound.
    let address = list.pointee
    let descriptor = socket(address.ai_family, address.ai_socktype, address.ai_protocol)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    return bind(descriptor, address.ai_addr, address.ai_addrlen) == 0
  }
}
