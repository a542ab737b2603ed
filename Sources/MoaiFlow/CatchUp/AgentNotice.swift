import MoaiCRDT

/// What waits for an agent, in numbers: enough to know that it should look.
public struct AgentNotice: Sendable, Hashable {
  /// Those that it could take out of its mailbox; 100 are 100 or more.
  public let messages: Int
  /// Proposals on which its vote is wanted.
  public let votes: Int
  /// Tasks that it could claim.
  public let tasks: Int

  static let messageLimit = 100
  /// It is asked for all the time, so that it may name tasks whose files others have, if there are more of those.
  static let looks = 16

  public var isEmpty: Bool { messages == 0 && votes == 0 && tasks == 0 }
}

extension AgentPresence {
  /// What waits for the agent. It is as cheap as a heartbeat, and changes nothing.
  public func notice() async throws(SwarmError) -> AgentNotice {
    try await connection.run(
      .read(.get("agents", "\(agent)", "notice"), as: AgentNotice.form) { $0.notice(for: agent) })
  }
}

extension TaskAllocator {
  /// Why a claim finds nothing: how the tasks stand, and who holds what others wait for.
  public func outlook() async throws(SwarmError) -> TaskOutlook {
    try await connection.run(
      .read(.get("agents", "\(agent)", "outlook"), as: TaskOutlook.form) { $0.outlook(for: agent) })
  }
}

extension SwarmMachine {
  mutating func notice(for agent: AgentID) -> AgentNotice {
    let messages = core.mail.boxes[agent]?.visibleCount(at: now, limit: AgentNotice.messageLimit) ?? 0
    return AgentNotice(
      messages: messages, votes: core.proposals.wantedVotes(of: agent),
      tasks: core.hasTask(for: agent, looks: AgentNotice.looks) ? core.tasks.counts[.ready] ?? 0 : 0)
  }
}
