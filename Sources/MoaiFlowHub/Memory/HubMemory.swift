import MoaiFlow
import Synchronization

/// How urgently a hub must free memory.
enum MemoryPressure: Comparable, Sendable, CaseIterable {
  case normal
  case high
  /// A request is waiting for room.
  case critical
}

/// The memory of a hub that has a limit.
final class HubMemory: Sendable {
  /// Up to this size of its data, a swarm counts as small.
  private static let smallSwarmBytes = 256 << 10

  let gauge: MemoryGauge
  let account: MemoryAccount
  /// The streams whose clients read more slowly than the hub writes. They can keep old values in memory.
  let laggingStreams = Atomic(0)
  /// The writes that wait until their data has room to grow.
  let waitingWrites = Atomic(0)

  /// Nil without a limit.
  init?(_ configuration: HubConfiguration) {
    guard let gauge = MemoryGauge(MemoryLimit.all(configuration)) else { return nil }
    self.gauge = gauge
    account = MemoryAccount(gauge)
  }

  var pressure: MemoryPressure {
    if account.isBlocked || waitingWrites.load(ordering: .relaxed) > 0 && isFull { return .critical }
    return gauge.room(below: .relief) < 0 ? .high : .normal
  }

  /// Whether the data leaves no room for growth.
  var isFull: Bool { isFull(at: .growth) }

  /// The error for a write that adds data to a swarm, while there is no room for it.
  func growthRefusal(dataBytes: () -> Int) -> SwarmError? {
    guard isFull, dataBytes() > Self.smallSwarmBytes || isFull(at: .smallGrowth) else { return nil }
    return gauge.refusal(of: 0)
  }

  /// Refuses work that cannot fit beside its own swarm, whatever else closes.
  func requireRoom(for bytes: Int, beside swarm: Swarm) async throws(SwarmError) {
    guard bytes > gauge.room, let size = await swarm.hint().size.memory else { return }
    let held = min(size, gauge.capacity - gauge.room)
    if bytes + held > gauge.capacity / 100 * 88 { throw gauge.refusal(of: bytes) }
  }

  /// Memory that is reserved does not count, because its work will free it.
  private func isFull(at mark: MemoryLimit.Mark) -> Bool {
    let room = gauge.room(below: mark)
    return room < 0 && room + account.reservedBytes < 0
  }

  /// Returns free memory to the system, so that the next measurement leaves it out. It runs outside the caller's actor.
  func trim() async {
    FreeMemory.release()
    gauge.invalidate()
  }
}
