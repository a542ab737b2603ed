import Synchronization

/// A value that somebody gives once and one task waits for, in whatever order.
final class Promise<Value: Sendable>: Sendable {
  private enum State {
    case open
    case awaited(UnsafeContinuation<Value, Never>)
    case kept(Value)
    case told
  }

  private let state = Mutex(State.open)

  /// - Precondition: it was not kept before.
  func keep(_ value: Value) {
    let waiting = state.withLock { state -> UnsafeContinuation<Value, Never>? in
      switch state {
      case .open:
        state = .kept(value)
        return nil
      case .awaited(let continuation):
        state = .told
        return continuation
      case .kept, .told: preconditionFailure("a promise is kept once")
      }
    }
    waiting?.resume(returning: value)
  }

  /// Asked for once.
  var value: Value {
    get async {
      #if THREAD_SANITIZER
        // The sanitizer misses a resume that comes before the task suspends, but it sees the producer's lock.
        defer { state.withLock { _ in } }
      #endif
      return await withUnsafeContinuation { continuation in
        let value = state.withLock { state -> Value? in
          if case .kept(let value) = state { return value }
          state = .awaited(continuation)
          return nil
        }
        if let value { continuation.resume(returning: value) }
      }
    }
  }
}
