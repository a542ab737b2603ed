import Dispatch
import Synchronization

/// Keeps the threads that answer requests from waiting for libnats. It has one lock for a connection, and holds it while it tries one server
/// after the other, for a second each. So whenever the servers are silent, a thread of its own makes the calls, in their order.
final class NATSOutbox: Sendable {
  private struct State {
    var heardAt = ContinuousClock.now
    /// Calls that the queue has not made yet.
    var waiting = 0
  }

  private let trust: Duration
  private let state = Mutex(State())
  private let queue = DispatchQueue(label: "moai-flow.nats")

  /// - Parameter trust: for how long after a message of the servers the connection is taken to stand. The library gives a silent one up after
  ///   two pings, which is 2 s at the earliest.
  init(trust: Duration = .milliseconds(1_500)) { self.trust = trust }

  /// Whether a call may be made at once.
  var isFree: Bool { state.withLock { $0.waiting == 0 && ContinuousClock.now - $0.heardAt < trust } }

  func noteMessage() { state.withLock { $0.heardAt = .now } }

  /// Makes a call of the library, now or behind those that wait.
  func pass(_ call: @escaping @Sendable () -> Void) {
    guard !isFree else { return call() }
    state.withLock { $0.waiting += 1 }
    queue.async {
      call()
      self.state.withLock { $0.waiting -= 1 }
    }
  }

  /// Blocks until all calls are made.
  func drain() { queue.sync {} }
}
