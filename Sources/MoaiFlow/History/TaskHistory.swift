import MoaiCRDT

/// The changes of one task, newest first. They remain after the task itself has been removed from the task list.
public struct TaskHistoryPage: Sendable, Hashable {
  /// A task after one entry changed it.
  public struct Event: Sendable, Hashable {
    public let revision: Revision
    /// Journal time, in milliseconds since 1970.
    public let time: Int64
    /// The author of the task command. It is `journal` if something else changed the task, such as an expired lease.
    public let agent: AgentID
    public let state: TaskState
    public let attempt: Int
    /// The agent that held the lease.
    public let holder: AgentID?
  }

  public let events: [Event]
  /// The `before` of the next page, or nil if this page is the last.
  public let next: Revision?
  /// History up to this revision has been pruned.
  public let horizon: Revision
  /// The swarm's latest revision.
  public let revision: Revision
}

extension TaskReader {
  /// One page of a task's history, newest first (rule §6.1).
  public func history(
    of task: TaskID, limit: Int = 50, before: RevisionReference? = nil
  ) async throws(SwarmError) -> TaskHistoryPage {
    try await connection.run(.history(of: task, limit: limit, before: before))
  }
}

extension SwarmOperation where Value == TaskHistoryPage {
  fileprivate static func history(of task: TaskID, limit: Int, before: RevisionReference?) -> Self {
    let local = HistoryOperation<TaskHistoryPage> { swarm throws(SwarmError) in
      try swarm.history(of: .task(task), limit: limit, before: before) { record throws(DecodingFailure) in
        [try record.taskEvent()]
      } finish: { page, _ in
        TaskHistoryPage(events: page.items, next: page.next, horizon: page.horizon, revision: page.head)
      }
    }
    let query = [("limit", "\(limit)"), ("before", before?.queryText)]
    return Self(local, request: .get("tasks", "\(task)", "history", query: query)) { try TaskHistoryPage.form.read($0) }
  }
}
