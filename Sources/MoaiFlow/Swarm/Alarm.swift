/// A timer that wakes an idle swarm when a deadline is due.
///
/// When it rings, the swarm must call ``hear()``, handle what is due, call ``finish()`` and set it again.
struct Alarm {
  var clock: any Clock<Duration>
  private var next: (instant: Int64, timeout: Timeout)?
  /// True while the swarm handles a ring. The deadline is still due then, so the alarm cannot be set.
  private(set) var isHeard = false

  init(clock: any Clock<Duration>) { self.clock = clock }

  var isSet: Bool { next != nil }

  /// - Parameters:
  ///   - instant: when to ring, or nil to cancel. An alarm that is already set to ring earlier is kept.
  ///   - delay: returns the milliseconds until `instant`. It is capped at one hour.
  mutating func set(to instant: Int64?, in delay: (Int64) -> Int64, ring: @escaping @Sendable () -> Void) {
    if isHeard { return }
    guard let instant else { return stop() }
    if let next, next.instant <= instant { return }
    stop()
    next = (instant, Timeout(.milliseconds(min(delay(instant), 3_600_000)), clock, ring))
  }

  /// Starts handling a ring. Returns false if the swarm is already handling one.
  mutating func hear() -> Bool {
    if isHeard { return false }
    stop()
    isHeard = true
    return true
  }

  /// Allows the alarm to be set again.
  mutating func finish() { isHeard = false }

  private mutating func stop() {
    next?.timeout.end()
    next = nil
  }
}
