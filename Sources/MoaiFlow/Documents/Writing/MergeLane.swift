import Dispatch
import Synchronization

/// Runs merges, and other work on large values, outside Swift's thread pool, which then stays free for small requests.
///
/// Medium and large values have separate lanes, so a merge of milliseconds never waits for one of seconds. Each lane's
/// ``MergeQueue`` bounds its threads and its memory. Sizes are bytes of JSON.
package final class MergeLane: Sendable {
  /// Up to this size, the work runs on the caller's thread.
  package static let smallBytes = 128 << 10
  private static let mediumBytes = 1 << 20
  // More threads let more swarms merge at once, but take CPU time from small requests.
  private static let medium = MergeLane(threads: 4, byteLimit: 2 * mediumBytes)
  private static let large = MergeLane(threads: 2, byteLimit: 8 << 20)

  private let threads: [MergeThread]
  private let queue: Mutex<MergeQueue<CheckedContinuation<Int, Never>>>

  private init(threads: Int, byteLimit: Int) {
    self.threads = (0..<threads).map { _ in MergeThread() }
    queue = Mutex(MergeQueue(threads: threads, byteLimit: byteLimit))
  }

  /// - Parameter swarm: the epoch of the swarm whose turn the work takes.
  package static func run<Result: Sendable, Failure>(
    for swarm: Epoch?, bytes: Int, _ work: @Sendable () throws(Failure) -> Result
  ) async throws(Failure) -> Result {
    guard bytes > smallBytes else { return try work() }
    let lane = bytes > mediumBytes ? large : medium
    let thread = await lane.enter(swarm, bytes: bytes)
    defer { lane.leave(thread) }
    return try await lane.threads[thread].run(work)
  }

  private func enter(_ swarm: Epoch?, bytes: Int) async -> Int {
    await withCheckedContinuation { ticket in
      let started = queue.withLock { $0.add(.init(swarm: swarm, bytes: bytes, ticket: ticket)) }
      for job in started { job.ticket.resume(returning: job.thread) }
    }
  }

  private func leave(_ thread: Int) {
    for job in queue.withLock({ $0.finishJob(on: thread) }) { job.ticket.resume(returning: job.thread) }
  }
}

/// An actor on a private dispatch queue, which gets a thread even while all cores are busy.
private actor MergeThread {
  private final class QueueExecutor: SerialExecutor {
    private let queue = DispatchQueue(label: "moaiflow.merge")

    func enqueue(_ job: consuming ExecutorJob) {
      let job = UnownedJob(job)
      queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
    }
  }

  private let executor = QueueExecutor()

  nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }

  func run<Result: Sendable, Failure>(_ work: @Sendable () throws(Failure) -> Result) throws(Failure) -> Result {
    try work()
  }
}
