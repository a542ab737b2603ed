import MoaiFlow

/// Repeats a call while the hub is unavailable. Every try gets the same command ID, so that a write applies once.
///
/// - Parameter stop: shortens the wait when it is raised.
func retryingHub<Value>(_ stop: StopSignal, _ call: (CommandID) async throws -> Value) async throws -> Value {
  var generator = SystemRandomNumberGenerator()
  let (id, start) = (CommandID(using: &generator), SuspendingClock.now)
  while true {
    do { return try await call(id) } catch let error as SwarmError where error.isTemporary {
      let limit = stop.isRaised ? RunnerLimits.stopGrace : RunnerLimits.hubOutage
      guard SuspendingClock.now - start < limit else { throw error }
      try await Task.sleep(for: .milliseconds(250))
    }
  }
}

extension SwarmError {
  var isTemporary: Bool {
    switch self {
    case .unreachable, .busy, .outcomeUnknown, .closed, .engine, .notCurrent, .notReached, .overLimit: true
    default: false
    }
  }
}
