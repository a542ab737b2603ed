/// Retry delays that double up to a limit. Each is scaled by a random factor between 0.1 and 1 (jitter), so that the
/// clients of a restarted hub do not all reconnect at once.
struct ExponentialBackoff {
  private let longest: Duration
  private var current: Duration
  private let first: Duration

  init(_ options: HubClientOptions) {
    first = options.firstPause
    longest = options.longestPause
    current = first
  }

  mutating func next() -> Duration {
    defer { current = min(current * 2, longest) }
    return current * Double.random(in: 0.1...1)
  }

  /// Call it after a successful attempt.
  mutating func reset() {
    current = first
  }
}
