import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner

/// The closing text of a run: what landed, what did not and why, and what to do next.
struct RunSummary {
  /// The most entries that one section lists.
  private static let listLimit = 50

  private let result: RunResult
  private let settings: RunnerSettings
  private let cost: Cost
  /// The ID of each task's latest saved attempt.
  private let saved: [String: String]

  init(_ result: RunResult, of project: RunnerProject, cost: Cost) {
    self.result = result
    self.cost = cost
    settings = project.settings
    saved = Dictionary(((try? SavedAttempt.list(using: project.repository.git)) ?? []).map { ($0.task, $0.id) }) { $1 }
  }

  var text: String {
    (completed + warnings + unfinished + (spending + nextSteps).map(RunSummary.oneLine)).joined(separator: "\n")
  }

  /// A line break in an agent's text must not start a line that looks like the runner's own.
  private static func oneLine(_ text: String) -> String {
    text.split(whereSeparator: \.isNewline).joined(separator: " ").harmless
  }

  var json: StateValue {
    let completed = result.completed.map { entry -> StateValue in
      [
        "task_id": StateValue("\(entry.task)"), "title": StateValue(entry.title),
        "commit": entry.outcome.commit.map { StateValue($0) } ?? .null,
      ]
    }
    let open = result.report?.unfinished.map { task -> StateValue in
      ["task": task.status.json, "saved_attempt": saved["\(task.status.id)"].map { StateValue($0) } ?? .null]
    }
    return [
      "branch": StateValue(settings.branch), "completed": .array(completed),
      "not_completed": open.map(StateValue.array) ?? .null, "dollars": cost.dollars.map(StateValue.double) ?? .null,
      "tokens": cost.usage.tokens.map(StateValue.int) ?? .null, "has_unknown_cost": .bool(cost.isIncomplete),
    ]
  }

  private var tasks: [TaskReport] { result.report?.tasks ?? [] }

  private var completed: [String] {
    guard !result.completed.isEmpty else { return ["", "This run completed no tasks."] }
    return section("Completed", result.completed, tone: { _ in .success }) { id, title, outcome in
      let size = tasks.first { $0.status.id == id }?.sizeText.map { " (\($0))" } ?? ""
      return [outcome.commit.map { "\($0.abbreviated)  \(title)\(size)" } ?? "\(title): \(outcome)"]
    }
  }

  private var warnings: [String] {
    let ofTasks = tasks.flatMap { task in task.warnings.map { "\(task.title) (task \(task.reference)): \($0)" } }
    return section("Warnings", (result.report?.warnings ?? []) + ofTasks, tone: { _ in .warning }) { [$0] }
  }

  private var unfinished: [String] {
    guard let report = result.report else { return ["", "The hub did not list the remaining tasks."] }
    return section("Not completed", report.unfinished, tone: \.tone) { task in
      let record = task.status.record
      let state =
        switch task.outcome {
        case .failed: "failed after \(counted(Int(record.attempt), "attempt"))"
        case .blocked: "blocked: \(task.reason ?? "")"
        default: task.reason ?? record.state.rawValue
        }
      let failure = task.outcome == .blocked ? nil : record.failures.last
      return ["\(task.title) (task \(task.reference)): \(state)"]
        + (failure.map { ["  last failure: \($0.reason.string)"] } ?? [])
        + (saved["\(task.status.id)"].map { ["  saved work: moai-flow runs show \($0)"] } ?? [])
    }
  }

  private var spending: [String] {
    let parts = [cost.isKnown ? "This run spent \(cost)." : nil, result.budget.map { "Budget used: \($0)." }]
      .compactMap(\.self)
    return parts.isEmpty ? [] : ["", parts.joined(separator: " ")]
  }

  private var nextSteps: [String] {
    var steps: [String] = []
    if let count = result.report?.otherFailures, count > 0 {
      steps.append("'moai-flow status' also lists \(counted(count, "failed task")) from before this run.")
    }
    if result.completed.isEmpty, result.report?.isComplete == true, result.ending == nil {
      steps.append("There are no open tasks. Add some with 'moai-flow tasks add' or 'moai-flow tasks plan'.")
    }
    if case let commands = result.report?.requests.compactMap(\.command) ?? [], !commands.isEmpty {
      steps += ["To continue, do this and run again:"] + commands.prefix(10).map { "  \($0)" }
    }
    if !result.completed.isEmpty { steps.append("To review the work: moai-flow runs report") }
    if let commands = result.report?.commands, !commands.isEmpty, !result.completed.isEmpty {
      steps += ["To open a pull request:"] + commands.map { "  \($0)" }
    }
    if !result.completed.isEmpty { steps.append("To merge the work: \(settings.mergeCommand)") }
    return steps.isEmpty ? [] : [""] + steps
  }

  private func section<Entry>(
    _ heading: String, _ entries: [Entry], tone: (Entry) -> RunProgress.Tone, lines: (Entry) -> [String]
  ) -> [String] {
    guard !entries.isEmpty else { return [] }
    let rest = entries.count - RunSummary.listLimit
    let listed = entries.prefix(RunSummary.listLimit).flatMap { entry in
      let lines = lines(entry).map(RunSummary.oneLine)
      return lines.prefix(1).map(tone(entry).styled) + lines.dropFirst()
    }
    let ending = rest > 0 ? ["… and \(rest) more"] : []
    return ["", Terminal.bold("\(heading) (\(entries.count)):")] + (listed + ending).map { "  \($0)" }
  }
}

extension TaskReport {
  fileprivate var tone: RunProgress.Tone { outcome == .failed ? .failure : outcome == .blocked ? .warning : .plain }
}

extension RunnerSettings {
  var mergeCommand: String {
    guard let remote else { return "git merge \(ShellWord.quoted(branch))" }
    let location = remote.hasPrefix("http") ? remote.withoutCredentials : remote
    return "git pull --no-rebase \(ShellWord.quoted(location)) \(ShellWord.quoted(branch))"
  }
}
