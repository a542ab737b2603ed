import Synchronization

/// Wakes the parts of a runner that wait for another part: for a free job, a turn in the queue, or a stop.
package final class Wakeup: Sendable {
  private let listeners = Mutex((lastID: 0, all: [Int: AsyncStream<Void>.Continuation]()))

  package init() {}

  func signal() { for listener in listeners.withLock({ Array($0.all.values) }) { listener.yield() } }

  /// Evaluates the condition now and after each signal, until it holds.
  func wait(until condition: () throws -> Bool) async rethrows {
    let signals = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    let id = listeners.withLock { listeners in
      listeners.lastID += 1
      listeners.all[listeners.lastID] = signals.continuation
      return listeners.lastID
    }
    defer { listeners.withLock { $0.all[id] = nil } }
    signals.continuation.yield()
    for await _ in signals.stream where try condition() { return }
  }
}
