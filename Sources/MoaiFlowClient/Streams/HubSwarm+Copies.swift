import MoaiCRDT
package import MoaiFlow

extension HubSwarm: CopyHost {
  package var copySources: CopySources { .system }

  package func watchCopy(
    of key: StateKey, for agent: AgentID, changed: @escaping @Sendable () async -> Void,
    exchange: @escaping @Sendable () async -> Cursor?
  ) async throws(SwarmError) {
    let session = AgentSession(agent: agent, swarm: self) { _ in
      await exchange().map { .state(SyncResponse(base: .cursor($0), .nothing)) }
    }
    var source = EventSource(
      transport: transport,
      call: call(.get, "state", key.description, "events", query: [("agent_id", agent.description)]))
    let ending = try await source.run { event in
      if event.name == "changed" { await changed() }
      if event.name == "state_request" { await session.answer(event) }
      return true
    }
    guard case .said(let reason) = ending else { return }
    throw reason == "deleted" ? .engine(.noSuchSwarm(name)) : .denied("the token has expired or was revoked")
  }
}
