package import MoaiFlow

/// The agents that a hook or a command may act for.
///
/// It is decided from the session id alone, never from the process tree: Codex runs all windows under one daemon, Cursor
/// starts servers from a helper, and a client can run in another client's shell.
package struct SessionIdentity: Equatable, Sendable {
  /// The agents that provably belong to the session, the main one first. Only their messages are read and their work
  /// released.
  package var agents: [AgentID] = []
  /// The agents whose reserved files the session may edit: ``agents``, and those that it cannot tell from its own.
  package var writers: Set<AgentID> = []
  /// The agent in whose name the session's edits are reserved.
  package var editor: AgentID?

  package var agent: AgentID? { agents.first }

  /// The identity of a caller that names its agent explicitly, or of no agent.
  package init(_ agent: AgentID?) {
    agents = agent.map { [$0] } ?? []
    writers = Set(agents)
    editor = agent
  }

  /// - Parameters:
  ///   - inheritedName: the value of `MOAI_FLOW_AGENT`, which a nested client or a second window has too.
  ///   - root: the project's root in the session's working tree.
  package init(of session: ClientSession, inheritedName: AgentID?, root: String?, in registry: SessionRegistry) {
    let derived = session.derivedAgent
    agents = registry.bindings(of: session).map(\.agent)
    if let derived, registry.hasLockFile(derived) { agents.insert(derived, at: 0) }
    if let process = session.process, !agents.contains(where: registry.hasRunningServer) {
      let inherited = registry.bindings(of: process).map(\.agent).filter(registry.hasRunningServer)
      if !inherited.isEmpty { agents = inherited }
    }
    var candidates: [AgentID] = []
    if agents.isEmpty {
      candidates = SessionIdentity.candidates(for: session, inheritedName: inheritedName, root: root, in: registry)
      if let inheritedName {
        if !registry.hasRunningServer(inheritedName) { agents = [inheritedName] }
      } else if session.client.identifiesSessionToServer, let derived {
        agents = [derived]
      }
    }
    var seen: Set<AgentID> = []
    agents = agents.filter { seen.insert($0).inserted }
    writers = Set(agents + candidates + [derived].compactMap(\.self))
    editor = agents.first ?? derived
  }

  /// The agents whose servers may work for this session: they have its client or its name, and no other session.
  private static func candidates(
    for session: ClientSession, inheritedName: AgentID?, root: String?, in registry: SessionRegistry
  ) -> [AgentID] {
    let servers = registry.servers.filter {
      // Codex names its session in every tool call, so a server that has not heard this ID works for another session.
      let isSameClient =
        (session.client != .codex || session.id == nil) && ClientKind(mcpClient: $0.clientName) == session.client
        && ($0.root ?? root) == root
      return !$0.hasSession && (isSameClient || $0.agent == inheritedName) && $0.isRunning
    }
    // A caller without a session id, such as a commit hook in Cursor's shell, may belong to any of them.
    let bound = servers.isEmpty || session.id == nil ? [] : registry.boundAgents
    return servers.map(\.agent).filter { !bound.contains($0) }
  }
}

extension SessionRegistry {
  /// Binds a session to the agent that a response of `reserve` or `task_claim` named, and returns whether it did.
  ///
  /// This is the only proof for a client that gives its servers no session id: the hook saw the server's own response.
  @discardableResult
  package func bind(_ session: ClientSession, toAgentInResponse agent: AgentID) -> Bool {
    let own = servers(of: agent).filter {
      !$0.hasSession && ClientKind(mcpClient: $0.clientName) == session.client && $0.isRunning
    }
    for server in own { bind(server, to: session) }
    return !own.isEmpty
  }
}
