import AsyncHTTPClient
import NIOCore
import Synchronization

/// Notices that an answer has stopped to come.
///
/// Nearly all answers are whole before the first look, so that one costs no more than the wish for it.
final class ReadTimeout: Sendable {
  private let parts = Atomic(0)
  /// Nil: it has ended.
  private let next = Mutex<Scheduled<Void>??>(.some(nil))

  func notePart() { parts.wrappingAdd(1, ordering: .relaxed) }

  /// - Parameter isDead: is called once nothing has come for that long, or up to twice as long.
  func begin(limit: TimeAmount, isDead: @escaping @Sendable () -> Void) {
    let look = HTTPClient.defaultEventLoopGroup.any().scheduleTask(in: limit) { [self] in
      if parts.exchange(0, ordering: .relaxed) == 0 { isDead() } else { begin(limit: limit, isDead: isDead) }
    }
    let isOver = next.withLock { next in
      if next != nil { next = .some(look) }
      return next == nil
    }
    if isOver { look.cancel() }
  }

  func end() {
    let look = next.withLock { next in
      defer { next = nil }
      return next ?? nil
    }
    look?.cancel()
  }
}
