import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// An agent that is a shell command. It reads its prompt from standard input and reports through its exit code.
package struct ShellAgent: Sendable {
  /// `EX_TEMPFAIL` from sysexits.h.
  private static let limitReachedStatus: Int32 = 75
  private static let reasonBytes = 1_000

  let command: String
  /// Variables that let the agent reach the swarm.
  let environment: [String: String]

  package init(command: String, environment: [String: String]) {
    (self.command, self.environment) = (command, environment)
  }

  /// - Parameter variables: the variables that describe the task.
  func run(
    prompt: String, variables: [String: String], in folder: String, timeout: Duration, with commands: CommandRunner
  ) throws -> AgentEnding {
    let (promptFile, reasonFile) = (commands.slot.path("prompt"), commands.slot.path("no-change"))
    try PrivateFiles.write(prompt.utf8, to: promptFile)
    try PrivateFiles.remove(reasonFile)
    var commands = commands
    commands.environment.merge(environment.merging(variables) { $1 }) { $1 }
    commands.environment["MOAI_FLOW_NO_CHANGE_FILE"] = reasonFile
    let result = try commands.shell(command, in: folder, as: "agent", inputFile: promptFile, timeout: timeout)
    switch (result.ending, result.failure) {
    case (_, nil):
      let reason = String(decoding: SmallFile.read(reasonFile)?.prefix(ShellAgent.reasonBytes) ?? [], as: UTF8.self)
        .trimmingCharacters(in: .whitespacesAndNewlines)
      return .finished(noChangeReason: reason.isEmpty ? nil : reason)
    case (.exited(ShellAgent.limitReachedStatus), _): return .limitReached
    // A command that cannot start would use up the attempts of every task.
    case (.exited(126...127), let failure?): throw AttemptAborted(outcome: .halted(failure.text(about: "the agent")))
    case (_, let failure?): return .failed(failure)
    }
  }
}
