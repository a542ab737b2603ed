extension SwarmMachine {
  /// The most proposals and questions that one batch settles.
  private static let settlementLimit = 4_096

  /// The journal time at which a waiting caller next needs an entry. Nil if no caller depends on time.
  var nextWakeUp: Int64? {
    mutating get { waitQueues.dependsOnTime ? core.deadlines.nextAwaited : nil }
  }

  /// An empty entry that fires the deadlines that are due, or nil if none would have a visible effect.
  ///
  /// While appends fail, there is always a tick. It detects when the storage has recovered.
  mutating func tick(at now: Int64) -> Entry? {
    consultRules()
    // If the journal's clock seems to be behind this process's, try at most once a second.
    let mayBeDue = core.deadlines.isNoticeable(at: now) && instant.monotonic - (tickedAt ?? .min / 2) >= 1_000
    guard mayBeDue || core.deadlines.isNoticeable(at: now - lead) || writesFailSince != nil else { return nil }
    tickedAt = instant.monotonic
    return entry(.journal(.tick))
  }

  /// The entries that end the proposals and questions that are due, except those that are already queued.
  ///
  /// If the journal's clock is behind, the entry is refused and the deadline stays due.
  mutating func settlements(at now: Int64) -> [Entry] {
    let due = core.deadlines.dueSettlements(at: now, limit: SwarmMachine.settlementLimit)
    guard stopped == nil, !due.isEmpty else { return [] }
    let queued = Set((queue.written + queue.pending).map(\.entry).filter { $0.author == .journal }.map(\.command))
    return due.compactMap { $0.settlement(in: epoch) }.filter { !queued.contains($0) }.map { entry($0) }
  }
}
