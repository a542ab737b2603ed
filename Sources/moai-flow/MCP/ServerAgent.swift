import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub
import MoaiFlowWorkspace
import Synchronization

/// A registered agent of an MCP server, from the moment its name is known until its session or connection ends.
final class ServerAgent: Sendable {
  /// What the server knows before it has an agent.
  struct Settings: Sendable {
    let naming: AgentNaming
    let capabilities: [String]
    let thinkLimit: Duration
    /// Creates the protocol handler for an agent.
    let makeServer: @Sendable (AgentID, @escaping MCPServer.CallTool) -> MCPServer
    /// The project's current root.
    let root: @Sendable () -> String?
    /// The runner gives each agent a new name, so the hub should forget the agent when it leaves.
    var isInRunner = false
    /// The client's requests in flight, for all of its agents.
    let requests = MCPPendingRequests()
  }

  let server: MCPServer
  private let claim: AgentNaming.Claim
  private let registry: SessionRegistry
  private let life: AgentKeepAlive
  private let relay: ToolCallRelay
  private let heartbeats: Task<Void, Never>
  private let lastSession = Mutex<ClientSession?>(nil)

  init(for session: ClientSession?, _ settings: Settings) async throws {
    let claim = try await settings.naming.claim(for: session)
    let (agent, swarm, registry) = (claim.record.agent, settings.naming.swarm, settings.naming.registry)
    if let session { registry.bind(claim.record, to: session) }
    let life = AgentKeepAlive(
      of: agent, in: swarm, capabilities: settings.capabilities,
      isEphemeral: !claim.record.isNamed || settings.isInRunner,
      thinkLimit: settings.thinkLimit, activity: ActivityLog(of: agent, in: registry))
    do {
      // A shared lock means that another server of this session has registered the agent.
      if claim.lock?.isShared != true || claim.record.isNamed { try await life.begin() }
    } catch {
      guard case .denied = error, !claim.record.isNamed else { throw error }
      throw Failure(.no, "\(error); if the token is for one agent, pass that name with --agent")
    }
    let edits = ToolEditReservations(agent: agent, swarm: swarm, registry: registry, root: settings.root)
    let relay = ToolCallRelay(to: swarm, as: agent, requests: settings.requests)
    server = settings.makeServer(agent) { tool, arguments in
      life.noteCall(arguments)
      // A call that waits, such as a claim, gets its lease only at the end.
      defer { life.noteCall(arguments) }
      return await edits.call(tool, with: arguments) { await relay.call($0, with: $1) }
    }
    heartbeats = Task { await life.goOn() }
    self.claim = claim
    self.registry = registry
    self.life = life
    self.relay = relay
  }

  /// Lets the hooks of the session that sent a request find this agent.
  func bind(to session: ClientSession) {
    lastSession.withLock { last in
      guard last != session else { return }
      registry.bind(claim.record, to: session)
      relay.startConversation()
      last = session
    }
  }

  /// Leaves the swarm, unless the user chose the name, the agent holds a task, or another server still uses it.
  func end() async {
    heartbeats.cancel()
    guard !claim.record.isNamed, claim.lock?.becomeLastHolder() ?? true, await life.end() else { return }
    claim.lock?.removeFiles()
  }

  /// Ends the agent while its server continues to run for other sessions.
  func endAndFreeName() async {
    await end()
    claim.lock?.release()
  }

  /// Whether the session-end hook has run since `time`.
  func hasSessionEnded(after time: Date) -> Bool {
    ActivityLog(of: claim.record.agent, in: registry).hasSessionEnded(after: time)
  }
}
