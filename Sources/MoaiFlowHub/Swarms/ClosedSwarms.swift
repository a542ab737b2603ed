import MoaiFlow

/// The next wake times of the closed swarms, and on a small hub their hints.
struct ClosedSwarms {
  /// Up to this number, a hub reports closed swarms in its metrics, and checks each swarm when it starts.
  static let reportLimit = 1_000

  /// Nil while there are too many.
  private(set) var hints: [SwarmName: SwarmHint]? = [:]
  private var wakeTimes: [SwarmName: Int64] = [:]
  private var earliest = Int64.max

  /// Sets the swarms that exist, or nil if they are too many to report.
  mutating func report(_ names: Set<SwarmName>?) {
    hints = names.map { names in hints?.filter { names.contains($0.key) } ?? [:] }
  }

  mutating func remember(_ hint: SwarmHint) {
    let status = hint.status
    if let known = hints?[status.name]?.status, known.epoch == status.epoch, known.revision > status.revision { return }
    hints?[status.name] = hint
    if hints?.count ?? 0 > Self.reportLimit { hints = nil }
  }

  mutating func forget(_ name: SwarmName) {
    hints?[name] = nil
    wakeTimes[name] = nil
  }

  mutating func wake(_ name: SwarmName, at time: Int64) {
    wakeTimes[name] = min(time, wakeTimes[name] ?? .max)
    earliest = min(earliest, time)
  }

  /// Removes and returns the swarms that are due, the earliest first.
  mutating func takeDue(at now: Int64) -> [SwarmName] {
    guard earliest <= now else { return [] }
    let due = wakeTimes.filter { $0.value <= now }.sorted { $0.value < $1.value }.map(\.key)
    for name in due { wakeTimes[name] = nil }
    earliest = wakeTimes.values.min() ?? .max
    return due
  }
}
