import MoaiFlow

/// The request rates of recent callers. A bucket is full again after one idle second, so the table can forget it then.
struct RequestRates: Sendable {
  enum Account: Hashable {
    case stored(TokenID)
    /// All signed tokens of one user share a bucket, so a new login does not reset the limit.
    case signed(SwarmName?, subject: String?)
  }

  private var recent: [Account: RequestRate] = [:]
  private var sweptAt: Int64 = 0

  var count: Int { recent.count }

  /// Counts a request, or returns the number of seconds until the next one is allowed.
  mutating func take(from account: Account, perSecond: Int, now: Int64) -> Int? {
    if abs(now - sweptAt) >= 1_000 {
      sweptAt = now
      recent = recent.filter { !$0.value.isIdle(at: now) }
    }
    return recent[account, default: RequestRate(perSecond: perSecond, now: now)].take(now: now)
  }
}
