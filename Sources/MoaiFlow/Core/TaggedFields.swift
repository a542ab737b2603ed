import MoaiCRDT

/// The optional fields of a stored record, each under a number.
///
/// A program keeps the tags that it does not know, and writes them back unchanged. So a new field needs no new format, as long
/// as applying an entry does not depend on it. Never reuse a tag.
struct TaggedFields: Sendable, Hashable {
  private var values: [UInt8: StateValue] = [:]

  init() {}

  var isEmpty: Bool { values.isEmpty }

  subscript(tag: UInt8) -> StateValue? {
    get { values[tag] }
    set { values[tag] = newValue }
  }

  /// Copies the fields of `old` whose tags are not in `known`.
  mutating func keep(_ old: TaggedFields, except known: TaggedFields) {
    for (tag, value) in old.values where known[tag] == nil { values[tag] = value }
  }

  /// - Precondition: there is at least one field. The record stores whether any follow.
  func encode(into writer: inout ByteWriter) {
    writer.count(values.count)
    for (tag, value) in values.sorted(by: { $0.key < $1.key }) {
      writer.byte(tag)
      value.encode(into: &writer)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    var previous = -1
    for _ in 0..<(try reader.count("tagged", bytesPerElement: 2, limit: 256)) {
      let tag = try reader.byte("tagged.tag")
      guard Int(tag) > previous else { throw reader.failure(.notCanonical("tags must ascend"), "tagged.tag") }
      (previous, values[tag]) = (Int(tag), try StateValue(from: &reader))
    }
    guard !isEmpty else { throw reader.failure(.notCanonical("no field follows"), "tagged") }
  }
}
