import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowWorkspace

/// Chooses the name of an MCP server's agent and locks it against other sessions on this machine.
struct AgentNaming: Sendable {
  struct Claim: Sendable {
    let record: ServerRecord
    /// Nil if the swarm is remote and this machine has no place for session files.
    let lock: AgentNameLock?
  }

  /// How long to wait for a chosen name. A client may start its next server while the previous one is still exiting.
  private static let handoverTimeout = Duration.seconds(2)
  /// The most sessions that can use one chosen name, as `ann`, `ann-2` and so on.
  private static let sessionLimit = 100

  /// The value of `--agent` or `MOAI_FLOW_AGENT`.
  let chosenName: AgentID?
  /// The name from the client's first message.
  let clientName: String?
  let root: String?
  let swarm: HubSwarm
  let isRemote: Bool
  let registry: SessionRegistry

  func claim(for session: ClientSession?) async throws -> Claim {
    registry.removeStaleFiles()
    if let chosenName { return try await claim(chosenName, hasSession: session != nil) }
    if let session, let name = registry.permanentAgent(of: session) ?? session.derivedAgent {
      // A shared lock is only refused while an exiting server deletes its files.
      if let claim = try await attempt(name, hasSession: true, sharing: true, for: AgentNaming.handoverTimeout) {
        return claim
      }
    }
    let prefix = ClientKind.agentPrefix(for: clientName)
    return isRemote ? try await claimRandomName(prefix) : try await claimNumberedName(prefix)
  }

  private func claim(_ name: AgentID, hasSession: Bool) async throws -> Claim {
    for number in 1...AgentNaming.sessionLimit {
      let candidate = number == 1 ? name : try AgentID("\(name)-\(number)")
      // At a remote hub a token may be bound to the name, so it is never changed.
      let timeout = number == 1 ? AgentNaming.handoverTimeout : .zero
      guard let claim = try await attempt(candidate, hasSession: hasSession, sharing: isRemote, for: timeout) else {
        continue
      }
      if number > 1 { Terminal.note("\(name) is in use by another session, so this session is named \(candidate)") }
      return claim
    }
    throw Failure(
      .usage, "--agent: \(AgentNaming.sessionLimit) sessions already use the name \(name); choose another name")
  }

  /// Takes the name of this client's previous server if that agent still exists, or else the first free number.
  private func claimNumberedName(_ prefix: String) async throws -> Claim {
    let existing = try await agents(withPrefix: prefix + "-")
    for name in registry.agentsOfEarlierServers(prefix: prefix) where existing[name] != nil {
      if let claim = try await attempt(name) { return claim }
    }
    for number in 1... {
      let name = try AgentID("\(prefix)-\(number)")
      // The next session inherits the name, and the messages, of a killed session on this machine.
      let isFree = existing[name].map { $0.failure != nil && $0.leases.isEmpty && registry.hasLockFile(name) } ?? true
      if isFree, let claim = try await attempt(name) { return claim }
    }
    preconditionFailure("the number of agents is bounded")
  }

  /// No lock keeps two machines from choosing the same number at once.
  private func claimRandomName(_ prefix: String) async throws -> Claim {
    for _ in 0..<100 {
      let suffix = String((0..<5).compactMap { _ in "abcdefghijkmnpqrstuvwxyz23456789".randomElement() })
      let name = try AgentID("\(prefix)-\(suffix)")
      if try await swarm.agents.status(of: "\(name)") == nil, let claim = try await attempt(name) { return claim }
    }
    throw Failure(.engine, "cannot find a free agent name; choose one with --agent")
  }

  private func attempt(
    _ name: AgentID, hasSession: Bool = false, sharing: Bool = false, for timeout: Duration = .zero
  ) async throws -> Claim? {
    let record = ServerRecord(
      agent: name, isNamed: chosenName != nil, clientName: clientName, hasSession: hasSession, root: root)
    let deadline = ContinuousClock.now + timeout
    while true {
      do {
        if let lock = try AgentNameLock(record, sharing: sharing, in: registry) {
          return Claim(record: record, lock: lock)
        }
      } catch {
        guard isRemote else { throw error }
        return Claim(record: record, lock: nil)
      }
      guard ContinuousClock.now < deadline else { return nil }
      try await Task.sleep(for: .milliseconds(50))
    }
  }

  private func agents(withPrefix prefix: String) async throws -> [AgentID: AgentStatus] {
    var found: [AgentID: AgentStatus] = [:]
    // Agents are listed by name, and the bare prefix sorts before all names that begin with it.
    var after: AgentID? = try AgentID(prefix)
    while let last = after {
      let page = try await swarm.agents.list(after: last, limit: 1_000)
      let matching = page.agents.prefix { "\($0.agent)".hasPrefix(prefix) }
      for status in matching { found[status.agent] = status }
      after = matching.count == page.agents.count ? page.next : nil
    }
    return found
  }
}
