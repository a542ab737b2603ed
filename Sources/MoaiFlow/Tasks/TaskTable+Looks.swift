import MoaiCRDT

/// Whether there is something to claim, before anybody writes an entry for it.
extension TaskTable {
  /// Ready tasks that are looked at before a claim is made to find out. Raising it costs everybody whose swarm has many behind
  /// reserved files; lowering it makes more entries of claims that get nothing.
  static let looks = 1_000

  /// Whether there is a ready task whose files nobody else has, or may be one behind so many others.
  mutating func hasFreeTask(
    for capabilities: Set<UTF8String>, in order: ClaimOrder, reserved: [ReservationTable.Holding], looks: Int
  ) -> Bool {
    var seen: [TaskID] = []
    defer { for task in seen { if let record = tasks[task] { queue.insert(task, record) } } }
    while let task = pop(for: capabilities, in: order) {
      seen.append(task)
      guard seen.count < looks else { return true }
      if holder(of: tasks[task]?.specification.files ?? [], among: reserved) == nil { return true }
    }
    return false
  }

  /// What a claim would get first, if nobody has reserved its files.
  mutating func nextTask(for agent: AgentID, capabilities: Set<UTF8String>, capacity: Int64?, in order: ClaimOrder)
    -> TaskID?
  {
    guard (counts[.ready] ?? 0) > 0, room(for: agent, capacity: capacity) > 0 else { return nil }
    let tasks = tasks
    return queue.peek(for: capabilities, in: order) { TaskTable.isReady($0, $1, in: tasks) }
  }
}
