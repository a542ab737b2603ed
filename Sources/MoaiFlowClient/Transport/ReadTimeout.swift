import AsyncHTTPClient
import NIOCore
import Synchronization

/// Detects a stalled response body. Call ``notePart()`` for each chunk, and ``end()`` when the body is complete.
///
/// Most responses are complete before the first check, so they only pay for scheduling one timer.
final class ReadTimeout: Sendable {
  private let parts = Atomic(0)
  /// The outer optional is nil after ``end()``.
  private let next = Mutex<Scheduled<Void>??>(.some(nil))

  func notePart() { parts.wrappingAdd(1, ordering: .relaxed) }

  /// - Parameter isDead: called after no data has arrived for between one and two times `limit`.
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
