import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The session in which a hook runs, and the agents that it may act for.
struct HookSession {
  let input: HookInput
  let target: TargetOptions
  let client: ClientSession
  let registry: SessionRegistry
  let identity: SessionIdentity

  init(_ input: HookInput, _ target: TargetOptions) throws(Failure) {
    (self.input, self.target) = (input, target)
    client = ClientSession(hook: input, environment: ProcessInfo.processInfo.environment)
    registry = try target.sessionRegistry()
    let name = try target.agentName()
    identity =
      target.agent != nil
      ? SessionIdentity(name) : SessionIdentity(of: client, inheritedName: name, root: target.projectRoot, in: registry)
  }

  /// The folder that the tool call's relative paths start from.
  var toolFolder: String { input.toolFolder ?? FileManager.default.currentDirectoryPath }

  var shellSnapshot: ShellSnapshot { ShellSnapshot(key: input.toolCallKey, in: registry) }

  var hasSwarms: Bool {
    get async throws {
      if try target.hubURL() != nil { return true }
      return await DataFolder(path: try target.namedFolder()).hasSwarms
    }
  }

  func record(_ event: ActivityLog.Event) {
    for agent in identity.agents.isEmpty ? [identity.editor].compactMap(\.self) : identity.agents {
      ActivityLog(of: agent, in: registry).record(event)
    }
  }

  /// Registers a Codex session's agent, so that others can see it and send it messages.
  ///
  /// Its MCP server cannot do that until the first tool call tells it the session id.
  func registerIfServerCannot(in swarm: any SwarmConnection) async throws {
    guard client.client == .codex, let agent = identity.agent, agent == client.derivedAgent,
      !registry.hasLockFile(agent)
    else { return }
    // Until the server takes over, the only heartbeats are this session's hooks.
    let profile = AgentProfile.Change(heartbeatInterval: 600_000, metadata: AgentProfile.ephemeralMetadata)
    try await AgentPresence(connection: swarm, agent: agent).register(profile)
  }

  // MARK: The end of a session

  /// Releases the tasks and reservations of the session's agents, except for agents that another session still uses.
  func end() async throws {
    guard try await hasSwarms else { return }
    let leaving = registry.end(client, agents: identity.agents)
    // Edits are reserved under the derived name while a session's agent is unknown.
    let holders = Set(leaving + [client.derivedAgent].compactMap(\.self).filter { !identity.agents.contains($0) })
    guard !holders.isEmpty else { return }
    defer {
      // A server that also works for other sessions has no other way to learn of the end.
      for agent in leaving where registry.hasRunningServer(agent) {
        ActivityLog(of: agent, in: registry).record(.sessionEnded)
      }
    }
    let name = try target.agentName()
    let gone = leaving.filter { $0 != name && registry.isAbandoned($0, by: client) }
    try await target.writingSwarm { swarm in
      for agent in leaving { _ = try await swarm.releaseAll(of: agent) }
      let reservations = try await swarm.allReservations()
      try await swarm.release(reservations.filter { holders.contains($0.agent) })
      for agent in gone where try await swarm.agents.status(of: "\(agent)") != nil {
        try await swarm.presence(of: agent).unregister()
      }
    }
    for agent in gone { registry.removeFilesIfUnused(of: agent) }
  }
}
