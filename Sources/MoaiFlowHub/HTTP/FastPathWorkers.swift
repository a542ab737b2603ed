import MoaiFlow
import Synchronization

/// A pool of long-lived tasks that run fast-path requests from all connections.
///
/// Creating and destroying a task for each request would add a fifth to the CPU time of a read. The pool never queues:
/// if no worker is idle, it starts another. The hub must call ``shutdown()``, or the idle workers wait forever.
final class FastPathWorkers: Sendable {
  typealias Job = @Sendable () async -> Void

  private struct State {
    /// The most recently used worker is last.
    var idle: [HandoffSlot<Job>] = []
    var isShutDown = false
  }

  /// Each idle worker holds about 8 KiB.
  private static let idleLimit = 256

  private let state = Mutex(State())

  func submit(_ job: @escaping Job) {
    (state.withLock { $0.idle.popLast() } ?? startWorker()).give(job)
  }

  /// Ends the idle workers. Jobs that are submitted later still run.
  func shutdown() {
    for worker in state.withLock({ exchange(&$0, with: State(isShutDown: true)) }).idle { worker.end() }
  }

  private func startWorker() -> HandoffSlot<Job> {
    let worker = HandoffSlot<Job>()
    Task {
      while let job = await worker.next() {
        await job()
        guard returnToPool(worker) else { return }
      }
    }
    return worker
  }

  /// Returns false if the worker should exit instead.
  private func returnToPool(_ worker: HandoffSlot<Job>) -> Bool {
    state.withLock { state in
      guard !state.isShutDown, state.idle.count < FastPathWorkers.idleLimit else { return false }
      state.idle.append(worker)
      return true
    }
  }
}
