import Synchronization

/// A pool of long-lived tasks that run the requests of all connections.
///
/// Creating and destroying a task for each request would add a fifth to the CPU time of a read. The pool never queues:
/// if no worker is idle, it starts another. All workers are children of ``run()``, so they see its cancellation and its
/// graceful shutdown.
final class RequestWorkers: Sendable {
  typealias Job = @Sendable () async -> Void

  private struct State {
    /// The most recently used worker is last.
    var idle: [HandoffSlot<Job>] = []
    var isShutDown = false
  }

  /// Each idle worker holds about 8 KiB.
  private static let idleLimit = 256

  private let state = Mutex(State())
  /// The bodies of the tasks to start. There is at most one for each connection.
  private let newTasks = AsyncStream.makeStream(of: Job.self)

  /// Returns after ``shutdown()`` or a cancellation, once all jobs have ended.
  func run() async {
    await withDiscardingTaskGroup { group in
      for await job in newTasks.stream { group.addTask { await job() } }
      let idle = state.withLock { state in
        defer { state = State(isShutDown: true) }
        return state.idle
      }
      for worker in idle { worker.end() }
    }
  }

  func shutdown() { newTasks.continuation.finish() }

  func submit(_ job: @escaping Job) {
    (state.withLock { $0.idle.popLast() } ?? startWorker()).give(job)
  }

  /// Runs a job that may last for hours in a new task, because a worker keeps the memory of its deepest call.
  func startTask(_ job: @escaping Job) {
    // Jobs that come after the shutdown must still release what they hold.
    if case .terminated = newTasks.continuation.yield(job) { Task { await job() }.cancel() }
  }

  private func startWorker() -> HandoffSlot<Job> {
    let worker = HandoffSlot<Job>()
    startTask { [self] in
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
      guard !state.isShutDown, state.idle.count < RequestWorkers.idleLimit else { return false }
      state.idle.append(worker)
      return true
    }
  }
}
