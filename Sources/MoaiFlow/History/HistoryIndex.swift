/// A disposable index that finds the journal entries about one key, agent or task without a replay (decision 0034).
///
/// Everything in it is derived from the journal. ``HistoryIndexer`` discards an index that fails or does not match the
/// journal, and rebuilds it. An implementation therefore need not be durable, but each update must be atomic.
package protocol HistoryIndex: Sendable {
  /// Nil if the index is empty.
  func coverage() async throws -> HistoryCoverage?

  /// Adds records, replacing those with the same subject and revision.
  ///
  /// - Parameters:
  ///   - coverage: the new coverage, or nil to keep it.
  ///   - horizon: records up to this revision must be erased from the disk.
  func insert(_ records: [HistoryRecord], coverage: HistoryCoverage?, horizon: Revision) async throws

  /// A subject's records, newest first. Stops after `limit` records, or once two or more exceed `byteLimit`.
  func records(
    of subject: [UInt8], in revisions: ClosedRange<Revision>, limit: Int, byteLimit: Int
  ) async throws -> [HistoryRecord]

  /// The records that exist among these, in any order.
  func records(at keys: [HistoryKey]) async throws -> [HistoryRecord]

  /// Deletes everything.
  func remove() async
}

/// A place that keeps one history index per swarm.
package protocol HistoryIndexStore: Sendable {
  func historyIndex(of swarm: SwarmName) -> any HistoryIndex

  /// Deletes the indexes of all other swarms.
  func removeHistoryIndexes(except swarms: Set<SwarmName>)
}

/// The entries whose records are complete in an index.
package struct HistoryCoverage: Sendable, Hashable {
  package var after: Revision
  package var through: Revision
  /// The chain hash at `through`, which ties the index to one journal.
  package var chain: UInt64

  package init(after: Revision, through: Revision, chain: UInt64) {
    (self.after, self.through, self.chain) = (after, through, chain)
  }
}

/// Identifies one record of an index.
package struct HistoryKey: Sendable, Hashable {
  package let subject: [UInt8]
  package let revision: Revision
}

/// What one entry did to one key, agent or task. Both byte strings are opaque to the index.
package struct HistoryRecord: Sendable, Hashable {
  package let subject: [UInt8]
  package let revision: Revision
  package let detail: [UInt8]

  package init(subject: [UInt8], revision: Revision, detail: [UInt8]) {
    (self.subject, self.revision, self.detail) = (subject, revision, detail)
  }
}
