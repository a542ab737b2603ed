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
    if let bytes = SystemResources.memory?.resident {
      text.add(Series("process_resident_memory_bytes", []), .gauge, Double(bytes))
    }
    if let account = swarms.memory?.account {
      text.add(Series("moai_flow_memory_reserved_bytes", []), .gauge, Double(account.reservedBytes))
    }
    let report = await swarms.report()
    let running = await swarms.running
    text.add(Series("moai_flow_swarms_open", []), .gauge, Double(running.count))
    text.add(Series("moai_flow_swarms_failed", []), .gauge, Double(report.failed.count))
    let hints = report.working.filter { caller.sees($0.status.name) }.map { ("\($0.status.name)", $0) }
    for (name, labels, value) in HubContext.consensusCounters {
      for (swarm, hint) in hints {
        text.add(Series(name, [("swarm", swarm)] + labels), .counter, value(hint.consensus))
      }
    }
    for (swarm, hint) in hints {
      for (state, count) in zip(TaskState.allCases, hint.tasks) {
        text.add(Series("moai_flow_tasks", [("swarm", swarm), ("state", state.rawValue)]), .gauge, Double(count))
      }
    }
    for (name, value) in HubContext.loadGauges {
      for (swarm, hint) in hints { text.add(Series(name, [("swarm", swarm)]), .gauge, Double(value(hint))) }
    }
    for (swarm, hint) in hints {
      let bytes = swarms.open(hint.status.name)?.volatileMemory.bytes ?? 0
      text.add(Series("moai_flow_volatile_bytes", [("swarm", swarm)]), .gauge, Double(bytes))
    }
    for (name, value) in HubContext.swarmGauges {
      for (swarm, hint) in hints { text.add(Series(name, [("swarm", swarm)]), .gauge, Double(value(hint.status))) }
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

  private static let loadGauges: [(String, @Sendable (SwarmHint) -> Int)] = [
    ("moai_flow_agents_failed", { $0.failedAgents }),
    ("moai_flow_copies", { $0.copies }),
    ("moai_flow_conflicts_open", { $0.openConflicts }),
    ("moai_flow_swarm_bytes", { $0.size.data }),
    ("moai_flow_swarm_memory_bytes", { $0.size.memory ?? $0.size.data }),
  ]

  private static let swarmGauges: [(String, @Sendable (SwarmStatus) -> Int64)] = [
    ("moai_flow_swarm_revision", { $0.revision }),
    ("moai_flow_swarm_horizon", { $0.horizon }),
    ("moai_flow_swarm_checkpoint", { $0.checkpoint }),
    ("moai_flow_swarm_keys", { Int64($0.keys) }),
  ]
}
