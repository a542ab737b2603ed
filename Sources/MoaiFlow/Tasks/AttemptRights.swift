import MoaiCRDT

/// The limited rights of an agent that the runner has started. A request states them in a header.
///
/// The header only takes rights away. In a sandbox, the runner adds it to every request.
package struct AttemptRights: Sendable, LosslessStringConvertible {
  package static let header = "Moai-Attempt"
  package static let variable = "MOAI_FLOW_RIGHTS"

  package let swarm: SwarmName
  package let agent: AgentID
  /// How many tasks the agent may add in all.
  package let followUps: Int

  package init(swarm: SwarmName, agent: AgentID, followUps: Int) {
    self.swarm = swarm
    self.agent = agent
    self.followUps = followUps
  }

  package init?(_ text: String) {
    let parts = text.split(separator: " ").map(String.init)
    guard parts.count == 3, let swarm = try? SwarmName(parts[0]), let agent = try? AgentID(parts[1]),
      let followUps = Int(parts[2])
    else { return nil }
    self.init(swarm: swarm, agent: agent, followUps: followUps)
  }

  package var description: String { "\(swarm) \(agent) \(followUps)" }
}

extension Swarm {
  package func countOfTasks(by author: AgentID) -> Int {
    step { $0.core.tasks.tasks.values.count { $0.author == author } }
  }
}
