/// An operator's limits on the growth of a swarm. They refuse an entry before its append, so they never affect a replay.
package struct GrowthLimits: Sendable {
  /// The most bytes of current data.
  package var quota: Int?
  /// Tells the caller how to raise the quota.
  package var remedy = ""
  /// The error for any growth, while the process is short of memory.
  package var shortage: @Sendable () -> SwarmError? = { nil }

  package init() {}
}

/// The size of a swarm's data at its last measurement, which costs O(records).
struct DataMeter: Sendable {
  var bytes = 0
  /// Nil before the first measurement.
  var revision: Revision?
  /// At least what the entries since then have added.
  var added = 0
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
  mutating func approximateDataBytes() -> Int {
    if meter.revision == nil || stopped != nil || meter.added > max(1 << 20, meter.bytes / 8) { measureData() }
    return meter.bytes + meter.added
  }

  private mutating func measureData() {
    if meter.revision != core.revision { meter = DataMeter(bytes: core.dataBytes, revision: core.revision) }
  }

  /// The error for an entry that the limits leave no room for.
  mutating func growthRefusal(of entry: Entry, bytes: Int) -> SwarmError? {
    guard let limits = options.growthLimits else { return nil }
    if let error = limits.shortage(), core.growth(by: entry, bytes: bytes) > 0 { return error }
    guard let quota = limits.quota else { return nil }
    if meter.revision == nil { measureData() }
    let queued = queue.bytes + queue.written.reduce(0) { $0 + $1.payload.count }
    guard meter.bytes + meter.added + queued + bytes > quota else { return nil }
    let growth = core.growth(by: entry, bytes: bytes)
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
}
