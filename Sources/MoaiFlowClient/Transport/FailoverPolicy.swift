/// Whom of several hubs a request asks next, and when, after one of them has not answered it.
///
/// A value: it is told what each one said, and when.
struct FailoverPolicy {
  private let hubs: [String]
  private let patience: Duration
  private var pauses: ExponentialBackoff
  private var failures = 0
  /// When the patience is over, which begins with the first failure.
  private var end: ContinuousClock.Instant?
  /// Until when each one wants to be left alone.
  private var rests: [String: ContinuousClock.Instant] = [:]
  /// Those that last said themselves that they take longer than anybody waits.
  private var hopeless: Set<String> = []

  init(_ hubs: [String], _ options: HubClientOptions) {
    self.hubs = hubs
    patience = options.patience
    pauses = ExponentialBackoff(options)
  }

  /// The hubs behind one in the list, and this one at last; one that has moved is the only one.
  static func others(than hub: String, of hubs: [String]) -> [String] {
    hubs.firstIndex(of: hub).map { Array(hubs[($0 + 1)...] + hubs[...$0]) } ?? [hub]
  }

  /// - Parameters:
  ///   - failed: the hub that was asked.
  ///   - pause: after which it wants to be asked again.
  ///   - isOwnWord: whether the hub itself says so, and not what stands before it.
  /// - Returns: nil: it is time to give up.
  mutating func next(
    after failed: String, pause: Duration?, isOwnWord: Bool, now: ContinuousClock.Instant
  ) -> (hub: String, time: ContinuousClock.Instant)? {
    let end = end ?? now + patience
    self.end = end
    failures += 1
    rests[failed] = now + (pause ?? .zero)
    if isOwnWord, pause ?? .zero >= patience { hopeless.insert(failed) } else { hopeless.remove(failed) }
    let others = FailoverPolicy.others(than: failed, of: hubs)
    // Whatever the first one says, the next may have time, and a line to its servers.
    if failures < hubs.count { return (others.first ?? failed, now) }
    guard now < end, hopeless.count < hubs.count else { return nil }
    let soon = now + pauses.next()
    func time(_ hub: String) -> ContinuousClock.Instant { max(soon, rests[hub] ?? soon) }
    let hub = others.min { time($0) < time($1) } ?? failed
    // The last pause ends with the patience, so that it is used whole.
    return (hub, min(time(hub), end))
  }
}
