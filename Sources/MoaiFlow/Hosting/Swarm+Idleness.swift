extension Swarm {
  /// Whether a hub can close a swarm without any client noticing.
  package enum Idleness: Sendable {
    case idle
    /// Work is in progress, or will be in a moment.
    case working
    /// Closing would lose something that is only in memory, extend a lease or reset an agent's silence.
    case needed
  }

  package func idleness() async -> Idleness {
    guard openCount == 1, !step({ $0.hasLocalState }) else { return .needed }
    if machine.core.needsSupervision, await !hasPeer() { return .needed }
    let isDue = nextDeadline <= options.wallMilliseconds()
    return isDue || writing.isTaken || saving.isTaken || trimming != nil ? .working : .idle
  }

  /// Closes the swarm for a hub that will open it again on demand.
  ///
  /// On shared servers, a few entries get no checkpoint. Erasing a checkpoint later makes a NATS server rewrite a block
  /// of megabytes, which costs far more than replaying them. Retention by time needs each checkpoint.
  package func evict() async throws(SwarmError) {
    let isShort = machine.core.revision - machine.checkpointRevision < 500 && machine.bytesSinceCheckpoint < 256 << 10
    try await shutDown(savesCheckpoint: !(isShared && isShort && machine.retention.milliseconds == nil))
  }

  private var nextDeadline: Int64 {
    min(step { $0.core.nextDeadline }, retentionDueAt ?? .max)
  }

  /// Describes the swarm as it is now. It also works after the swarm has closed.
  package func hint() -> SwarmHint {
    let load = load()
    var hint = SwarmHint(
      status: machine.status(in: machine.core), wakeTime: machine.core.needsSupervision ? 0 : nextDeadline,
      size: step { $0.approximateSize() }, hasRetention: machine.core.settings.settings.retention.isBounded,
      failedAgents: load.failedAgents, copies: load.copies, openConflicts: load.openConflicts,
      tasks: load.tasks.map(\.count))
    for count in SwarmHint.consensusCounts {
      hint.consensus[keyPath: count] = machine.core.proposals.statistics[keyPath: count]
    }
    return hint
  }
}
