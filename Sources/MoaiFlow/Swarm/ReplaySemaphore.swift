/// Limits concurrent journal replays, because each holds at least one copy of the swarm's state in memory.
///
/// Callers are admitted in order of arrival. Use it on one actor only, and call ``leave()`` after each
/// ``enter(isolation:)``.
final class ReplaySemaphore {
  private let waitingLimit: Int
  private var free: Int
  private var waiting: [Waiter] = []

  init(_ options: SwarmOptions) {
    (free, waitingLimit) = (max(1, options.pastReaders), options.waitingReaders)
  }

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
