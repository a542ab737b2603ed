/// Counts the ready tasks by what they demand, so that explaining an empty claim need not look at each of them.
struct ReadyDemands: Sendable {
  struct Demand: Hashable, Sendable {
    let assignee: AgentID?
    let capabilities: [String]
    let files: [FilePattern]

    /// Nil unless the task is ready.
    init?(_ record: TaskRecord) {
      guard record.state == .ready else { return nil }
      assignee = record.specification.agent
      capabilities = record.specification.requiredCapabilities
      files = record.specification.files
    }
  }

  private(set) var counts: [Demand: Int] = [:]

  /// Call it for each change of a task's state or specification.
  mutating func replace(_ old: Demand?, with new: Demand?) {
    if let old, let index = counts.index(forKey: old) {
      counts.values[index] -= 1
      if counts.values[index] == 0 { counts.remove(at: index) }
    }
    if let new { counts[new, default: 0] += 1 }
  }
}
