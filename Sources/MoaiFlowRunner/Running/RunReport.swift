package import MoaiFlow

/// The result of a run.
package struct RunReport: Sendable {
  package struct Unfinished: Sendable {
    package let task: TaskStatus
    /// The task's latest saved work.
    package let work: SavedAttempt?
  }

  /// The tasks that this runner finished, in order.
  package private(set) var finished: [(task: TaskID, title: String, outcome: AttemptOutcome)] = []
  /// The swarm's tasks that are not completed. Nil if the hub did not list them.
  package private(set) var unfinished: [Unfinished]?
  /// Why the run stopped early.
  package internal(set) var ending: AttemptOutcome?
  /// The state of the budget, such as "$7.31 of $20.00".
  package internal(set) var budget: String?

  mutating func add(_ outcome: AttemptOutcome, of task: TaskID, title: String) {
    if outcome.isCompletion { finished.append((task, title, outcome)) }
  }

  /// Tasks that were cancelled before `start` are not part of the run.
  mutating func addUnfinishedTasks(since start: Int64, connection: any SwarmConnection, repository: ProjectRepository)
    async
  {
    let saved = (try? await onThread { try SavedAttempt.list(using: repository.git) }) ?? []
    let latest = Dictionary(saved.map { ($0.task, $0) }) { $1 }
    var tasks: [TaskStatus] = []
    for state in [TaskState.dead, .cancelled, .blocked, .leased, .ready, .waiting] {
      guard let found = try? await TaskReader(connection: connection).all(in: state) else { return }
      tasks += found.filter { state != .cancelled || $0.record.end?.time ?? start >= start }
    }
    unfinished = tasks.map { Unfinished(task: $0, work: latest[$0.id.description]) }
  }
}

extension TaskReader {
  func all(in state: TaskState) async throws(SwarmError) -> [TaskStatus] {
    var (tasks, next) = ([TaskStatus](), TaskID?.none)
    repeat {
      let page = try await list(in: state, after: next)
      tasks += page.tasks
      next = page.next
    } while next != nil
    return tasks
  }
}
