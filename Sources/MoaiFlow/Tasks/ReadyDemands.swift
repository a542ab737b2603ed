/// Counts the ready tasks by what they demand, so that explaining an empty claim need not look at each of them.
struct ReadyDemands: Sendable {
  struct Demand: Hashable, Sendable {
    let assignee: AgentID?
    let capabilities: [String]
    let files: [FilePattern]

    /// Nil unless the task is ready.
    fileprivate init?(_ record: TaskRecord?) {
      guard let record, record.state == .ready else { return nil }
      assignee = record.specification.agent
      capabilities = record.specification.requiredCapabilities
      files = record.specification.files
    }
  }

  private(set) var counts: [Demand: Int] = [:]

  /// Call it for each change of a task's state or specification. A nil `old` is a new task.
  mutating func note(from old: TaskRecord?, to new: TaskRecord) {
    if let demand = Demand(old), let index = counts.index(forKey: demand) {
      counts.values[index] -= 1
      if counts.values[index] == 0 { counts.remove(at: index) }
    }
    if let demand = Demand(new) { counts[demand, default: 0] += 1 }
  }
}
