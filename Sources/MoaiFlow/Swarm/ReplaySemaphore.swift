/// The few places at which callers of an actor read the past of a swarm: whoever does holds a copy of it in memory, or several.
///
/// Whoever finds them taken waits for his turn.
final class ReplaySemaphore {
  private let waitingLimit: Int
  private var free: Int
  /// In the order in which they came.
  private var waiting: [Waiter] = []

  init(_ options: SwarmOptions) {
    (free, waitingLimit) = (max(1, options.pastReaders), options.waitingReaders)
  }

  var waitingCount: Int { waiting.count }

  /// Takes a place; whoever has one gives it back by ``leave()``.
  ///
  /// - Throws: `.busy` if too many wait; `.cancelled`.
  func enter(isolation: isolated (any Actor)? = #isolation) async throws(SwarmError) {
    if free > 0 {
      free -= 1
      return
    }
    guard waiting.count < waitingLimit else { throw .busy }
    let waiter = Waiter()
    waiting.append(waiter)
    // Whoever is woken has got the place of the one who left, and nobody could take it in between.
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
