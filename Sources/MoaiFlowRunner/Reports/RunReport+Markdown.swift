import MoaiFlow
import MoaiFlowWorkspace

// All text from agents, plans and file names passes through ``ReportText``.
extension RunReport {
  /// GitHub rejects a pull request whose body has more than 65,536 characters.
  private static let bodyBytes = 60_000

  /// - Parameter folder: the user's current folder, from which the commands name the body's file.
  package func markdown(from folder: String) -> String {
    var report = self
    if let file = run.pullRequest?.bodyFile {
      report.run.pullRequest?.bodyFile = PathName.relative(file, to: folder) ?? file
    }
    let commands = ReportText.block(report.commands, as: "sh").joined(separator: "\n")
    return (sections + (report.commands.isEmpty ? [] : ["## Open a pull request", commands])).joined(separator: "\n\n")
  }

  /// Writes the file that the `gh pr create` command reads.
  package mutating func writeBody(to folder: AttemptFolder) throws {
    var room = RunReport.bodyBytes
    let kept = sections.prefix { section in
      room -= section.utf8.count + 2
      return room >= 0
    }
    let ending = room < 0 ? ["The rest is omitted. `moai-flow runs report` lists all tasks."] : []
    try PrivateFiles.write(((kept + ending).joined(separator: "\n\n") + "\n").utf8, to: folder.reportFile)
    run.pullRequest?.bodyFile = folder.reportFile
  }

  private var sections: [String] {
    let plan = run.plan.map { " of the plan \(ReportText.span($0))" } ?? ""
    let base = run.baseBranch.map { ", which started from \(ReportText.span($0))" } ?? ""
    let spending =
      cost.isKnown ? " These tasks cost \(cost)\(run.number > 1 ? ", including any work in earlier runs" : "")." : ""
    var sections = [
      "# \(headline)",
      "Run \(run.number)\(plan) \(run.predicate). The work is on \(ReportText.span(run.branch))\(base).\(spending)",
    ]
    let requests = requests.map {
      "- \(ReportText.line($0.text))" + ($0.command.map { "\n  Run \(ReportText.span($0))." } ?? "")
    }
    if !requests.isEmpty { sections += ["## Needs you"] + requests }
    if !warnings.isEmpty {
      sections += ["## Warnings", warnings.map { "- \(ReportText.line($0))" }.joined(separator: "\n")]
    }
    return sections + (tasks.isEmpty ? [] : ["## Tasks, riskiest first"] + tasks.map(RunReport.section))
  }

  private static func section(of task: TaskReport) -> String {
    let commit = task.commit.map { " \(ReportText.span($0.abbreviated))" } ?? ""
    let outcome = "**\(task.outcome.words.sentenceCased)**\(commit)"
    var items = task.reason.map { ["Reason: \(ReportText.line($0))"] } ?? []
    items += task.warnings.map { "**Warning:** \(ReportText.line($0))" }
    if let result = task.result, !result.files.isEmpty {
      let rest = result.size.files > 10 ? " and \(result.size.files - 10) more" : ""
      items.append("Files: " + result.files.prefix(10).map(ReportText.span).joined(separator: ", ") + rest)
    }
    let summary = task.result?.summary ?? ""
    return [
      "### Task \(task.reference): \(ReportText.line(task.title))", ([outcome] + task.facts).joined(separator: " · "),
      items.map { "- \($0)" }.joined(separator: "\n"), summary.isEmpty ? "" : ReportText.quotation(summary),
    ].filter { !$0.isEmpty }.joined(separator: "\n\n")
  }
}
