import NIOCore

/// Knows when a client writes one key after the other while nobody else asks for anything. Only such a write is worth the event loop's
/// own time, and only then is it known that the way to the engine is free (decision 0027).
struct WritingStreak: Sendable {
  /// How long before a write the last one may have come. Raising it lets the event loop meet servers that are slow, or gone.
  static let interval = TimeAmount.milliseconds(20)
  /// Bytes of a body at most.
  static let longestBody = 4_096

  /// Short requests that are being answered.
  private var underWay = 0
  /// When the last write came, if it has succeeded.
  private var lastWrite: NIODeadline?

  /// A request has come.
  ///
  /// - Returns: whether it goes on with a streak.
  mutating func begin(isWrite: Bool, bytes: Int, at time: NIODeadline) -> Bool {
    underWay += 1
    guard isWrite, underWay == 1, bytes <= WritingStreak.longestBody, let lastWrite else { return false }
    return time - lastWrite < WritingStreak.interval
  }

  /// The request that came at a time has its answer.
  mutating func end(isWrite: Bool, hasSucceeded: Bool, of time: NIODeadline) {
    underWay -= 1
    if isWrite { lastWrite = hasSucceeded ? time : nil }
  }
}
