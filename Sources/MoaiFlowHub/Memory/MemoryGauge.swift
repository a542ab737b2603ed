import MoaiFlow
import Synchronization

/// Compares the process's measured memory, and what admitted work will add to it, with a limit.
final class MemoryGauge: Sendable {
  private static let sampleLifetime = Duration.milliseconds(10)

  let limit: MemoryLimit
  private let sample = Mutex((bytes: 0, expires: ContinuousClock.now))
  private let promised = Atomic(0)

  init(_ limit: MemoryLimit) { self.limit = limit }

  var used: Int {
    sample.withLock { sample in
      if sample.expires <= .now { sample = (bytes: limit.measureUse(), expires: .now + Self.sampleLifetime) }
      return sample.bytes
    }
  }

  private var remedy: String { limit.source == .configuration ? "a higher --max-memory" : "more memory" }

  var refusal: SwarmError {
    .overLimit(
      """
      the hub uses \(used / 1_000_000) of its \(limit.bytes / 1_000_000) MB of memory, which leaves no room for this \
      request; try again later, delete data, or restart the hub with \(remedy)
      """)
  }

  /// Work in progress does not count, because it was admitted and will free most of its memory.
  var growthRefusal: SwarmError? { used - promised.load(ordering: .relaxed) / 2 > limit.growthCeiling ? refusal : nil }

  /// Whether the hub should free memory before it starts work of this size.
  func needsRelief(for bytes: Int) -> Bool { used + bytes > limit.reliefMark }

  /// Sets memory aside until ``release(_:)``.
  func reserve(_ bytes: Int) throws(SwarmError) {
    guard used + promised.add(bytes, ordering: .relaxed).newValue > limit.workCeiling else { return }
    release(bytes)
    guard bytes > limit.bytes / 2 else { throw refusal }
    throw .overLimit(
      """
      this request needs about \(bytes / 1_000_000) of the hub's \(limit.bytes / 1_000_000) MB of memory; use less \
      data at once, or restart the hub with \(remedy)
      """)
  }

  func release(_ bytes: Int) { promised.subtract(bytes, ordering: .relaxed) }

  /// Returns free memory to the system, so that the next measurement leaves it out.
  func trim() {
    FreeMemory.release()
    sample.withLock { $0.expires = .now }
  }
}
