import Foundation
import Synchronization
import Testing

extension Trait where Self == Processes {
  /// Of a suite whose tests start processes and wait for them.
  static var processes: Processes { Processes() }
}

/// Tests that wait for processes get threads of their own, and only a few run at once.
///
/// All tests share as many threads as the machine has cores. Two that wait for a program would hold up every other one, which then
/// misses the time that it gives a server to answer; and a hundred hubs at once are slower than a few after each other.
struct Processes: SuiteTrait, TestTrait, TestScoping {
  private static let gate = Gate(places: 4 * ProcessInfo.processInfo.activeProcessorCount)

  var isRecursive: Bool { true }

  func provideScope(
    for test: Test, testCase: Test.Case?, performing body: @Sendable () async throws -> Void
  ) async throws {
    await Processes.gate.enter()
    defer { Processes.gate.leave() }
    try await withTaskExecutorPreference(ThreadForEach()) { try await body() }
  }
}

/// Runs each step of a task on a thread that nobody else waits for.
private final class ThreadForEach: TaskExecutor {
  func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    let executor = asUnownedTaskExecutor()
    Thread.detachNewThread {
      // The runtime's own threads block nearly all signals, and a program inherits that from whoever starts it: one in Python then never
      // hears that a child of its own has ended.
      var none = sigset_t()
      sigemptyset(&none)
      pthread_sigmask(SIG_SETMASK, &none, nil)
      job.runSynchronously(on: executor)
    }
  }
}

/// Lets in as many as there are places; the others wait in the order in which they came.
private final class Gate: Sendable {
  private struct State {
    var places: Int
    var waiting: [CheckedContinuation<Void, Never>] = []
  }

  private let state: Mutex<State>

  init(places: Int) {
    state = Mutex(State(places: places))
  }

  func enter() async {
    await withCheckedContinuation { continuation in
      let isIn = state.withLock { state in
        guard state.places > 0 else {
          state.waiting.append(continuation)
          return false
        }
        state.places -= 1
        return true
      }
      if isIn { continuation.resume() }
    }
  }

  func leave() {
    let next = state.withLock { state in
      guard state.waiting.isEmpty else { return state.waiting.removeFirst() as CheckedContinuation<Void, Never>? }
      state.places += 1
      return nil
    }
    next?.resume()
  }
}
