import MoaiCRDT

/// What a person needs to know about a swarm at one revision: what needs attention, what is in progress, and what is next.
///
/// The lists are limited, oldest first. ``counts``, ``openQuestions`` and ``stuck`` give their full sizes.
public struct SwarmOverview: Sendable, Hashable {
  /// A task that cannot become ready until a person acts.
  public struct BlockedTask: Sendable, Hashable {
    public let task: TaskSummary
    /// See ``TaskReader/blockers(of:)``.
    public let blockers: [TaskSummary]
  }

  /// The progress of the tasks that share a ``TaskSpecification/plan``.
  public struct Plan: Sendable, Hashable {
    public let name: String
    public let total: Int
    public let completed: Int
    public let failed: Int
    public let cancelled: Int
    /// When the last task ended, in milliseconds since 1970. Nil unless all tasks are completed or cancelled.
    public let finishedAt: Int64?
  }

  public let revision: Revision
  public let counts: [TaskState: Int]
  public let openQuestions: Int
  public let questions: [QuestionStatus]
  /// The dead tasks.
  public let failed: [TaskSummary]
  /// The tasks that agents hold.
  public let working: [TaskSummary]
  /// The ready tasks, in the order in which they will be claimed.
  public let next: [TaskSummary]
  /// The number of tasks that are blocked, directly or through another task.
  public let stuck: Int
  public let blocked: [BlockedTask]
  /// Unfinished plans first, then the most recently finished.
  public let plans: [Plan]
}

extension TaskReader {
  /// Summarizes the swarm. It does not read the finished tasks, except those of plans.
  ///
  /// - Parameter limit: the length of each list, at most 1,000.
  public func overview(limit: Int = 20) async throws(SwarmError) -> SwarmOverview {
    try await connection.run(
      .read(.get("overview", query: [("limit", "\(limit)")]), as: SwarmOverview.form) { swarm throws(SwarmError) in
        swarm.core.overview(limit: try Swarm.checked(limit))
      })
  }
}

extension SwarmState {
  fileprivate func overview(limit: Int) -> SwarmOverview {
    func summaries(_ ids: some Sequence<TaskID>) -> [TaskSummary] {
      ids.sorted().prefix(limit).compactMap(tasks.summary)
    }
    let next = tasks.queue.front(limit, in: claimOrder) { TaskTable.isReady($0, $1, $2, in: tasks.tasks) }
    let plans = tasks.index.byPlan.keys.map(tasks.progress).sorted {
      ($1.finishedAt ?? .max, $0.name) < ($0.finishedAt ?? .max, $1.name)
    }
    return SwarmOverview(
      revision: revision, counts: tasks.counts.filter { $0.value > 0 }, openQuestions: questions.open.count,
      questions: questions.open.prefix(limit).compactMap(questions.status),
      failed: summaries(tasks.order.tasks(in: .dead).prefix(min(limit, tasks.counts[.dead] ?? 0))),
      working: summaries(tasks.held.values.joined()), next: next.compactMap(tasks.summary),
      stuck: tasks.order.stuckCount,
      blocked: summaries(tasks.order.stuck.prefix(limit)).map { .init(task: $0, blockers: tasks.blockers(of: $0.id)) },
      plans: Array(plans.prefix(limit)))
  }
}

extension TaskTable {
  func progress(of plan: String) -> SwarmOverview.Plan {
    let ids = index.byPlan[plan] ?? []
    var (completed, failed, cancelled, lastEnd) = (0, 0, 0, Int64(0))
    for id in ids {
      guard let record = tasks[id], let end = record.end else { continue }
      switch record.state {
      case .completed: completed += 1
      case .dead: failed += 1
      default: cancelled += 1
      }
      lastEnd = max(lastEnd, end.time)
    }
    return SwarmOverview.Plan(
      name: plan, total: ids.count, completed: completed, failed: failed, cancelled: cancelled,
      finishedAt: completed + cancelled == ids.count ? lastEnd : nil)
  }
}

// MARK: - JSON

extension SwarmOverview {
  package static let form = JSONRecord<SwarmOverview>(
    .field("revision", \.revision, .integer), .field("counts", \.counts, .taskCounts),
    .field("open_questions", \.openQuestions, .count),
    .field("questions", \.questions, .list(QuestionStatus.form.form)),
    .field("failed", \.failed, summaries), .field("working", \.working, summaries), .field("next", \.next, summaries),
    .field("stuck", \.stuck, .count), .field("blocked", \.blocked, .list(BlockedTask.form.form)),
    .field("plans", \.plans, .list(Plan.form.form)), make: SwarmOverview.init)

  fileprivate static let summaries = JSONForm<[TaskSummary]>.list(TaskSummary.form.form)

  package var json: StateValue { SwarmOverview.form.json(of: self) }
}

extension SwarmOverview.BlockedTask {
  fileprivate static let form = JSONRecord<Self>(
    .all(of: \.task, TaskSummary.form), .field("blocked_by", \.blockers, SwarmOverview.summaries), make: Self.init)
}

extension SwarmOverview.Plan {
  static let form = JSONRecord<Self>(
    .field("name", \.name, .string), .field("total", \.total, .count), .field("completed", \.completed, .count),
    .field("failed", \.failed, .count), .field("cancelled", \.cancelled, .count),
    .optional("finished_at", \.finishedAt, .instant), make: Self.init)
}

extension JSONForm where Value == [TaskState: Int] {
  /// An object with a field for every state.
  fileprivate static var taskCounts: JSONForm {
    JSONForm(schema: JSONSchema.open(TaskState.allCases.map { .number($0.rawValue).required })) { counts in
      var fields = WireFields()
      for state in TaskState.allCases { fields.add(UTF8String(state.rawValue), integer: counts[state] ?? 0) }
      return fields.json
    } read: { json, place throws(WireError) in
      let object = try WireObject(answer: json, at: place)
      var counts: [TaskState: Int] = [:]
      for state in TaskState.allCases { counts[state] = try object.count(state.rawValue) }
      return counts.filter { $0.value > 0 }
    }
  }
}
