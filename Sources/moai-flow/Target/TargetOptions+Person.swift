import Foundation
import MoaiFlow
import MoaiFlowWorkspace

extension TargetOptions {
  /// Variables that show that a coding agent or the runner started this process, apart from a ``ClientSession``'s.
  private static let agentVariables = ["CLAUDECODE", "CODEX_SANDBOX", "CODEX_CI", "AI_AGENT", "MOAI_FLOW_RUN_ID"]

  /// Whether a coding agent's shell runs this command. This prevents mistakes, and is not a security boundary.
  static var isInAgentShell: Bool {
    !ClientSession.enclosing(ProcessInfo.processInfo.environment).isEmpty
      || agentVariables.contains { value(nil, or: $0) != nil }
  }

  /// The author of a command: the named agent, else the agent whose shell this is, else the person at the terminal.
  ///
  /// A swarm treats an author that is not a registered agent as a person.
  func requiredAgentName() throws(Failure) -> AgentID {
    if let name = try agentName() { return name }
    guard TargetOptions.isInAgentShell else {
      guard let person = TargetOptions.personNames.first else {
        throw Failure(
          .usage, "neither git's user.name nor your login name is a valid agent name; choose one with --agent NAME")
      }
      return person
    }
    // With nested clients, the environment does not show which of them started this command.
    let agents = try GuardCommand.identityOfShell(self).agents
    guard ClientSession.enclosing(ProcessInfo.processInfo.environment).count == 1, let agent = agents.first else {
      throw Failure(
        .usage, "this command runs in a coding agent's shell, so it needs that agent's name; give --agent NAME")
    }
    return agent
  }

  /// The names of the person who runs this command: git's `user.name` as in `kim-lee`, and the login name.
  static var personNames: [AgentID] {
    let git = try? Git(in: FileManager.default.currentDirectoryPath, timeout: .seconds(2)).run(["config", "user.name"])
    let words = (git ?? "").lowercased().decomposedStringWithCanonicalMapping.unicodeScalars
      .filter { !$0.properties.isDiacritic || $0.isASCII }
      .split { !($0.isASCII && ($0.properties.isAlphabetic || $0.properties.numericType != nil)) }
    return [words.map { String(String.UnicodeScalarView($0)) }.joined(separator: "-"), NSUserName()]
      .compactMap { try? AgentID($0) }
  }
}

extension TargetOptions {
  /// Set if one of the runner's agents uses the run's swarm. The agent then acts under its own name.
  var attemptRights: AttemptRights? {
    data == nil && hub == nil ? TargetOptions.value(nil, or: AttemptRights.variable).flatMap { AttemptRights($0) } : nil
  }
}
