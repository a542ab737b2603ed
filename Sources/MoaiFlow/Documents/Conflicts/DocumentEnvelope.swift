import MoaiCRDT

/// The effect of an entry's writes on the swarm's kept writes (rule §4.17) and on its copies (rule §5.9).
package struct DocumentEnvelope: Sendable, Hashable {
  package struct Refused: Sendable, Hashable {
    let conflicts: [MergeConflict]
    let count: Int
    /// An encoded ``KeptRequest``. Applying the entry never decodes it.
    package var kept: [UInt8]?
  }

  /// The kept write that the entry ends. The entry is refused if that is no longer kept.
  package var settles: Revision?
  /// Set if the entry only records a conflict.
  package var refusal: Refused?
  /// Set if the entry is the edit of a copy. Only entries of version 7 have this and the next fields.
  package var copyEdit: CopyEditStamp?
  package var copyCommand: CopyCommand?
  /// For the written keys that have a schema.
  var verdicts: [SchemaVerdict] = []

  var needsCopyRules: Bool { copyEdit != nil || copyCommand != nil || !verdicts.isEmpty }
}

extension SwarmState {
  /// Decides what an entry's envelope can decide before the command applies.
  mutating func open(_ envelope: DocumentEnvelope, of entry: Entry, in transaction: inout Transaction) throws {
    transaction.verdicts = envelope.verdicts
    if let edit = envelope.copyEdit { try admit(edit, of: entry) }
    if let command = envelope.copyCommand { try apply(command, by: entry.author) }
    if let id = envelope.settles, conflicts[id] == nil { throw DocumentRefusal.unknownConflict(id) }
    guard let refusal = envelope.refusal else { return }
    // The patches are empty, so this only checks the keys' revisions and policies.
    _ = try state.apply(entry.writes, in: &transaction, settings: settings.settings, agents: agents)
    if let id = envelope.settles { conflicts.remove(id) }
    if let request = refusal.kept {
      conflicts.insert(
        .init(
          author: entry.author, time: time, keys: entry.writes.stateKeys, conflicts: refusal.conflicts,
          conflictCount: refusal.count, request: request), as: revision)
    }
    throw DocumentRefusal.conflict(
      RefusedMerge(id: refusal.kept == nil ? nil : revision, conflicts: refusal.conflicts, conflictCount: refusal.count)
    )
  }

  /// Records the outcome of a copy's edit, and ends the kept write that an accepted entry settles.
  mutating func close(_ envelope: DocumentEnvelope, after result: Outcome.Result) {
    if let edit = envelope.copyEdit { decide(edit, after: result) }
    if case .refused = result { return }
    if let id = envelope.settles { conflicts.remove(id) }
  }
}

extension DocumentEnvelope {
  func encode(into writer: inout ByteWriter) {
    writer.optionalRevision(settles)
    writer.maybe(refusal) { refusal, writer in
      writer.list(refusal.conflicts) { $0.encode(into: &$1) }
      writer.count(refusal.count)
      writer.maybe(refusal.kept) { $1.blob($0) }
    }
  }

  static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> DocumentEnvelope {
    let settles = try reader.optionalRevision("documents.settles")
    guard try reader.bool("documents.refusal") else { return DocumentEnvelope(settles: settles) }
    let conflicts = try reader.list("documents.conflicts", MergeConflict.init(from:))
    let count = try reader.position("documents.count")
    let kept = try reader.bool("documents.kept") ? try reader.blob("documents.kept") : nil
    return DocumentEnvelope(settles: settles, refusal: Refused(conflicts: conflicts, count: count, kept: kept))
  }
}
