import NIOCore
import Synchronization

#if canImport(Glibc)
  import Glibc
#else
  import Darwin
#endif

/// Lets the thread that has made one answer send it, so that the connection's event loop sleeps on (decision 0027).
///
/// The event loop opens it while nothing else waits to be read or sent, and shuts it before it does anything more with the connection.
final class SideDoor: Sendable {
  private enum State {
    case shut
    /// A handle of its own: the event loop may close its one at any time, and the system give that number to another client.
    case open(socket: CInt)
    case passed(at: NIODeadline)
  }

  private let state = Mutex(State.shut)

  /// It stays shut if the process may open no more files.
  ///
  /// - Parameter socket: one that does not block.
  func open(to socket: CInt) {
    let own = fcntl(socket, F_DUPFD_CLOEXEC, 0)
    if own >= 0 { state.withLock { $0 = .open(socket: own) } }
  }

  /// Sends as much as the system takes at once, and leaves the rest in `answer`, for the event loop.
  ///
  /// - Parameter prepare: is called first, if the door is open.
  func send(_ answer: inout ByteBuffer, after prepare: () -> Void = {}) {
    state.withLock { state in
      guard case .open(let socket) = state else { return }
      prepare()
      // The event loop meets the same error, and knows what to do.
      answer.readWithUnsafeReadableBytes { max(0, write(socket, $0.baseAddress, $0.count)) }
      close(socket)
      state = answer.readableBytes == 0 ? .passed(at: .now()) : .shut
    }
  }

  /// - Returns: when the whole answer has passed; nil: it comes to the event loop.
  func shut() -> NIODeadline? {
    switch state.withLock({ exchange(&$0, with: .shut) }) {
    case .shut: return nil
    case .passed(let time): return time
    case .open(let socket):
      close(socket)
      return nil
    }
  }
}
