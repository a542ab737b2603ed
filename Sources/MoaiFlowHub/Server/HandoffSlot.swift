import Synchronization

/// A channel that holds one item for one consumer. The producer must not give an item until the last one was taken.
///
/// An `AsyncStream` would work too, but would add a tenth to the CPU time of a short read.
final class HandoffSlot<Item: Sendable>: Sendable {
  private struct State {
    var item: Item?
    var isOver = false
    var taker: UnsafeContinuation<Item?, Never>?
  }

  private let state = Mutex(State())

  func give(_ item: Item) {
    let taker = state.withLock { state in
      if state.taker == nil { state.item = item }
      return state.taker.take()
    }
    taker?.resume(returning: item)
  }

  /// Closes the slot. An item that was already given is still delivered.
  func end() {
    let taker = state.withLock { state in
      state.isOver = true
      return state.taker.take()
    }
    taker?.resume(returning: nil)
  }

  /// Waits for the next item. Returns nil after ``end()``.
  func next() async -> Item? {
    #if THREAD_SANITIZER
      // The sanitizer misses a resume that comes before the task suspends, but it sees the producer's lock.
      defer { state.withLock { _ in } }
    #endif
    return await withUnsafeContinuation { taker in
      let (mustWait, item) = state.withLock { state -> (Bool, Item?) in
        let item = state.item.take()
        let mustWait = item == nil && !state.isOver
        if mustWait { state.taker = taker }
        return (mustWait, item)
      }
      if !mustWait { taker.resume(returning: item) }
    }
  }
}
