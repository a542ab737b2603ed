import MoaiFlow

/// The clocks that decide when a hub's leases, deadlines and tokens expire, and how long its agents have been silent.
///
/// The timeouts of connections, of waiting requests and of a cluster's servers use the system's clock.
package struct HubTime: Sendable {
  /// Milliseconds since 1970. The hub's store must use the same clock.
  package let wallMilliseconds: @Sendable () -> Int64
  let monotonicMilliseconds: @Sendable () -> Int64
  /// The hub treats a longer step of a clock as downtime, which does not count against leases.
  let pauseLimit: Int64

  package static var system: HubTime {
    let options = SwarmOptions()
    return HubTime(
      wallMilliseconds: options.wallMilliseconds, monotonicMilliseconds: options.monotonicMilliseconds,
      pauseLimit: options.pauseLimit)
  }

  /// A time that a test controls. Each step counts in full, however long it is.
  package static func manual(_ now: @escaping @Sendable () -> Int64) -> HubTime {
    HubTime(wallMilliseconds: now, monotonicMilliseconds: now, pauseLimit: .max)
  }
}
