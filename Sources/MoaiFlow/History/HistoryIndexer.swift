import Synchronization

/// Keeps a swarm's ``HistoryIndex`` up to date, and reads from it.
///
/// The write path only adds each entry's effects to a backlog in memory. A background task writes the backlog to the
/// index. The swarm calls ``flush()`` before it saves a checkpoint, so the replay at the next open restores whatever a
/// crash took from the backlog.
///
/// The index covers one range of revisions. If it does not end inside the backlog with the same chain hash, it starts
/// again from the backlog, and the first query that needs older entries adds them by a replay.
actor HistoryIndexer {
  /// The backlog size that starts a flush. It is about 1,000 small entries.
  private static let flushBytes = 512 << 10
  /// The backlog size at which it is dropped, because the index cannot keep up.
  private static let backlogLimit = 64 << 20

  /// The effects of the consecutive entries after `start`.
  private struct Backlog {
    var start: (revision: Revision, chain: UInt64) = (-1, 0)
    var effects: [EntryEffects] = []
    var bytes = 0
    /// History up to this revision has been pruned.
    var horizon: Revision = 0

    var end: (revision: Revision, chain: UInt64) { effects.last.map { ($0.revision, $0.chain) } ?? start }

    mutating func restart(at position: (revision: Revision, chain: UInt64)) {
      (start, effects, bytes) = (position, [], 0)
    }

    /// Whether an index with this coverage belongs to the same journal, and leaves no gap before the backlog.
    func continues(_ coverage: HistoryCoverage) -> Bool {
      guard start.revision...end.revision ~= coverage.through else { return false }
      let offset = Int(coverage.through - start.revision)
      return coverage.chain == (offset == 0 ? start.chain : effects[offset - 1].chain)
    }
  }

  private let index: any HistoryIndex
  private let isReadOnly: Bool
  private let backlog = Mutex(Backlog())
  private let isFlushScheduled = Atomic(false)
  /// Held during each use of the index.
  private let gate = InFlightGate()
  private var isRemoved = false

  init(_ index: any HistoryIndex, isReadOnly: Bool) {
    self.index = index
    self.isReadOnly = isReadOnly
  }

  // MARK: The write path

  /// Starts the backlog after a state that was loaded from a checkpoint.
  nonisolated func begin(after state: borrowing SwarmState) {
    let (position, horizon) = ((state.revision, state.chain), state.horizon.revision)
    backlog.withLock { backlog in
      if position.0 > backlog.end.revision { backlog.restart(at: position) }
      backlog.horizon = max(backlog.horizon, horizon)
    }
  }

  /// Adds an entry that was just applied. It does not block.
  ///
  /// - Parameter mayFlush: false during the replay at open, which may not have reached the end of the index yet.
  nonisolated func note(
    _ entry: Entry, _ applied: SwarmState.Applied, in state: borrowing SwarmState, mayFlush: Bool = true
  ) {
    let (effects, horizon) = (EntryEffects(entry, applied, in: state), state.horizon.revision)
    let isDue = backlog.withLock { backlog in
      let last = backlog.end.revision
      guard effects.revision > last else { return false }
      if effects.revision == last + 1, backlog.bytes < HistoryIndexer.backlogLimit {
        backlog.effects.append(effects)
        backlog.bytes += effects.bytes
      } else {
        backlog.restart(at: (effects.revision, effects.chain))
      }
      defer { backlog.horizon = horizon }
      return backlog.bytes >= HistoryIndexer.flushBytes || horizon > backlog.horizon
    }
    guard isDue, mayFlush, !isReadOnly, !isFlushScheduled.exchange(true, ordering: .relaxed) else { return }
    Task { await flush() }
  }

  // MARK: The index

  private func exclusively<Result>(_ body: () async throws -> Result) async rethrows -> Result {
    while gate.isTaken { await gate.over() }
    gate.begin()
    defer { gate.end() }
    return try await body()
  }

  /// Writes the backlog, and erases pruned history. After a failure, the index is discarded.
  func flush() async { await exclusively { await writeBacklog() } }

  /// - Parameter alwaysCreates: whether to create the index even if there is nothing to write.
  private func writeBacklog(alwaysCreates: Bool = false) async {
    isFlushScheduled.store(false, ordering: .relaxed)
    guard !isReadOnly, !isRemoved else { return }
    let batch = backlog.withLock { $0 }
    do {
      let stored = try await index.coverage()
      var coverage = HistoryCoverage(after: batch.start.revision, through: batch.start.revision, chain: 0)
      if let stored, batch.continues(stored) { coverage = stored } else if stored != nil { await index.remove() }
      let known = max(coverage.through, batch.horizon)
      (coverage.through, coverage.chain) = batch.end
      coverage.after = max(coverage.after, batch.horizon)
      if coverage != stored, alwaysCreates || stored != nil || !batch.effects.isEmpty {
        let records = batch.effects.filter { $0.revision > known }.flatMap { $0.records() }
        try await index.insert(records, coverage: coverage, horizon: batch.horizon)
      }
    } catch {
      await index.remove()
    }
    backlog.withLock { backlog in
      guard backlog.start == batch.start else { return }
      backlog.effects.removeFirst(batch.effects.count)
      (backlog.start, backlog.bytes) = (batch.end, backlog.bytes - batch.bytes)
    }
  }

  /// Discards an index that has a damaged record.
  func discard() async { await exclusively { if !isReadOnly { await index.remove() } } }

  /// Deletes the index of a swarm that has been deleted.
  func remove() async {
    await exclusively {
      isRemoved = true
      await index.remove()
    }
  }

  /// Finds a subject's records. Nil if the index cannot be used, so that the caller must replay the journal.
  func find(_ search: HistorySearch, in journal: ReplayableJournal) async throws(SwarmError) -> [HistoryRecord]? {
    guard let found = await lookUp(search) else { return nil }
    if found.after < search.revisions.lowerBound || search.isSatisfied(by: found.records) { return found.records }
    guard !isReadOnly else { return nil }
    try await backfill(after: search.revisions.lowerBound - 1, through: found.after, from: journal)
    return await lookUp(search).flatMap { $0.after < search.revisions.lowerBound ? $0.records : nil }
  }

  /// Searches the backlog and the index, which together cover the entries after the returned revision.
  private func lookUp(_ search: HistorySearch) async -> (records: [HistoryRecord], after: Revision)? {
    await exclusively {
      await writeBacklog(alwaysCreates: true)
      let recent = backlog.withLock { $0 }
      guard recent.end.revision >= search.revisions.upperBound else { return nil }
      do {
        guard let coverage = try await index.coverage(), recent.continues(coverage) else { return nil }
        var records = recent.effects.reversed()
          .filter { $0.revision > coverage.through && search.revisions.contains($0.revision) }
          .flatMap { search.records(in: $0) }
        let first = max(coverage.after + 1, search.revisions.lowerBound)
        let last = min(coverage.through, search.revisions.upperBound)
        if first <= last { records += try await search.records(in: index, among: first...last) }
        return (records, coverage.after)
      } catch {
        if !isReadOnly { await index.remove() }
        return nil
      }
    }
  }

  /// Adds the entries between the horizon and the start of the index.
  private nonisolated func backfill(
    after start: Revision, through end: Revision, from journal: ReplayableJournal
  ) async throws(SwarmError) {
    var walk = JournalWalk(journal, from: try await SwarmState.past(of: journal, at: start), through: end)
    var (records, bytes): ([HistoryRecord], Int) = ([], 0)
    while let step = try await walk.next() {
      let applied = walk.apply(step)
      let effects = EntryEffects(step.entry, applied, in: walk.state)
      records += effects.records()
      bytes += effects.bytes
      guard bytes >= HistoryIndexer.flushBytes * 8 || step.revision == end else { continue }
      guard await prepend(records, after: start, before: end, isComplete: step.revision == end) else { return }
      (records, bytes) = ([], 0)
    }
  }

  /// Stores part of a backfill. Returns false if the index failed, was discarded or was pruned meanwhile.
  private func prepend(_ records: [HistoryRecord], after start: Revision, before end: Revision, isComplete: Bool) async
    -> Bool
  {
    await exclusively {
      do {
        guard var coverage = try await index.coverage(), coverage.after == end,
          backlog.withLock({ $0.horizon }) <= start
        else { return false }
        coverage.after = start
        try await index.insert(records, coverage: isComplete ? coverage : nil, horizon: start)
        return true
      } catch {
        await index.remove()
        return false
      }
    }
  }
}
