// A time limit on history also applies if nobody writes (rule §6.4). The schedule follows from the kept checkpoints, so
// it survives closing the swarm.
extension Swarm {
  /// Milliseconds before the next attempt, after retention has failed to make progress.
  private static let retentionRetryDelay: Int64 = 10_000

  /// The wall-clock time in milliseconds at which ``tickIfDue(now:)`` next has history to erase, or nil if it has none.
  ///
  /// That happens about once per retention period, and at most twice after the last write.
  package var retentionDueAt: Int64? {
    guard machine.retention.milliseconds != nil, !journal.isReadOnly else { return nil }
    return (owesErasure ? machine.core.time : nextExpiry).map { max($0, retentionRetryAt) }
  }

  private var nextExpiry: Int64? {
    machine.nextExpiry(among: keptCheckpoints).map { Deadlines.after($0, machine.lead) }
  }

  private func isRetentionDue(at now: Int64) -> Bool { retentionDueAt.map { $0 <= now } ?? false }

  /// Erases expired history in the background. Closing the swarm waits for it.
  func enforceRetentionIfDue(now: Int64) {
    guard isRetentionDue(at: now), machine.stopped == nil, !saving.isTaken, trimming == nil else { return }
    saving.begin()
    Task {
      try? await enforceRetention(now: now)
      await trimming?.value
      if isRetentionDue(at: now) { retentionRetryAt = Deadlines.after(now, Swarm.retentionRetryDelay) }
      saving.end()
    }
  }

  private func enforceRetention(now: Int64) async throws(SwarmError) {
    try await noteCheckpoints()
    if owesErasure { try? await raiseFloor(to: machine.floor, erasesBytes: true) }
    if nextExpiry ?? .max <= now, machine.checkpointRevision <= machine.horizon { try await advanceCheckpoints() }
    guard nextExpiry ?? .max <= now, machine.stopped ?? .closed == .closed else { return }
    await trimming?.value
    // Only journal time may expire history, because this process's clock can be ahead. A tick brings it up to date.
    let last = HorizonPlan.Kept(revision: machine.core.revision, time: machine.core.time)
    _ = try await enqueue(machine.entry(.journal(.tick))).value.get()
    guard machine.isQuiet(since: last) else { return try await advanceCheckpoints() }
    try await saveHead()
    guard machine.checkpointRevision == last.revision + 1 else { return }
    if try await eraseUpToCheckpoint(.quiet) == .erased || machine.core.hasHistory { try await raiseFloorToHorizon() }
  }
}
