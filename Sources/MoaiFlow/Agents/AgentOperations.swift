import MoaiCRDT

extension SwarmOperation {
  static func agent(_ agent: AgentID) -> Self where Value == AgentStatus? {
    let read = ReadOperation<AgentStatus?> { $0.agentStatus(of: agent, in: $0.core) }
    return Self(read, request: .get("agents", "\(agent)")) { try AgentStatus(answer: $0) }.nilIfNotFound()
  }

  static func agents(after: AgentID?, limit: Int) -> Self where Value == AgentPage {
    .read(.get("agents", query: [("after", after?.description), ("limit", "\(limit)")]), as: AgentPage.form) {
      swarm throws(SwarmError) in swarm.agents(after: after, limit: try Swarm.checked(limit))
    }
  }

  static func topology(_ topology: TopologyQuery) -> Self where Value == TopologyPage {
    let query = [
      ("after", topology.after?.description), ("limit", "\(topology.limit)"),
      ("from", topology.journey?.sender.description), ("to", topology.journey?.recipient.description),
    ]
    return .read(.get("topology", query: query), as: TopologyPage.form) { swarm throws(SwarmError) in
      try swarm.topologyPage(topology)
    }
  }

  static func heartbeat(_ heartbeat: Heartbeat, of agent: AgentID) throws(SwarmError) -> Self
  where Value == AgentStatus {
    Self(
      try HeartbeatOperation(heartbeat, of: agent),
      request: .post("agents", "\(agent)", "heartbeat", by: agent, Heartbeat.form.fields(of: heartbeat))
    ) { try AgentStatus(answer: $0) }
  }

  static func catchUp(
    of agent: AgentID, acknowledging cursor: CatchUpCursor?, byteLimit: Int, via: AgentID?
  ) throws(SwarmError) -> Self where Value == CatchUpPage {
    let fields = WireFields(["ack": cursor.map { StateValue("\($0)") }, "max_bytes": .int(Int64(byteLimit))])
    return Self(
      try CatchUpOperation(of: agent, acknowledging: cursor, byteLimit: byteLimit, via: via),
      request: .post("agents", "\(agent)", "catch-up", by: agent, fields)
    ) { try CatchUpPage(answer: $0) }
  }

  /// Registers or unregisters an agent.
  package static func agent(_ command: AgentCommand, by author: AgentID, via: AgentID?, id: CommandID?) -> Self
  where Value == Outcome {
    Self(Request(author: author, via: via, id: id, body: .agent(command))) { () throws(SwarmError) in
      let path = ["agents", "\(command.agent)"]
      switch command {
      case .register(_, let change): return RemoteRequest(method: .put, path: path, body: change.json)
      case .unregister: return RemoteRequest(method: .delete, path: path, requiredFields: ["unregistered"])
      case .fail, .recover:
        throw .denied(
          "a client cannot mark an agent as failed or recovered; the hub does that from the agent's heartbeats")
      case .acknowledge:
        throw .denied("a client cannot send this command directly; pass the cursor as ack in the next catch-up request")
      }
    } decode: { fields in
      guard case .register = command else { return Outcome(revision: 0, agent: .unregistered) }
      return Outcome(revision: 0, agent: .registered(incarnation: try fields.integer("incarnation"), isNew: false))
    }
  }
}
