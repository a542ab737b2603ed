import MoaiFlow

/// The wake times of closed swarms, and the queue of those that the hub opens for background work.
struct VisitSchedule: Sendable {
  private static let concurrentVisits = 16

  private var wakeTimes: [SwarmName: Int64] = [:]
  private var earliest = Int64.max
  /// The next visit is last.
  private var queue: [SwarmName] = []
  private var queued: Set<SwarmName> = []
  private var running = 0
  private var finished = 0
  private var isCancelled = false

  var isIdle: Bool { isCancelled || running == 0 && queue.isEmpty }

  mutating func cancel() { isCancelled = true }

  /// - Parameter time: milliseconds since 1970. `.max` means never.
  mutating func wake(_ name: SwarmName, at time: Int64) {
    guard time != .max else { return }
    wakeTimes[name] = min(time, wakeTimes[name] ?? .max)
    earliest = min(earliest, time)
  }

  mutating func forget(_ name: SwarmName) { wakeTimes[name] = nil }

  /// Queues visits behind all others.
  mutating func add(_ names: [SwarmName]) { queue = names.filter { queued.insert($0).inserted }.reversed() + queue }

  /// Queues the swarms that are due before all others, the earliest first.
  mutating func addDue(at now: Int64) {
    guard earliest <= now else { return }
    let due = wakeTimes.filter { $0.value <= now }.sorted { ($0.value, $0.key) > ($1.value, $1.key) }.map(\.key)
    for name in due { wakeTimes[name] = nil }
    earliest = wakeTimes.values.min() ?? .max
    queue += due.filter { queued.insert($0).inserted }
  }

  mutating func startNext() -> SwarmName? {
    guard !isCancelled, running < Self.concurrentVisits, let name = queue.popLast() else { return nil }
    queued.remove(name)
    running += 1
    return name
  }

  /// Returns whether this visit completes a batch.
  mutating func finish() -> Bool {
    running -= 1
    finished += 1
    return isIdle || finished.isMultiple(of: Self.concurrentVisits)
  }
}
