/// Decides which hub a failed request tries next, and when.
///
/// Every hub is tried once without delay. After that, retries back off and honor `Retry-After` until the retry timeout.
/// The policy does no I/O. Create one per request, and report each failure to it.
struct FailoverPolicy {
  private let hubs: [String]
  private var retryTimeout: Duration
  private var backoff: ExponentialBackoff
  private var failures = 0
  /// When the retry timeout expires. It starts at the first failure.
  private var end: ContinuousClock.Instant?
  /// The end of each hub's `Retry-After` delay.
  private var retryAfter: [String: ContinuousClock.Instant] = [:]
  /// The hubs whose own last `Retry-After` was at least as long as the retry timeout.
  private var unavailable: Set<String> = []

  init(_ hubs: [String], _ options: HubClientOptions) {
    self.hubs = hubs
    retryTimeout = options.patience
    backoff = ExponentialBackoff(options)
  }

  /// The hubs after `hub` in cyclic order, ending with `hub`. A hub that has moved, and is not listed, is returned
  /// alone.
  static func others(than hub: String, of hubs: [String]) -> [String] {
    hubs.firstIndex(of: hub).map { Array(hubs[($0 + 1)...] + hubs[...$0]) } ?? [hub]
  }

  /// Raises the retry timeout.
  mutating func extend(to timeout: Duration) {
    guard timeout > retryTimeout else { return }
    end = end.map { $0 + (timeout - retryTimeout) }
    retryTimeout = timeout
  }

  /// Records a failure. Returns the next attempt, or nil if the request should give up.
  ///
  /// - Parameters:
  ///   - pause: the response's `Retry-After`.
  ///   - isOwnWord: true if the hub itself responded, and not a proxy.
  mutating func next(
    after failed: String, pause: Duration?, isOwnWord: Bool, now: ContinuousClock.Instant
  ) -> (hub: String, time: ContinuousClock.Instant)? {
    let end = end ?? now + retryTimeout
    self.end = end
    failures += 1
    retryAfter[failed] = now + (pause ?? .zero)
    if isOwnWord, pause ?? .zero >= retryTimeout { unavailable.insert(failed) } else { unavailable.remove(failed) }
    let others = FailoverPolicy.others(than: failed, of: hubs)
    // Whatever one hub reports, the next may be less busy or able to reach its servers.
    if failures < hubs.count { return (others.first ?? failed, now) }
    guard now < end, unavailable.count < hubs.count else { return nil }
    let soon = now + backoff.next()
    func time(_ hub: String) -> ContinuousClock.Instant { max(soon, retryAfter[hub] ?? soon) }
    let hub = others.min { time($0) < time($1) } ?? failed
    // Cut the last delay short, so that the final attempt happens at the timeout.
    return (hub, min(time(hub), end))
  }
}
