import Synchronization

/// What one side gives, and the other takes one after the other. Nothing is given before the last was taken.
///
/// An `AsyncStream` would do the same, for a tenth more of the processor's time that a short read takes.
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

  /// Nothing is given any more. What was is still taken.
  func end() {
    let taker = state.withLock { state in
      state.isOver = true
      return state.taker.take()
    }
    taker?.resume(returning: nil)
  }

  /// Waits for the next one; nil: nothing comes any more.
  func next() async -> Item? {
    await withUnsafeContinuation { taker in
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
