/// An operator's limits on the growth of a swarm. They refuse an entry before its append, so they never affect a replay.
package struct GrowthLimits: Sendable {
  /// The most bytes of current data.
  package var quota: Int?
  /// Tells the caller how to raise the quota.
  package var remedy = ""
  /// The error for any growth, while the process is short of memory. It can ask for the size of the swarm's data.
  package var shortage: @Sendable (_ dataBytes: () -> Int) -> SwarmError? = { _ in nil }

  package init() {}
}

/// The size of a swarm's data at its last measurement, which costs O(parts).
struct DataMeter: Sendable {
  var size = SwarmSize(data: 0, memory: 0)
  /// Nil before the first measurement.
  var revision: Revision?
  /// At least what the entries since then have added.
  var added = 0

  var bytes: Int { size.data }
}

extension SwarmMachine {
  /// Whether the process holds something that it would lose by closing the swarm.
  var hasLocalState: Bool {
    let hasWishes = reservationQueue.wishes.contains {
      instant.monotonic - ($0.leftAt ?? 0) <= ReservationQueue.longestWish + ReservationQueue.memory
    }
    return stopped != nil || doubt != nil || writesFailSince != nil || waitQueues.count > 0 || hasWishes
      || !volatileMemory.isEmpty
  }

  /// The size of the data. The result is exact for a closed swarm.
  mutating func approximateSize() -> SwarmSize {
    if meter.revision == nil || stopped != nil || meter.added > max(1 << 20, meter.bytes / 8) { measureData() }
    return SwarmSize(
      data: meter.bytes + meter.added, memory: meter.size.memory.map { $0 + meter.size.memory(ofData: meter.added) })
  }

  private mutating func measureData() {
    if meter.revision != core.revision { meter = DataMeter(size: core.size, revision: core.revision) }
  }

  /// The error for an entry that the limits leave no room for.
  mutating func growthRefusal(of entry: Entry, bytes: Int) -> SwarmError? {
    guard let limits = options.growthLimits else { return nil }
    if let error = limits.shortage({ approximateSize().data + bytes }),
      core.growth(by: entry, bytes: bytes, countingResults: true) > 0
    {
      return error
    }
    guard let quota = limits.quota else { return nil }
    if meter.revision == nil { measureData() }
    let queued = queue.bytes + queue.written.reduce(0) { $0 + $1.payload.count }
    guard meter.bytes + meter.added + queued + bytes > quota else { return nil }
    if entry.command?.startsTasks == true { return claimRefusal(quota: quota, remedy: limits.remedy) }
    let growth = core.growth(by: entry, bytes: bytes, countingResults: false)
    guard growth > 0 else { return nil }
    // The tolerance keeps a nearly full swarm from being measured for each write.
    if meter.added > quota / 32 || meter.bytes + queued + growth > quota { measureData() }
    guard meter.bytes + queued + growth > quota else { return nil }
    let problem = "the swarm \(name) holds \(meter.bytes) bytes, and \(growth) more would exceed its quota of \(quota)"
    if entry.action.copyEdit != nil, growth > quota { return .invalid(field: "", problem) }
    // Copies and replicas keep their edits, and retry until there is room.
    let waits = if case .replica = entry.command { true } else { entry.action.copyEdit != nil }
    return waits ? .overLimit("\(problem); \(limits.remedy)") : .overQuota("\(problem); \(limits.remedy)")
  }

  /// A quota never refuses a task's result, so it bounds results by delaying the next tasks.
  ///
  /// The margin lets a full swarm finish its tasks, so that they can be pruned.
  private mutating func claimRefusal(quota: Int, remedy: String) -> SwarmError? {
    let limit = quota + quota / 2
    guard meter.bytes + meter.added > limit else { return nil }
    if meter.added > quota / 32 || meter.bytes > limit { measureData() }
    guard meter.bytes > limit else { return nil }
    return .overLimit(
      """
      the swarm \(name) holds \(meter.bytes) bytes, which is too far over its quota of \(quota) to start more tasks; \
      prune finished tasks, \(remedy)
      """)
  }
}

extension Command {
  fileprivate var startsTasks: Bool {
    switch self {
    case .task(.claim, _), .task(.take, _): true
    default: false
    }
  }
}
