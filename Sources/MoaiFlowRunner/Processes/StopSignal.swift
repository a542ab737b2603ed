import Foundation
import MoaiFlowWorkspace
import Synchronization

/// Stops an attempt from the outside: after Ctrl-C, a lost lease or a fatal error in another attempt.
///
/// Task cancellation is not used, because a stopped attempt must still save its work and report to the hub.
final class StopSignal: Sendable {
  private let state = Mutex<(outcome: AttemptOutcome?, supervisor: ChildProcess?)>((nil, nil))
  private let wakeup: Wakeup

  init(waking wakeup: Wakeup) { self.wakeup = wakeup }

  /// Stops the current command. Only the first outcome counts.
  func raise(_ outcome: AttemptOutcome) {
    state.withLock { state in
      state.outcome = state.outcome ?? outcome
      state.supervisor?.send(SIGTERM)
    }
    wakeup.signal()
  }

  var outcome: AttemptOutcome? { state.withLock { $0.outcome } }
  var isRaised: Bool { outcome != nil }

  func throwIfRaised() throws(AttemptAborted) {
    if let outcome { throw AttemptAborted(outcome: outcome) }
  }

  /// Sets the supervisor that ``raise(_:)`` stops.
  func attach(_ supervisor: ChildProcess?) {
    state.withLock { state in
      state.supervisor = supervisor
      if state.outcome != nil { supervisor?.send(SIGTERM) }
    }
  }
}

/// Runs blocking work on a thread of its own, so that it cannot delay heartbeats and lease renewals.
func onThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
  try await withCheckedThrowingContinuation { continuation in
    Thread.detachNewThread { continuation.resume(with: Result(catching: body)) }
  }
}
