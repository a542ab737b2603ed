import MoaiFlow

// All text from agents, plans and file names is inside code. Only there does a forge leave links, images, mentions and
// closing keywords alone.
extension RunReport {
  /// GitHub rejects a pull request whose body has more than 65,536 characters.
  private static let bodyBytes = 60_000

  package var markdown: String {
    let ending =
      commands.isEmpty ? [] : ["## Open a pull request", RunReport.block(commands.joined(separator: "\n"), as: "sh")]
    return (sections + ending).joined(separator: "\n\n")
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
    let plan = run.plan.map { " of the plan \(RunReport.span($0))" } ?? ""
    let base = run.baseBranch.map { ", which started from \(RunReport.span($0))" } ?? ""
    let spending = cost.isKnown ? " It cost \(cost)." : ""
    var sections = [
      "# \(headline)",
      "Run \(run.number)\(plan) \(run.predicate). The work is on \(RunReport.span(run.branch))\(base).\(spending)",
    ]
    let requests = requests.map {
      "- \(RunReport.span($0.text))" + ($0.command.map { "\n  Run \(RunReport.span($0))." } ?? "")
    }
    if !requests.isEmpty { sections += ["## Needs you"] + requests }
    if !warnings.isEmpty {
      sections += ["## Warnings", warnings.map { "- \(RunReport.span($0))" }.joined(separator: "\n")]
    }
    return sections + (tasks.isEmpty ? [] : ["## Tasks, riskiest first"] + tasks.map(RunReport.section))
  }

  private static func section(of task: TaskReport) -> String {
    let outcome = "**\(task.outcome.words.sentenceCased)**" + (task.commit.map { " \(span($0.abbreviated))" } ?? "")
    var items = (task.reason.map { ["Reason: \(span($0))"] } ?? []) + task.warnings.map { "**Warning:** \(span($0))" }
    if let result = task.result, !result.files.isEmpty {
      let rest = result.size.files > 10 ? " and \(result.size.files - 10) more" : ""
      items.append("Files: " + result.files.prefix(10).map(span).joined(separator: ", ") + rest)
    }
    let summary = task.result?.summary ?? ""
    return [
      "### Task \(task.reference): \(span(task.title))", ([outcome] + task.facts).joined(separator: " · "),
      items.map { "- \($0)" }.joined(separator: "\n"),
      summary.isEmpty ? "" : block(CommitMessage.body(of: summary), as: "text"),
    ].filter { !$0.isEmpty }.joined(separator: "\n\n")
  }

  private static func fence(around text: String, atLeast length: Int) -> String {
    let longest = text.utf8.split { $0 != UInt8(ascii: "`") }.map(\.count).max() ?? 0
    return String(repeating: "`", count: max(length, longest + 1))
  }

  private static func span(_ text: String) -> String {
    let line = text.oneLine(bytes: RunnerLimits.summaryBytes).harmless
    let fence = fence(around: line, atLeast: 1)
    let padding = fence.count > 1 || line.isEmpty ? " " : ""
    return fence + padding + line + padding + fence
  }

  private static func block(_ text: String, as language: String) -> String {
    let fence = fence(around: text, atLeast: 3)
    let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map { String($0).harmless }
    return ([fence + language] + lines + [fence]).joined(separator: "\n")
  }
}
