/// Why a task cannot continue without a person.
package enum BlockCause: String, CaseIterable, Sendable {
  /// The agent gave up.
  case agent
  /// The agent's question has no answer.
  case question
  /// The target lacks the code of a dependency.
  case dependency
  /// The request for a review or an approval has no answer.
  case approval
}

package enum AttemptOutcome: Equatable, Sendable, CustomStringConvertible {
  case landed(ObjectID)
  /// Another attempt has landed the task.
  case alreadyLanded(ObjectID)
  case needsNoChange(reason: String)
  case failed(String, mayRetry: Bool)
  /// The task fails without a retry. Its next attempt continues from the saved work.
  case blocked(BlockCause, reason: String)
  /// The provider's usage limit is reached, or the provider is unavailable. The task is released.
  case paused
  /// The run's budget is used up. The task is released.
  case outOfBudget
  /// The user stopped the run. The task is released.
  case interrupted
  /// The task was cancelled, or its lease expired.
  case leaseLost
  /// A problem that no task can fix. The task is released and the run stops.
  case halted(String)

  /// Whether the task is completed.
  var isCompletion: Bool {
    switch self {
    case .landed, .alreadyLanded, .needsNoChange: true
    default: false
    }
  }

  var phase: AttemptPhase {
    switch self {
    case .landed, .alreadyLanded: .landed
    case .needsNoChange: .completed
    case .failed: .failed
    case .blocked: .blocked
    case .paused: .paused
    case .outOfBudget, .interrupted, .leaseLost, .halted: .stopped
    }
  }

  /// The task's commit on the target, if it has one.
  package var commit: ObjectID? {
    switch self {
    case .landed(let commit), .alreadyLanded(let commit): commit
    default: nil
    }
  }

  package var description: String {
    switch self {
    case .landed(let commit): "landed as \(commit.abbreviated)"
    case .alreadyLanded(let commit): "already landed as \(commit.abbreviated)"
    case .needsNoChange(let reason): "needs no change: \(reason.oneLine(bytes: .max))"
    case .failed(let reason, _): "failed: \(reason)"
    case .blocked(_, let reason): "blocked: \(reason)"
    case .paused: "paused until the provider accepts requests again"
    case .outOfBudget: "stopped: the budget is used up"
    case .interrupted: "interrupted"
    case .leaseLost: "stopped: the task was cancelled or its lease expired"
    case .halted(let reason): "stopped: \(reason)"
    }
  }
}
