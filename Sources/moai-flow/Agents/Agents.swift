import ArgumentParser
import MoaiCRDT
import MoaiFlow

/// `moai-flow agents`: who takes part in a swarm, and how they are.
struct Agents: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "agents", abstract: "List, register and remove agents.",
    discussion: """
      The hub monitors the health of registered agents. An agent is degraded after one missed heartbeat interval, \
      critical after two, and failed after three. Every request to the hub counts as a heartbeat. Agents can write \
      without registering.

      Example:
        moai-flow agents register worker-1 --capability swift --interval 5s
        moai-flow agents list --watch
        moai-flow agents remove worker-1
      """,
    subcommands: [AgentsList.self, AgentsRegister.self, AgentsHeartbeat.self, AgentsRemove.self])
}

/// An agent as it is named on the command line.
struct AgentArgument: ParsableArguments {
  @Argument(help: "The agent's name.")
  var agent: String

  func name() throws(Failure) -> AgentID {
    do { return try AgentID(agent) } catch { throw Failure(.usage, error.description) }
  }
}
