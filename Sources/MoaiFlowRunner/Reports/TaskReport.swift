import MoaiCRDT
package import MoaiFlow

/// One task in a ``RunReport``.
package struct TaskReport: Sendable {
  package enum Outcome: String, CaseIterable, Sendable {
    case blocked, failed, cancelled, reverted, landed, noChange = "no_change", completed, inProgress = "in_progress",
      pending

    package var isCompleted: Bool { [.landed, .noChange, .completed].contains(self) }
    package var words: String { rawValue.replacing("_", with: " ") }
  }

  package let status: TaskStatus
  let work: TaskWork

  package var title: String { status.specification.commitTitle }
  package var reference: String { status.reference }
  /// Work can pass its gates and still fail to land.
  var result: WorkResult? { status.record.state == .completed ? work.result : nil }
  var commit: ObjectID? { result?.rebasedCommit ?? status.record.result?["commit"]?.stringValue }

  package var outcome: Outcome {
    switch status.record.state {
    case .completed where work.isReverted: .reverted
    case .completed: commit != nil ? .landed : status.record.result?["no_change"] != nil ? .noChange : .completed
    case .dead: work.blockCause == nil ? .failed : .blocked
    case .cancelled: .cancelled
    case .leased: .inProgress
    case .ready, .waiting, .blocked: .pending
    }
  }

  /// Why the task has no commit.
  package var reason: String? {
    let specification = status.specification
    return switch status.record.state {
    case .completed: status.record.result?["no_change"]?.stringValue
    case .dead: status.record.failures.last.map { String($0.reason.string.trimmingPrefix("blocked: ")) }
    case .blocked: "waits for a dependency that needs you"
    case .leased: "held by \(status.record.lease?.agent.description ?? "another agent")"
    case .ready where specification.agent != nil: "assigned to \(specification.agent?.description ?? "")"
    case .ready where !specification.requiredCapabilities.isEmpty:
      "ready, requires --capability \(specification.requiredCapabilities.joined(separator: " --capability "))"
    case .ready, .waiting, .cancelled: nil
    }
  }

  var cost: Cost { work.cost.adding(Cost(isIncomplete: work.isOpen)) }

  package var sizeText: String? { result.flatMap { $0.size.files > 0 ? $0.size.description : nil } }

  var facts: [String] {
    [
      sizeText, result.flatMap { $0.addedTests > 0 ? "\(counted($0.addedTests, "test")) added" : nil },
      result?.taskCheck?.failedBefore == true ? "its own check failed before and passes now" : nil,
      work.turns > 0 ? counted(work.turns, "turn") : nil,
      cost.isKnown ? cost.description : work.turns > 0 ? "cost unknown" : nil,
    ].compactMap(\.self)
  }

  /// The warnings for a reviewer, in groups of falling risk.
  private var findings: [[String]] {
    let weakCheck = result?.taskCheck.flatMap {
      $0.failedBefore ? nil : "The task's check already passed before this work: \($0.command)"
    }
    let testEdits = result?.testEdits ?? []
    let hasLanded = outcome == .landed
    return [
      result?.testChanges ?? [], testEdits,
      work.droppedEdits.isEmpty || result == nil
        ? [] : ["Dropped its own edit in a conflict: \(work.droppedEdits.summarized)"],
      work.keptBoth.isEmpty || result == nil ? [] : [UnionFiles.warning(about: work.keptBoth)],
      weakCheck.map { [$0] } ?? [],
      outcome == .noChange && result?.taskCheck == nil
        ? ["The task has no check of its own to confirm that it needed no change"] : [],
      work.flakes,
      work.conflicts.isEmpty ? [] : ["\(hasLanded ? "Resolved" : "Had") a conflict in \(work.conflicts.summarized)"],
    ]
  }

  package var warnings: [String] { Array(findings.joined()) }

  /// Tasks that need a person come first, then completed tasks by their worst finding and their size, and then the rest.
  var rank: [Int] {
    let group = Outcome.allCases.firstIndex(of: outcome.isCompleted ? .landed : outcome) ?? 0
    let size = result.map { $0.size.added &+ $0.size.removed &+ 100 &* $0.size.binaryFiles } ?? 0
    return [group, findings.firstIndex { !$0.isEmpty } ?? .max, 0 &- size]
  }

  var json: StateValue {
    let fields: [UTF8String: StateValue?] = [
      "task_id": StateValue("\(status.id)"), "number": status.record.number.map { StateValue($0) },
      "title": StateValue(title),
      "outcome": StateValue(outcome.rawValue), "reason": reason.map { StateValue($0) },
      "summary": result.flatMap { $0.summary.isEmpty ? nil : StateValue($0.summary) },
      "commit": commit.map { StateValue($0) },
      "attempt": work.attempt.map { StateValue($0) }, "turns": StateValue(work.turns),
      "size": result.map { ChangeSize.form.json(of: $0.size) },
      "task_check": result?.taskCheck.map(TaskCheckResult.form.json),
    ]
    let lists: [UTF8String: [String]] = [
      "files": result?.files ?? [], "test_changes": result?.testChanges ?? [], "flakes": work.flakes,
      "conflicts": work.conflicts, "facts": facts, "warnings": warnings,
    ]
    var object = Cost.form.json(of: cost).objectValue ?? .empty
    for (name, value) in fields { object = object.setting(name, to: value ?? .null) }
    for (name, list) in lists { object = object.setting(name, to: StateValue(strings: list)) }
    return .object(object)
  }
}
