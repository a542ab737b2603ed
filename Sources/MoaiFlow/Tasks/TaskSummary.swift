import MoaiCRDT

/// A task in one line, without its payload.
public struct TaskSummary: Sendable, Hashable {
  public let id: TaskID
  public let number: Int?
  /// The task's title, or the start of its payload.
  public let title: String
  public let state: TaskState
  /// The agent that holds the task.
  public let agent: AgentID?
  /// Why the task is dead, or why it is blocked although no other task blocks it.
  public let reason: String?

  /// The shortest text that identifies the task.
  public var reference: String { number.map { "\($0)" } ?? id.description }

  package static let form = JSONRecord<TaskSummary>(
    .field("id", \.id, .task), .optional("number", \.number, .count), .field("title", \.title, .string),
    .field("state", \.state, .word), .optional("agent_id", \.agent, .author), .optional("reason", \.reason, .string)
  ) { TaskSummary(id: $0, number: $1, title: $2, state: $3, agent: $4, reason: $5) }
}

extension TaskSummary {
  package init(_ id: TaskID, _ record: TaskRecord) {
    let reason: String? =
      switch record.state {
      case .dead: record.failures.last?.reason.string
      case .blocked where record.approval == .refused:
        "the proposal that it needs was not approved, or its change was not applied"
      case .blocked where record.lostDependencies > 0: "it depends on a cancelled task that is no longer kept"
      default: nil
      }
    self.init(
      id: id, number: record.number, title: record.specification.label, state: record.state, agent: record.lease?.agent,
      reason: reason)
  }
}

/// The response of the `blockers` route.
package struct TaskBlockers: Sendable {
  package let tasks: [TaskSummary]
  /// The most root causes that are reported for one task.
  static let limit = 20

  package init(tasks: [TaskSummary]) { self.tasks = tasks }

  package static let form = JSONRecord<TaskBlockers>(.field("tasks", \.tasks, .list(TaskSummary.form.form))) {
    TaskBlockers(tasks: $0)
  }
}

extension TaskReader {
  /// The root causes that keep a task from ever becoming ready, at most 20. Empty if it only has to wait.
  ///
  /// A root cause is a direct or indirect dependency or awaited task that is dead or cancelled, or a task that is blocked for a
  /// ``TaskSummary/reason`` of its own. That may be the task itself.
  public func blockers(of task: TaskID) async throws(SwarmError) -> [TaskSummary] {
    let read = SwarmOperation.read(.get("tasks", "\(task)", "blockers"), as: TaskBlockers.form) {
      swarm throws(SwarmError) in
      guard swarm.core.tasks[task] != nil else { throw .refused(.task(.unknown(task))) }
      return TaskBlockers(tasks: swarm.core.tasks.blockers(of: task))
    }
    return try await connection.run(read).tasks
  }
}

extension TaskTable {
  func summary(of task: TaskID) -> TaskSummary? { tasks[task].map { TaskSummary(task, $0) } }

  /// O(the unfinished tasks that the task depends on).
  func blockers(of task: TaskID) -> [TaskSummary] {
    guard tasks[task]?.state.isFinal == false else { return [] }
    var (seen, pending, causes): (Set<TaskID>, [TaskID], [TaskID]) = ([task], [task], [])
    while let id = pending.popLast() {
      guard let record = tasks[id], record.state != .completed else { continue }
      if record.state.isFinal || record.approval == .refused || record.lostDependencies > 0 { causes.append(id) }
      guard !record.state.isFinal else { continue }
      pending += (record.specification.dependencies + obstacles(toWaitsOf: id)).filter { seen.insert($0).inserted }
    }
    return causes.sorted().prefix(TaskBlockers.limit).compactMap(summary)
  }
}
