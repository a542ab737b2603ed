import MoaiCRDT

/// A check as an entry holds it: the entry applies only while the key is at this revision (rule §4.20).
///
/// The swarm has compared the values before it appends the entry, so applying it compares only revisions.
package struct KeyRevision: Sendable, Hashable {
  package let key: StateKey
  /// It is 0 if the key is absent.
  package let revision: Revision

  static let form = JSONRecord<KeyRevision>(
    .field("state_key", \.key, .key), .field("revision", \.revision, .integer)
  ) { KeyRevision(key: $0, revision: $1) }

  func encode(into writer: inout ByteWriter) {
    writer.string(key.name.string)
    writer.varint(UInt64(revision))
  }

  static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> KeyRevision {
    KeyRevision(key: try reader.key("check.key"), revision: try reader.revision("check.revision"))
  }
}

extension StateTable {
  /// The revision of the key's last change, or 0 if it is absent.
  func revision(of key: StateKey) -> Revision { liveSlot(of: key).map { keys[$0].revision } ?? 0 }

  /// - Throws: `.changedSincePlanned`, after which the entry's writer plans again under the same command ID.
  func require(_ checks: [KeyRevision]) throws(StateRefusal) {
    if let stale = checks.first(where: { revision(of: $0.key) != $0.revision }) {
      throw .changedSincePlanned(stale.key)
    }
  }
}
