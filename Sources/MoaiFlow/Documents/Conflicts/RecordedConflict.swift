import MoaiCRDT

/// A merge conflict as the journal holds it (rule §4.17).
package struct RecordedConflict: Sendable, Hashable {
  /// An empty patch for each document of the request. They make the entry depend on the keys' revisions and policies.
  package let checks: [KeyWrite]
  /// The first conflicts, shortened.
  let conflicts: [MergeConflict]
  let count: Int
  /// An encoded ``KeptRequest``, if the request is kept. Applying the entry never decodes it.
  package var kept: [UInt8]?
  /// The kept write whose settlement had this conflict.
  package var replaces: Revision?
  /// Set if the request was the edit of a copy.
  var copyEdit: CopyEditStamp?
}

extension SwarmState {
  /// Keeps the request of a conflict, and returns the refusal for its author.
  mutating func record(_ conflict: RecordedConflict, by author: AgentID, in transaction: inout Transaction)
    throws(StateRefusal) -> DocumentRefusal
  {
    _ = try state.apply(conflict.checks, in: &transaction, settings: settings.settings, agents: agents)
    if let id = conflict.replaces {
      if let kept = conflicts[id] {
        for key in kept.keys { ghosts.move(from: id, to: revision, of: key, by: kept.author) }
      }
      conflicts.remove(id)
    }
    if let request = conflict.kept {
      let record = ConflictTable.Record(
        author: author, time: time, keys: conflict.checks.stateKeys, conflicts: conflict.conflicts,
        conflictCount: conflict.count, request: request)
      conflicts.insert(record, as: revision)
    }
    let id = conflict.kept == nil ? nil : revision
    return .conflict(RefusedMerge(id: id, conflicts: conflict.conflicts, conflictCount: conflict.count))
  }
}
