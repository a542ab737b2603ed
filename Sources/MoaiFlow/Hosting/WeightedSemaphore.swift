import Synchronization

/// Bounds the total weight of concurrent work. Callers enter in order of arrival.
///
/// A caller enters while the total is below the capacity, so one caller can exceed it, and no weight is too large.
package final class WeightedSemaphore: Sendable {
  private struct State {
    var total = 0
    var waiting: [(waiter: Waiter, weight: Int)] = []
  }

  private static let waitingLimit = 8_192
  private static let timeout = Duration.seconds(60)

  private let capacity: Int
  private let state = Mutex(State())

  package init(capacity: Int) { self.capacity = capacity }

  /// Call ``leave(_:)`` with the same weight afterwards.
  ///
  /// - Throws: `.busy` if the queue is full, or if the wait times out or is cancelled.
  package func enter(_ weight: Int = 1) async throws(SwarmError) {
    let waiter = try state.withLock { (state) throws(SwarmError) -> Waiter? in
      if state.total < capacity {
        state.total += weight
        return nil
      }
      guard state.waiting.count < Self.waitingLimit else { throw .busy }
      let waiter = Waiter()
      state.waiting.append((waiter, weight))
      return waiter
    }
    guard let waiter else { return }
    let timeout = Timeout(Self.timeout, .continuous)
    defer { timeout.end() }
    if case .woken = await timeout.ending(of: waiter) { return }
    state.withLock { $0.waiting.removeAll { $0.waiter === waiter } }
    throw .busy
  }

  package func leave(_ weight: Int = 1) {
    state.withLock { state in
      state.total -= weight
      while state.total < capacity, !state.waiting.isEmpty {
        let next = state.waiting.removeFirst()
        if next.waiter.end(.woken) { state.total += next.weight }
      }
    }
  }
}
