/// Wakes a swarm at an instant at which something falls due, though nobody writes then.
struct Alarm {
  /// By which it waits.
  var clock: any Clock<Duration>
  private var next: (instant: Int64, patience: Timeout)?
  /// Whether the swarm is at what it was woken for. It is not set meanwhile: what is due stays so until that is done.
  private(set) var isHeard = false

  init(clock: any Clock<Duration>) { self.clock = clock }

  var isSet: Bool { next != nil }

  /// - Parameters:
  ///   - instant: when to ring; nil: not at all. One that is set to ring before that rings then, and is to be set again.
  ///   - delay: milliseconds until then. What lies further away than an hour rings after an hour.
  mutating func set(to instant: Int64?, in delay: (Int64) -> Int64, ring: @escaping @Sendable () -> Void) {
    if isHeard { return }
    guard let instant else { return stop() }
    if let next, next.instant <= instant { return }
    stop()
    next = (instant, Timeout(.milliseconds(min(delay(instant), 3_600_000)), clock, ring))
  }

  /// It has rung, and the swarm begins with what is due.
  ///
  /// - Returns: false if the swarm is at that already.
  mutating func hear() -> Bool {
    if isHeard { return false }
    stop()
    isHeard = true
    return true
  }

  /// What was due is done, or cannot be: it may be set again.
  mutating func finish() { isHeard = false }

  private mutating func stop() {
    next?.patience.end()
    next = nil
  }
}
