import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner

/// The closing text of a run: what landed, what did not and why, and what to do next.
struct RunSummary {
  /// The most tasks that one section lists.
  private static let listLimit = 50

  let report: RunReport
  let settings: RunnerSettings
  let cost: (usage: Usage, isIncomplete: Bool)

  var lines: [String] { finished + unfinished + spending + nextSteps }

  private var spending: [String] {
    let parts = [
      cost.usage == Usage() ? nil : "This run spent \(cost.isIncomplete ? "at least " : "")\(cost.usage).",
      report.budget.map { "Budget used: \($0)." },
    ].compactMap(\.self)
    return parts.isEmpty ? [] : ["", parts.joined(separator: " ")]
  }

  var json: StateValue {
    let completed = report.finished.map { entry -> StateValue in
      [
        "task_id": StateValue("\(entry.task)"), "title": StateValue(entry.title),
        "commit": entry.outcome.commit.map { StateValue($0) } ?? .null,
      ]
    }
    let open = report.unfinished?.map { entry -> StateValue in
      ["task": entry.task.json, "saved_attempt": entry.work.map { StateValue($0.id) } ?? .null]
    }
    return [
      "branch": StateValue(settings.branch), "completed": .array(completed),
      "not_completed": open.map(StateValue.array) ?? .null,
      "dollars": cost.usage.microdollars.map { StateValue.double(Double($0) / 1e6) } ?? .null,
      "tokens": cost.usage.tokens.map(StateValue.int) ?? .null, "has_unknown_cost": .bool(cost.isIncomplete),
    ]
  }

  private var finished: [String] {
    guard !report.finished.isEmpty else { return ["", "This run completed no tasks."] }
    return section("Completed", report.finished) { _, title, outcome in
      [outcome.commit.map { "\($0.abbreviated)  \(title)" } ?? "\(title): \(outcome)"]
    }
  }

  private var unfinished: [String] {
    guard let tasks = report.unfinished else { return ["", "The hub did not list the remaining tasks."] }
    return section("Not completed", tasks) { entry in
      let record = entry.task.record
      return ["\(record.specification.label) (task \(entry.task.summary.reference)): \(RunSummary.state(of: record))"]
        + (record.failures.last.map { ["  last failure: \($0.reason.string)"] } ?? [])
        + (entry.work.map { ["  saved work: moai-flow attempts show \($0.id)"] } ?? [])
    }
  }

  private static func state(of record: TaskRecord) -> String {
    let specification = record.specification
    switch record.state {
    case .dead: return "failed after \(record.attempt) \(record.attempt == 1 ? "attempt" : "attempts")"
    case .blocked: return "blocked; 'moai-flow tasks show \(record.number.map(String.init) ?? "ID")' shows the cause"
    case .leased: return "held by \(record.lease?.agent.description ?? "another agent")"
    case .ready where specification.agent != nil: return "assigned to \(specification.agent?.description ?? "")"
    case .ready where !specification.requiredCapabilities.isEmpty:
      return "ready, requires --capability \(specification.requiredCapabilities.joined(separator: " --capability "))"
    default: return record.state.rawValue
    }
  }

  private var nextSteps: [String] {
    var steps: [String] = []
    if report.unfinished?.contains(where: { $0.task.record.state == .dead }) == true {
      steps.append("To try a failed task again: moai-flow tasks retry NUMBER")
    }
    if !report.finished.isEmpty { steps.append("To merge the work: \(settings.mergeCommand)") }
    if report.finished.isEmpty, report.unfinished?.isEmpty == true, report.ending == nil {
      steps.append("There are no open tasks. Add some with 'moai-flow tasks add' or 'moai-flow tasks plan'.")
    }
    return steps.isEmpty ? [] : [""] + steps
  }

  private func section<Entry>(_ heading: String, _ entries: [Entry], lines: (Entry) -> [String]) -> [String] {
    guard !entries.isEmpty else { return [] }
    let rest = entries.count - RunSummary.listLimit
    let listed = entries.prefix(RunSummary.listLimit).flatMap(lines) + (rest > 0 ? ["… and \(rest) more"] : [])
    return ["", "\(heading) (\(entries.count)):"] + listed.map { "  \($0)" }
  }
}

extension RunnerSettings {
  var mergeCommand: String {
    guard let remote else { return "git merge \(ShellWord.quoted(branch))" }
    let location = remote.hasPrefix("http") ? remote.withoutCredentials : remote
    return "git pull --no-rebase \(ShellWord.quoted(location)) \(ShellWord.quoted(branch))"
  }
}
