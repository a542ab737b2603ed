import MoaiFlow

/// The hints of the closed swarms, which a small hub reports in `/readyz` and `/metrics`.
struct ReportedHints {
  /// Up to this number, a hub reports closed swarms, and checks each swarm when it starts.
  static let limit = 1_000

  /// Nil while there are too many.
  private(set) var hints: [SwarmName: SwarmHint]? = [:]
  /// Lets a scan notice that it may have read the hint of a swarm that is deleted by now.
  private(set) var deletions = 0

  /// Sets the swarms that exist, or nil if they are too many to report.
  mutating func report(_ names: Set<SwarmName>?) {
    hints = names.map { names in hints?.filter { names.contains($0.key) } ?? [:] }
  }

  mutating func remember(_ hint: SwarmHint) {
    let status = hint.status
    if let known = hints?[status.name]?.status, known.epoch == status.epoch, known.revision > status.revision { return }
    hints?[status.name] = hint
    if hints?.count ?? 0 > Self.limit { hints = nil }
  }

  mutating func forget(_ name: SwarmName) { hints?[name] = nil }

  mutating func noteDeletion(of name: SwarmName) {
    forget(name)
    deletions += 1
  }
}
