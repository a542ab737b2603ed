import Synchronization

/// One wait. What is waited for, its timer and its cancellation race; the first of them decides.
final class Waiter: Sendable {
  enum Ending: Sendable {
    case woken
    /// The time was over.
    case timedOut
    /// The waiting task was cancelled.
    case cancelled
    case ended(SwarmError)
  }

  private struct State {
    var ending: Ending?
    var sleeper: CheckedContinuation<Ending, Never>?
  }

  private let state = Mutex(State())

  /// Returns false if the wait had ended before.
  @discardableResult
  func end(_ ending: Ending) -> Bool {
    let (isFirst, sleeper) = state.withLock { state -> (Bool, CheckedContinuation<Ending, Never>?) in
      guard state.ending == nil else { return (false, nil) }
      state.ending = ending
      defer { state.sleeper = nil }
      return (true, state.sleeper)
    }
    sleeper?.resume(returning: ending)
    return isFirst
  }

  /// How the wait ends, when it does. Called once.
  func ending() async -> Ending {
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let ending = state.withLock { state in
          if state.ending == nil { state.sleeper = continuation }
          return state.ending
        }
        if let ending { continuation.resume(returning: ending) }
      }
    } onCancel: {
      end(.cancelled)
    }
  }
}

/// Waits for the answers to several commands.
final class ReplyCollector: Sendable {
  typealias Answers = [Result<Aftermath, SwarmError>]

  private struct State {
    var answers: [Result<Aftermath, SwarmError>?]
    var missing: Int
  }

  private let state: Mutex<State>
  private let continuation: CheckedContinuation<Answers, Never>

  /// - Precondition: `count` > 0.
  init(count: Int, _ continuation: CheckedContinuation<Answers, Never>) {
    state = Mutex(State(answers: Array(repeating: nil, count: count), missing: count))
    self.continuation = continuation
  }

  /// Each place is filled once.
  func take(_ answer: Result<Aftermath, SwarmError>, at index: Int) {
    let whole = state.withLock { state -> Answers? in
      state.answers[index] = answer
      state.missing -= 1
      return state.missing == 0 ? state.answers.compactMap { $0 } : nil
    }
    if let whole { continuation.resume(returning: whole) }
  }
}
