import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// An agent that is a shell command. It reads its prompt from standard input and reports through its exit code.
struct ShellAgent: AgentDriver {
  /// `EX_TEMPFAIL` from sysexits.h.
  private static let limitReachedStatus: Int32 = 75

  let command: String
  let settings: AgentSettings

  func run(_ turn: AgentTurn, with commands: CommandRunner) throws -> TurnResult {
    let (promptFile, reasonFile, costFile) =
      (commands.slot.path("prompt"), commands.slot.path("no-change"), commands.slot.path("cost"))
    try PrivateFiles.write(turn.prompt.utf8, to: promptFile)
    for file in [reasonFile, costFile] { try PrivateFiles.remove(file) }
    var commands = commands
    commands.environment.merge(turn.variables) { $1 }
    commands.environment["MOAI_FLOW_NO_CHANGE_FILE"] = reasonFile
    commands.environment["MOAI_FLOW_COST_FILE"] = costFile
    commands.environment["MOAI_FLOW_BUDGET"] = turn.cap?.number
    commands.environment["MOAI_FLOW_MODEL"] = settings.model

    var result = TurnResult(ending: .finished)
    do {
      let ended = try commands.run(
        settings.wrapping(["/bin/sh", "-c", command]), in: turn.folder, as: "agent", inputFile: promptFile,
        timeout: turn.timeout)
      result.reply = BoundedLog.excerpt(of: ended.log, bytes: RunnerLimits.promptExcerpt)
      switch (ended.ending, ended.failure) {
      case (_, nil): result.noChangeReason = ShellAgent.text(of: reasonFile)
      case (.exited(ShellAgent.limitReachedStatus), _): result.ending = .limitReached(until: nil)
      // A command that cannot start would use up the attempts of every task.
      case (.exited(126...127), let failure?):
        (result.ending, result.usage) = (.needsUser(failure.text(about: "the agent")), .zero)
      case (_, let failure?): result.ending = .failed(failure.summary)
      }
    } catch let aborted as AttemptAborted {
      result.ending = .aborted(aborted.outcome)
    }
    for line in ShellAgent.text(of: costFile)?.split(whereSeparator: \.isNewline) ?? [] {
      if let cost = Amount(line) { result.usage = result.usage.adding(Usage(cost)) }
    }
    return result
  }

  private static func text(of file: String) -> String? {
    SmallFile.text(file)?.trimmingCharacters(in: .whitespacesAndNewlines)
  }
}
