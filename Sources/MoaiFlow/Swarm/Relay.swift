import Dispatch
import Synchronization

/// Runs tasks on the thread that wakes them, if that thread is lent for it, so that no other one has to be woken (decision 0027).
///
/// One job runs at a time, in the order in which they came. What comes while no thread is lent runs on one of the system's.
package final class Relay: TaskExecutor {
  private struct State {
    var jobs: [UnownedJob] = []
    /// Whether a thread is at the jobs, or on its way to them.
    var isStaffed = false
  }

  /// The one that ``current`` knows.
  package static let shared = Relay(loan: .milliseconds(1))

  /// The relay on which the calling task runs; nil: on none.
  package static var current: Relay? {
    withUnsafeCurrentTask { $0?.unownedTaskExecutor == shared.asUnownedTaskExecutor() } ? shared : nil
  }

  private let loan: Duration
  private let state = Mutex(State())

  /// - Parameter loan: after how long a lent thread begins no further job.
  package init(loan: Duration) { self.loan = loan }

  package func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    let wasStaffed = state.withLock { state in
      state.jobs.append(job)
      return exchange(&state.isStaffed, with: true)
    }
    if !wasStaffed { handOver() }
  }

  /// Calls `wake`, and runs on this thread what it has woken, and what that wakes in turn. Where another thread is at work, that one does.
  package func lend(after wake: () -> Void) {
    let wasStaffed = state.withLock { exchange(&$0.isStaffed, with: true) }
    wake()
    guard !wasStaffed else { return }
    let end = ContinuousClock.now + loan
    while runNext() {
      guard ContinuousClock.now < end else { return handOver() }
    }
  }

  private func handOver() {
    DispatchQueue.global().async { while self.runNext() {} }
  }

  /// - Returns: false: there is no job, and the thread is free.
  private func runNext() -> Bool {
    let job = state.withLock { state in
      state.isStaffed = !state.jobs.isEmpty
      return state.isStaffed ? state.jobs.removeFirst() : nil
    }
    job?.runSynchronously(on: asUnownedTaskExecutor())
    return job != nil
  }
}
