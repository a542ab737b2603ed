import MoaiCRDT

/// The copies whose key has been deleted, so that they may have edits of the deleted document (rule §5.13).
///
/// No outcome of an entry depends on this table. It has at most one mark for each copy of the ``CopyTable``.
struct OutdatedCopies: Sendable {
  struct Mark: Sendable {
    /// The revision of the deletion. If the key has been created again, it can be a lower bound.
    let deletedAt: Revision
    /// The first revision of the new document that the copy can have seen since its last opening. Nil if it has not
    /// opened since the deletion.
    var seenSince: Revision?
  }

  private var marks: [ReplicaID: Mark] = [:]
  var dirty: Set<ReplicaID> = []

  subscript(copy: ReplicaID) -> Mark? {
    get { marks[copy] }
    set {
      guard newValue != nil || marks[copy] != nil else { return }
      marks[copy] = newValue
      dirty.insert(copy)
    }
  }
}

extension SwarmState {
  mutating func markCopies(ofKeysDeletedBy changes: [StateChange]) {
    for change in changes {
      guard case .deleted = change.content else { continue }
      for copy in copies.copies(of: change.key) { copies.outdated[copy] = .init(deletedAt: revision) }
    }
  }

  /// Marks a copy whose key may have been deleted since its position. A creation looks the same from here.
  mutating func markIfOutdated(_ opening: CopyOpening) {
    guard let cursor = opening.cursor, cursor.epoch == pastEpochs.epoch(of: revision, else: epoch) else { return }
    let row = state.keys.slot(of: opening.key).map { state.keys[$0] }
    let isDeleted = row?.record.isDeleted == true
    let since = row.map { isDeleted ? $0.revision : $0.record.header.createdAt } ?? horizon.revision
    var mark = copies.outdated[opening.copy]
    if cursor.revision < since, mark?.deletedAt ?? 0 <= cursor.revision {
      mark = .init(deletedAt: isDeleted ? since : cursor.revision + 1)
    }
    mark?.seenSince = cursor.revision < since ? revision : cursor.revision
    copies.outdated[opening.copy] = mark
  }
}

extension OutdatedCopies: RecordTable {
  static let number = CheckpointTable.outdatedCopies
  static let name = "outdated_copies"

  /// The header does not count these records, so that a replay gives the header that an earlier release stored.
  var recordCount: Int { 0 }
  var ids: Set<ReplicaID> { Set(marks.keys) }

  func record(_ copy: ReplicaID) -> [UInt8]? {
    guard let mark = marks[copy] else { return nil }
    var writer = ByteWriter()
    writer.varint(UInt64(mark.deletedAt))
    writer.maybe(mark.seenSince) { $1.signed($0) }
    return writer.bytes
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    var name = ByteReader(position.id)
    let copy = ReplicaID(try name.bigEndian64("outdated.id"))
    try name.finish("outdated.id")
    let deletedAt = try reader.revision("outdated.deleted")
    let seenSince = try reader.bool("outdated.seen") ? try reader.signed("outdated.seen") : nil
    marks[copy] = Mark(deletedAt: deletedAt, seenSince: seenSince)
    reading.note(deletedAt)
  }
}
