import Synchronization

/// Reserves memory for one reader of a journal, a page at a time.
///
/// The swarm's remembered size says how much to wait for at first. Each page is then checked against the measured use,
/// so an outdated size, or a past that was larger than the present, cannot exceed the limit.
package final class ReplayMemory: Sendable {
  /// Readers keep their pages of entries within this size, unless one entry is larger.
  static let pageBytes = 256 << 10
  /// Bounds the allowance for a page whose values are costlier than those of the swarm.
  private static let largestAllowance = 32 << 20

  package let reservation: MemoryAccount.Reservation
  private let size: SwarmSize
  /// The part of the expected state that has not been decoded yet.
  private let expected = Mutex(0)

  package init(_ reservation: MemoryAccount.Reservation, size: SwarmSize) {
    (self.reservation, self.size) = (reservation, size)
  }

  /// Waits for room for a whole copy of the swarm.
  package func prepareForState() async throws(SwarmError) {
    let bytes = size.memory ?? size.data
    expected.withLock { $0 = bytes }
    // A measurement counts shared storage twice, so it alone must not refuse the swarm.
    try await reservation.reserve(MemoryNeed(least: bytes / 2, most: bytes))
  }

  /// Waits for room for the values in this many stored bytes.
  func prepare(toDecode bytes: Int) async throws(SwarmError) {
    let decoded = size.memory(ofData: bytes)
    let rest = expected.withLock { exchange(&$0, with: max(0, $0 - decoded)) }
    let page = max(decoded, min(bytes * SwarmSize.worstRatio, Self.largestAllowance)) + 2 * bytes
    try await reservation.reserve(MemoryNeed(least: 2 * bytes, most: max(page, rest)))
  }

  /// Notes that everything read so far is decoded.
  func settle() {
    expected.withLock { $0 = 0 }
    reservation.settle()
  }
}

extension Swarm {
  /// Nil if the swarm has no memory account.
  package func replayMemory() -> ReplayMemory? {
    options.memory.map { account in
      ReplayMemory(account.reservation(for: .replay, of: name), size: step { $0.approximateSize() })
    }
  }

  /// Waits for room to merge into documents of this size. Their old and new versions can share nothing.
  nonisolated func reserveMemory(forDocuments bytes: Int, in reservation: MemoryAccount.Reservation?)
    async throws(SwarmError)
  {
    guard let reservation, bytes > MergeLane.smallBytes else { return }
    let size = await step { $0.approximateSize() }
    try await reservation.reserve(MemoryNeed(least: 2 * bytes, most: 2 * size.memory(ofData: bytes)))
  }
}
