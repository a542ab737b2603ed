import MoaiFlow

/// Runs one kind of agent: a coding-agent client, or a shell command.
protocol AgentDriver: Sendable {
  /// Blocks until the agent has ended its turn, and all processes that it started are gone.
  ///
  /// A stopped attempt is an ending and not an error, because its usage must still be charged.
  func run(_ turn: AgentTurn, with commands: CommandRunner) throws -> TurnResult
}

extension AgentChoice {
  func driver(_ settings: AgentSettings) -> any AgentDriver {
    kind == .command ? ShellAgent(command: text, settings: settings) : ClientAgent(choice: self, settings: settings)
  }
}

/// One prompt for an agent, and the conditions under which the agent answers it.
package struct AgentTurn: Sendable {
  package var prompt: String
  package var folder: String
  package var permissions = Permissions.run
  /// The conversation to continue. Nil starts a new one.
  package var conversation: Conversation?
  /// The most that the agent may spend in this turn.
  package var cap: Amount?
  /// The command that serves the swarm's tools over MCP. Empty for an agent that gets no tools.
  package var toolServer: [String] = []
  /// The variables that describe the task.
  var variables: [String: String] = [:]
  var timeout = Duration.zero
  /// The user's checkout, which has settings that git ignores.
  var project = ""
  /// Claude Code's deny rules and instructions from those settings.
  var deniedTools: [String] = []
  var localInstructions: String?
  /// The user's MCP servers that the agent may use.
  package var allowedServers: [String] = []
  /// A file with Claude Code's definitions of those servers.
  var serverFile: String?
  /// Whether Claude Code can refresh its login.
  var hasRefreshableLogin = false
  /// Whether the model has responded in an earlier turn, which used a part of the time limit.
  var followsResponse = false
  /// Whether the runner's sandbox replaces the client's own.
  var isSandboxed = false
  /// Whether the agent receives the messages that people send to its run.
  var takesMessages = true

  /// A reviewer may run commands where the runner's sandbox keeps them from writing.
  var mayRunCommands: Bool { permissions == .run || permissions == .all || permissions == .read && isSandboxed }

  package init(prompt: String, folder: String) { (self.prompt, self.folder) = (prompt, folder) }
}

/// The actions that an agent may take without asking. The runner denies every other request.
package enum Permissions: String, CaseIterable, Sendable {
  /// Read files. In the runner's sandbox, also run commands on a read-only clone. Reviewers get this.
  case read
  /// Also edit files in the clone.
  case edit
  /// Also run commands, in the client's sandbox if it has one.
  case run
  /// Also use the network and other tools, without the client's sandbox.
  case all
}

/// A conversation that a client has stored.
package struct Conversation: Equatable, Sendable {
  package var id: String
  /// The client's running totals. Clients keep adding to them after a resume.
  package var totals: Usage

  package init(id: String, totals: Usage = .zero) { (self.id, self.totals) = (id, totals) }
}

struct TurnResult: Sendable {
  var ending: TurnEnding
  var usage = Usage()
  var conversation: Conversation?
  /// The agent's last message.
  var reply = ""
  var report = AgentReport()
  var hasResponse = false
}

package enum TurnEnding: Equatable, Sendable {
  case finished
  /// The provider's usage limit is reached. It resets at this time, in milliseconds since 1970.
  case limitReached(until: Int64?)
  /// The provider is overloaded or unreachable.
  case unavailable(String)
  /// The provider answered a request with an error that can be about the request or about the account.
  case rejected(String)
  /// The client failed for an unknown reason before the model's first response.
  case unanswered(String)
  /// No task can run until the user acts, for example by logging in. The text says what to do.
  case needsUser(String)
  /// The agent has spent the turn's cap.
  case capReached
  /// The client could not continue the conversation.
  case cannotResume
  /// The text is a predicate, such as "reached its turn limit".
  case failed(String)
  case aborted(AttemptOutcome)
}
