import MoaiCRDT
import MoaiFlow

/// Two parts: a value as JSON, and the binary form of a patch, a kept write or a record of a copy's store.
///
/// A patch that is accepted has exactly these bytes. If it applies, its reverse restores the value.
package enum PatchTarget: FuzzTarget {
  package static let name = "patch"

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    var parts = InputParts(input)
    let value = try? JSONParser().parse(parts.part())
    let bytes = parts.part()
    let isKeptWrite = (try? KeptRequest(decoding: bytes)) != nil
    _ = try? CopyLogRecord(decoding: bytes)
    var reader = ByteReader(bytes)
    guard let patch = try? DocumentPatch(from: &reader), reader.isAtEnd else { return isKeptWrite }
    var writer = ByteWriter()
    patch.encode(into: &writer)
    try Finding.unless(writer.bytes == bytes, "a second spelling of \(patch)")
    for change in patch.changes { try JSONTarget.checkWriting(DocumentChange.stepForm.json(of: change)) }
    let new: StateValue?
    do { new = try patch.applied(to: value) } catch { return true }
    try Finding.unless((try? patch.reversed.applied(to: new)) == value, "the reversed patch does not restore the value")
    return true
  }

  package static func seeds() async throws -> [[UInt8]] {
    var seeds: [[UInt8]] = []
    for text in MergeTarget.versions {
      let values = try JSONParser().parse(text).arrayValue ?? []
      for new in values.dropFirst() {
        var writer = ByteWriter()
        DocumentPatch(from: values[0], to: new).encode(into: &writer)
        seeds.append(InputParts.part(JSONWriter.bytes(values[0])) + InputParts.part(writer.bytes))
      }
    }
    let line = StateValue(String(repeating: "wörd ", count: 60))
    var writer = ByteWriter()
    DocumentPatch(from: line, to: StateValue((line.stringValue ?? "") + "🐝")).compacted(on: line).encode(into: &writer)
    seeds.append(InputParts.part(JSONWriter.bytes(line)) + InputParts.part(writer.bytes))
    let kept = try await SampleSwarm().entries.compactMap { stored -> [UInt8]? in
      if case .conflict(let conflict) = try Entry(decoding: stored.payload).action { conflict.kept } else { nil }
    }
    return seeds + kept.map { InputParts.part([]) + InputParts.part($0) }
  }
}
