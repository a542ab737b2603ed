import MoaiFlow

extension HubContext {
  /// What `/metrics` shows: what was counted since the start, and how things stand.
  func metrics(for caller: Caller) async throws -> String {
    var text = PrometheusText()
    configuration.metrics?.write(to: &text)
    text.add(Series("moai_flow_ready", []), .gauge, await isServing() && isReady ? 1 : 0)
    text.add(Series("moai_flow_writes_fail", []), .gauge, swarms.storage.trouble == nil ? 0 : 1)
    text.add(Series("moai_flow_streams", []), .gauge, Double(streams.count))
    text.add(Series("moai_flow_waits", []), .gauge, Double(waits.count))
    if let bytes = configuration.storedBytes?() {
      text.add(Series("moai_flow_stored_bytes", []), .gauge, Double(bytes))
    }
    if let bytes = configuration.scratchFolder.flatMap(SystemResources.freeBytes(in:)) {
      text.add(Series("moai_flow_disk_free_bytes", []), .gauge, Double(bytes))
    }
    if let bytes = SystemResources.residentBytes {
      text.add(Series("process_resident_memory_bytes", []), .gauge, Double(bytes))
    }
    var statuses: [SwarmStatus] = []
    var failed = await swarms.failed.count
    for swarm in await swarms.running {
      if let status = try? await swarm.status() { statuses.append(status) } else { failed += 1 }
    }
    statuses.removeAll { !caller.sees($0.name) }
    text.add(Series("moai_flow_swarms_failed", []), .gauge, Double(failed))
    var consensus: [(swarm: SwarmName, statistics: ConsensusStatistics)] = []
    for swarm in await swarms.running where caller.sees(swarm.name) {
      if let page = try? await swarm.proposals.list(limit: 1) { consensus.append((swarm.name, page.statistics)) }
    }
    for (name, labels, value) in HubContext.consensusCounters {
      for (swarm, statistics) in consensus {
        text.add(Series(name, [("swarm", "\(swarm)")] + labels), .counter, value(statistics))
      }
    }
    var loads: [(swarm: String, load: Swarm.Load)] = []
    for swarm in await swarms.running where caller.sees(swarm.name) {
      loads.append(("\(swarm.name)", await swarm.load()))
    }
    for (swarm, load) in loads {
      for (state, count) in load.tasks {
        text.add(Series("moai_flow_tasks", [("swarm", swarm), ("state", state.rawValue)]), .gauge, Double(count))
      }
    }
    for (name, value) in HubContext.loadGauges {
      for (swarm, load) in loads { text.add(Series(name, [("swarm", swarm)]), .gauge, Double(value(load))) }
    }
    for (name, value) in HubContext.swarmGauges {
      for status in statuses { text.add(Series(name, [("swarm", "\(status.name)")]), .gauge, Double(value(status))) }
    }
    return text.text
  }

  private static let consensusCounters: [(String, [(String, String)], @Sendable (ConsensusStatistics) -> Double)] = [
    ("moai_flow_proposals_opened_total", [], { Double($0.opened) }),
    ("moai_flow_proposals_decided_total", [("decision", "approved")], { Double($0.approved) }),
    ("moai_flow_proposals_decided_total", [("decision", "rejected")], { Double($0.rejected) }),
    ("moai_flow_proposals_decided_total", [("decision", "timeout")], { Double($0.timeouts) }),
    ("moai_flow_proposals_seconds_total", [], { Double($0.totalMilliseconds) / 1_000 }),
  ]

  private static let loadGauges: [(String, @Sendable (Swarm.Load) -> Int)] = [
    ("moai_flow_agents_failed", { $0.failedAgents }),
    ("moai_flow_copies", { $0.copies }),
    ("moai_flow_conflicts_open", { $0.openConflicts }),
  ]

  private static let swarmGauges: [(String, @Sendable (SwarmStatus) -> Int64)] = [
    ("moai_flow_swarm_revision", { $0.revision }),
    ("moai_flow_swarm_horizon", { $0.horizon }),
    ("moai_flow_swarm_checkpoint", { $0.checkpoint }),
    ("moai_flow_swarm_keys", { Int64($0.keys) }),
  ]
}
