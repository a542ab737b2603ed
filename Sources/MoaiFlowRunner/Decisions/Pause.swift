/// The pause that all runners of one agent observe while its provider accepts no requests.
///
/// When the pause ends, one attempt goes first as a probe. The other attempts follow when the probe's agent ends without
/// reaching the limit, or has run for ``probeTime``.
package struct Pause: Equatable, Sendable {
  package enum Decision: Equatable, Sendable {
    case start
    case wait(until: Int64)
    /// Start only after replacing the stored pause with this one, conditionally on its revision.
    case probe(Pause)
  }

  /// An agent that is still limited fails within seconds.
  static let probeTime: Int64 = 30_000

  /// Milliseconds since 1970.
  package var until: Int64
  package var isProbing: Bool

  package init(until: Int64, isProbing: Bool = false) { (self.until, self.isProbing) = (until, isProbing) }

  /// - Parameter length: the configured length of a pause, in milliseconds.
  package func decide(now: Int64, length: Int64) -> Decision {
    if now < until { return .wait(until: until) }
    return isProbing ? .start : .probe(Pause(until: now + min(length, Pause.probeTime), isProbing: true))
  }
}
