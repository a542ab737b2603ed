import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// An agent that is a shell command. It reads its prompt from standard input and reports through its exit code.
struct ShellAgent: AgentDriver {
  /// A file in the slot through which the command reports.
  private enum ReportFile: String, CaseIterable {
    case summary, blocked, noChange = "no-change", cost

    var variable: String { "MOAI_FLOW_\(rawValue.uppercased().replacing("-", with: "_"))_FILE" }

    /// Nil if the file does not exist. One that cannot be read counts as empty.
    func text(in slot: Slot) -> String? {
      let path = slot.path("reports/\(rawValue)")
      guard PrivateFiles.status(of: path) != nil else { return nil }
      return PrivateFiles.text(path)?.prefix(bytes: 1 << 20).trimmingCharacters(in: .whitespacesAndNewlines) ?? ""
    }
  }

  /// `EX_TEMPFAIL` from sysexits.h.
  private static let limitReachedStatus: Int32 = 75

  let command: String
  let settings: AgentSettings

  func run(_ turn: AgentTurn, with commands: CommandRunner) throws -> TurnResult {
    let slot = commands.slot
    let promptFile = slot.path("prompt")
    try PrivateFiles.write(turn.prompt.utf8, to: promptFile)
    var commands = commands
    commands.environment.merge(turn.variables) { $1 }
    let reports = Mount.writable(
      slot.path("reports"), at: commands.sandbox == nil ? slot.path("reports") : "/run/moai/reports")
    try PrivateFiles.remove(reports.source)
    try PrivateFiles.makeFolder(reports.source)
    commands.grants.mounts.append(reports)
    for file in ReportFile.allCases {
      commands.environment[file.variable] = PathName.of(file.rawValue, in: reports.target)
    }
    commands.environment["MOAI_FLOW_BUDGET"] = turn.cap?.number
    commands.environment["MOAI_FLOW_MODEL"] = settings.model

    var result = TurnResult(ending: .finished)
    do {
      let ended = try commands.run(
        settings.wrapping(["/bin/sh", "-c", command]), in: turn.folder, as: "agent", inputFile: promptFile,
        timeout: turn.timeout)
      result.reply = BoundedLog.excerpt(of: ended.log, bytes: RunnerLimits.promptExcerpt)
      // A command that wraps a coding agent prints that agent's reply.
      let marked = result.reply.split(whereSeparator: \.isNewline).suffix(5).filter {
        $0.drop { $0 == "*" }.hasPrefix(AgentReport.blockedMarker)
      }
      let blocked = ReportFile.blocked.text(in: slot) ?? AgentReport.blockedReason(in: marked.joined(separator: "\n"))
      result.report = AgentReport(
        summary: ReportFile.summary.text(in: slot) ?? "", blocked: blocked, noChange: ReportFile.noChange.text(in: slot)
      )
      switch (ended.ending, blocked == nil ? ended.failure : nil) {
      case (_, nil): break
      case (.exited(ShellAgent.limitReachedStatus), _): result.ending = .limitReached(until: nil)
      // A command that cannot start would use up the attempts of every task.
      case (.exited(126...127), let failure?):
        (result.ending, result.usage) = (.needsUser(failure.text(about: "the agent")), .zero)
      case (_, let failure?): result.ending = .failed(failure.summary)
      }
    } catch let aborted as AttemptAborted {
      result.ending = .aborted(aborted.outcome)
    }
    for line in ReportFile.cost.text(in: slot)?.split(whereSeparator: \.isNewline) ?? [] {
      if let cost = Amount(line) { result.usage = result.usage.adding(Usage(cost)) }
    }
    return result
  }
}
