import MoaiFlow
import Synchronization

/// How urgently a hub must free memory.
enum MemoryPressure: Comparable, Sendable, CaseIterable {
  case normal
  case high
  /// Work is waiting for room, or writes are refused.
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

  /// Nil without a limit.
  init?(_ configuration: HubConfiguration) {
    guard let gauge = MemoryGauge(MemoryLimit.all(configuration)) else { return nil }
    self.gauge = gauge
    account = MemoryAccount(gauge)
    if configuration.ownsProcess, gauge.limits.contains(where: { [.dataSegment, .addressSpace].contains($0.source) }) {
      FreeMemory.shareOneHeap()
    }
  }

  var pressure: MemoryPressure {
    if account.isBlocked || isFull { return .critical }
    return gauge.room(below: .relief) < 0 ? .high : .normal
  }

  /// Whether the data leaves no room for growth.
  var isFull: Bool { isFull(at: .growth) }

  /// The error for a write that adds data to a swarm, while there is no room for it.
  func growthRefusal(dataBytes: () -> Int) -> SwarmError? {
    guard isFull, dataBytes() > Self.smallSwarmBytes || isFull(at: .smallGrowth) else { return nil }
    return gauge.refusal(of: 0)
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
