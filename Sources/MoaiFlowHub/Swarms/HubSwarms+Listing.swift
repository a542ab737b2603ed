import MoaiFlow

// Describes swarms without opening them.
extension HubSwarms {
  /// A page of the stored swarms, in ascending order.
  nonisolated func names(after: SwarmName?, limit: Int) async throws(JournalError) -> [SwarmName] {
    if let directory { return try await directory.swarms(after: after, limit: limit) }
    return Array(try await store.swarms().filter { name in after.map { $0 < name } ?? true }.prefix(limit))
  }

  nonisolated func exists(_ name: SwarmName) async throws(JournalError) -> Bool {
    do throws(JournalError) { _ = try await store.open(name) } catch .noSuchSwarm { return false } catch .damaged,
      .corrupt
    {
      // A damaged swarm is listed too.
    }
    return true
  }

  /// The ends of the journals, except those that are damaged or have no current hint.
  func heads(of names: [SwarmName]) async -> [SwarmName: Cursor] {
    let hints = (try? await directory?.hints(of: names.filter { lifecycle.isClosed($0) })) ?? [:]
    var heads = hints.compactMapValues { $0.isCurrent ? $0.hint.status.cursor : nil }
    for swarm in names.compactMap(open) { heads[swarm.name] = try? await swarm.status().cursor }
    return heads
  }

  /// The swarms for `/readyz` and `/metrics`, in ascending order. A large hub reports only the open ones.
  func report() async -> (working: [SwarmHint], failed: [SwarmName]) {
    let swarms = running
    var hints = reported.hints ?? [:]
    var failed = failed
    for swarm in swarms {
      hints[swarm.name] = await swarm.hint()
      if (try? await swarm.status()) == nil, open(swarm.name) === swarm { failed.append(swarm.name) }
    }
    for name in failed { hints[name] = nil }
    return (hints.values.sorted { $0.status.name < $1.status.name }, failed.sorted())
  }
}
