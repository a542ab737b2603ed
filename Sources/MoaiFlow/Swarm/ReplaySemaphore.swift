/// Limits concurrent journal replays, because each holds at least one copy of the swarm's state in memory. It also
/// queues the writers of one document.
///
/// Callers are admitted in order of arrival. Use it on one actor only, and call ``leave()`` after each
/// ``enter(isolation:)``.
final class ReplaySemaphore {
  private let waitingLimit: Int
  private let permits: Int
  private var free: Int
  private var waiting: [Waiter] = []

  /// - Parameter permits: how many callers it admits at once. The default is the swarm's limit on replays.
  init(permits: Int? = nil, _ options: SwarmOptions) {
    self.permits = permits ?? max(1, options.pastReaders)
    free = self.permits
    waitingLimit = options.waitingReaders
  }

  var isFree: Bool { free == permits }
  var waitingCount: Int { waiting.count }

  /// - Throws: `.busy` if too many callers are waiting, or `.cancelled`.
  func enter(isolation: isolated (any Actor)? = #isolation) async throws(SwarmError) {
    if free > 0 {
      free -= 1
      return
    }
    guard waiting.count < waitingLimit else { throw .busy }
    let waiter = Waiter()
    waiting.append(waiter)
    // `leave()` hands its permit directly to the waiter, so no other caller can take it in between.
    if case .woken = await waiter.ending() { return }
    waiting.removeAll { $0 === waiter }
    throw .cancelled
  }

  func leave() {
    while !waiting.isEmpty {
      if waiting.removeFirst().end(.woken) { return }
    }
    free += 1
  }
}
