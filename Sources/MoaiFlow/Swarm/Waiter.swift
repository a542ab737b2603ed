import Synchronization

/// A one-shot wait. The awaited event, the timeout and cancellation race to end it, and the first one wins.
///
/// Any thread may call ``end(_:)``, even before the wait has begun.
final class Waiter: Sendable {
  enum Ending: Sendable {
    case woken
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

  /// Returns false if the wait had already ended.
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

  /// Suspends until the wait ends. Call it only once.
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

/// Collects the replies to several commands, and resumes a continuation when all have arrived.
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

  /// Call it exactly once for each index.
  func take(_ answer: Result<Aftermath, SwarmError>, at index: Int) {
    let whole = state.withLock { state -> Answers? in
      state.answers[index] = answer
      state.missing -= 1
      return state.missing == 0 ? state.answers.compactMap { $0 } : nil
    }
    if let whole { continuation.resume(returning: whole) }
  }
}
