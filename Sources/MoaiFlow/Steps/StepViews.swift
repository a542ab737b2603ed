import MoaiCRDT

/// The steps and children of a task.
public struct TaskSteps: Sendable, Hashable {
  public struct Child: Sendable, Hashable {
    public let id: TaskID
    /// See ``TaskRecord/number``.
    public let number: Int?
    /// Its title, or the start of its payload.
    public let title: String
    public let state: TaskState
  }

  /// Oldest first. The value of a wait for tasks has their IDs, without their results.
  public let steps: [StepRecord]
  /// The first 1,000.
  public let children: [Child]
  public let revision: Revision
}

/// The end of a proposal that a task has waited for.
public struct ProposalOutcome: Sendable, Hashable {
  public let decision: Decision
  /// Whether the proposal's writes were made. Nil if there were none to make.
  public let isApplied: Bool?
  /// The option that has won, if the proposal has options.
  public let winner: String?
}

extension TaskTable {
  /// A task's steps as callers see them.
  ///
  /// - Parameter resultBytes: the most bytes of results to include in the values of waits for tasks.
  func shownSteps(
    of task: TaskID, resultBytes: Int = StepRecord.taskBytes, where isShown: (StepRecord) -> Bool = { _ in true }
  )
    -> [StepRecord]
  {
    let isCompleted = tasks[task]?.state == .completed
    var room = resultBytes
    return steps[task].filter { isShown($0) && ($0.isDone || !isCompleted) }.map { step in
      var shown = step
      (shown.number, shown.isAwaited, shown.asked) = (0, false, step.asked?.shown)
      if step.kind == .spawn, !isCompleted { shown.value = .array(step.tasks.map { StateValue($0.description) }) }
      guard step.kind == .tasks, let wereCompleted = step.value?.arrayValue else { return shown }
      shown.value = .array(
        zip(step.tasks, wereCompleted).map { waited, wasCompleted in
          guard wasCompleted == true else { return .null }
          var fields = WireFields(["id": StateValue(waited.description)])
          if let result = tasks[waited].map({ $0.result ?? .null }), result.encodedSize <= room {
            room -= result.encodedSize
            fields.add("result", result)
          }
          return fields.json
        })
      return shown
    }
  }

  /// Nil if the task does not exist.
  func stepsAndChildren(of task: TaskID, at revision: Revision) -> TaskSteps? {
    guard tasks[task] != nil else { return nil }
    let children = steps.children(of: task).prefix(TaskID.indexLimit).compactMap { id in
      tasks[id].map { TaskSteps.Child(id: id, number: $0.number, title: $0.specification.label, state: $0.state) }
    }
    var shown = shownSteps(of: task, resultBytes: 0)
    for question in steps.requests.named(of: task).compactMap(StepRecord.init(showing:)) {
      shown.insert(question, at: shown.lastIndex { $0.startedAt <= question.startedAt }.map { $0 + 1 } ?? 0)
    }
    return TaskSteps(steps: shown, children: children, revision: revision)
  }
}

// MARK: - JSON

extension StepRecord {
  private enum State: String, CaseIterable {
    case done, waiting
  }

  private var state: State { isDone ? .done : .waiting }

  package static let form = JSONRecord<StepRecord>(
    .field("name", \.name, .string), .field("kind", \.kind, .word), .field("state", \.state, .word),
    .field("started_at", \.startedAt, .instant)
  ) { name, kind, _, start in StepRecord(name, kind, startedAt: start) }
  .adding(\.endedAt) { .optional("ended_at", $0, .instant) }
  .adding(\.value) { .optional("value", $0, .anything) }
  .adding(\.tasks) { .some("tasks", $0, .task) }
  .adding(\.handles) { .some("handles", $0, .string) }
  .adding(\.atLeast) { .optional("at_least", $0, .count) }
  .adding(\.until) { .optional("until", $0, .instant) }
  .adding(\.proposal) { .optional("proposal", $0, .proposal) }
  .adding(\.question) { .optional("question", $0, .question) }
  .adding(\.asked) { .optional("asked", $0, AskedQuestion.form.form) }
}

extension TaskSteps {
  private static let childForm = JSONRecord<Child>(
    .field("id", \.id, .task), .optional("number", \.number, .count), .field("title", \.title, .string),
    .field("state", \.state, .word)
  ) { Child(id: $0, number: $1, title: $2, state: $3) }

  package static let form = JSONRecord<TaskSteps>(
    .field("steps", \.steps, .list(StepRecord.form.form)), .field("children", \.children, .list(childForm.form)),
    .field("revision", \.revision, .integer)
  ) { TaskSteps(steps: $0, children: $1, revision: $2) }
}

extension ProposalOutcome {
  static let form = JSONRecord<ProposalOutcome>(
    .field("decision", \.decision, .word), .optional("applied", \.isApplied, .flag),
    .optional("winner", \.winner, .string)
  ) { ProposalOutcome(decision: $0, isApplied: $1, winner: $2) }
}
