import MoaiCRDT

/// Records an agent's heartbeat and returns its status. A failed agent is recovered first.
struct HeartbeatOperation: LocalOperation {
  /// The size limit of `progress` and of `status`, in bytes of canonical JSON. Raising it costs memory per agent.
  private static let byteLimit = 1_024

  private let heartbeat: Heartbeat
  private let sender: AgentID

  /// - Throws: `.invalid` for a negative duration or an oversized value.
  init(_ heartbeat: Heartbeat, of agent: AgentID) throws(SwarmError) {
    if let busy = heartbeat.busyMilliseconds, busy < 0 {
      throw .invalid(field: "/busy_for_ms", "must be 0 or more, not \(busy)")
    }
    for (field, value) in [("/progress", heartbeat.progress), ("/status", heartbeat.status)] {
      guard let value else { continue }
      do { try ValueLimits(encodedBytes: HeartbeatOperation.byteLimit).check(value) } catch {
        throw .invalid(field: field, "\(error)")
      }
    }
    var heartbeat = heartbeat
    heartbeat.busyMilliseconds = heartbeat.busyMilliseconds.map { min($0, Heartbeat.longestBusy) }
    (self.heartbeat, sender) = (heartbeat, agent)
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    AgentStatus
  > {
    if let stopped = swarm.stopped { throw stopped }
    if case .failed(let error) = event { throw error }
    guard swarm.core.roster[sender] != nil else { throw .refused(.agent(.unknown(sender))) }
    if case .begun = event {
      swarm.note(sender, heartbeat)
      if let recovery = swarm.greet(sender) { return .append(recovery) }
    }
    guard let status = swarm.agentStatus(of: sender, in: swarm.core) else { throw .refused(.agent(.unknown(sender))) }
    return .done(status)
  }
}
