/// Where a swarm's checkpoints are kept: half of a ``Journal``.
public protocol CheckpointStore: Sendable {
  /// Saves a checkpoint by its difference from the newest one, as one atomic and durable step.
  ///
  /// Records are removed, then upserted, by (table, id); all others stay. `revision` must not be less than the newest
  /// checkpoint's, nor greater than ``EntryLog/head()``; at the newest one's own revision it replaces that one. The checkpoint that
  /// was the newest goes, unless it is the floor or the update `keepsPrevious`. At most three are kept.
  /// Costs what the update holds, however many records there are.
  ///
  /// - Throws: `.invalid` if the update is refused, also because another process has saved a checkpoint that it does not follow.
  func save(_ checkpoint: CheckpointUpdate) async throws(JournalError)

  /// The newest checkpoint's revision and header, or nil if none was saved.
  func checkpoint() async throws(JournalError) -> CheckpointHeader?

  /// The kept checkpoints in ascending order. The empty swarm at revision 0 is none of them.
  func checkpoints() async throws(JournalError) -> [CheckpointHeader]

  /// The records of the kept checkpoint at `revision` in the order of (table, id bytes), `limit` at most, after
  /// `position` (nil: from the start). Empty at the end.
  ///
  /// Pages of one pass fit together for as long as that checkpoint is kept and not saved again at the same revision.
  ///
  /// - Throws: `.invalid` if no checkpoint is kept at `revision`, other than 0.
  func checkpointRecords(
    of revision: Revision, after position: CheckpointRecord.Position?, limit: Int
  ) async throws(JournalError) -> [CheckpointRecord]

  /// Whether the pages of a pass that is under way fit together even if their checkpoint is replaced; or the next one is refused. Where many
  /// write together, a checkpoint of many records is replaced faster than anybody reads it.
  var finishesPasses: Bool { get }
}

extension CheckpointStore {
  public var finishesPasses: Bool { false }
}
