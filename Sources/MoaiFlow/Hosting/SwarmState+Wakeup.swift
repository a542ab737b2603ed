extension SwarmState {
  /// Whether some hub must keep the swarm open, to end its leases and detect the failure of its agents.
  var needsSupervision: Bool {
    hasLeases || roster.rows.rows.contains { $0.record.isRegistered && $0.record.failure == nil }
  }

  /// The journal time of the next visible change that needs no request, or `.max`.
  var nextDeadline: Int64 {
    // `nextAwaited` is a second late for deadlines that no caller awaits, and opening takes a moment.
    mutating get { min(deadlines.nextAwaited.map { $0 - 1_000 } ?? .max, nextRetirement) }
  }
}
