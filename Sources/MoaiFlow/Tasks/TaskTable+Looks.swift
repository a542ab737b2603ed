import MoaiCRDT

// Finds out whether a claim would get a task, so that a claim without a candidate costs no entry.
extension TaskTable {
  /// How many different sets of reserved files are skipped before a claim is written to find out. A higher limit costs
  /// time for each waiting claim, and a lower one costs entries for claims that get nothing.
  static let looks = 1_000

  /// Whether a ready task's files are free. It is also true if more than `looks` sets of files are reserved.
  mutating func hasFreeTask(
    for claimant: Claimant, in order: ClaimOrder, reserved: [ReservationTable.Holding], looks: Int
  ) -> Bool {
    var skipped: [ReadyQueue.Front] = []
    defer { queue.restore(skipped) }
    while let front = first(for: claimant, in: order) {
      guard skipped.count + 1 < looks, holder(of: front.files, among: reserved) != nil else { return true }
      queue.skip(front)
      skipped.append(front)
    }
    return false
  }

  /// The task that a claim would get first, unless its files are reserved.
  mutating func nextTask(for agent: AgentID, as claimant: Claimant, capacity: Int64?, in order: ClaimOrder)
    -> TaskID?
  {
    guard (counts[.ready] ?? 0) > 0, room(for: agent, capacity: capacity) > 0 else { return nil }
    return first(for: claimant, in: order)?.task
  }
}
