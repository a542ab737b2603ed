import HTTPTypes
import MoaiFlow
import NIOCore
import Synchronization

/// Bounds the total size of the request bodies that a hub holds in memory, and of those that it works on.
///
/// The first 64 KiB of each body are free, so that unfinished large uploads cannot keep ordinary requests out.
final class BodyBudget: Sendable {
  static let freeBytes = 64 << 10
  /// The memory that parsing, merging and storing a body take at their peak, for each of its bytes.
  private static let workFactor = 20
  /// Larger work has its own queue, so that it does not hold up ordinary documents.
  private static let largeWork = workFactor << 20

  private let limit: Int
  private let used = Atomic(0)
  private let ordinaryLane: WeightedSemaphore
  private let largeLane: WeightedSemaphore

  init(_ configuration: HubConfiguration, memory: MemoryLimit?) {
    let share = (memory?.bytes ?? .max) / 12
    limit = max(min(configuration.bufferedBodyBytes, share), configuration.valueBodyBytes)
    ordinaryLane = WeightedSemaphore(capacity: limit)
    largeLane = WeightedSemaphore(capacity: limit)
  }

  /// The estimated memory for handling a body, or 0 for a small one.
  static func workingBytes(of body: ByteBuffer) -> Int {
    body.readableBytes > freeBytes ? body.readableBytes * workFactor : 0
  }

  func lane(for workingBytes: Int) -> WeightedSemaphore { workingBytes > Self.largeWork ? largeLane : ordinaryLane }

  /// One request's share of the budget. The request must call ``release()`` when it is done with its body.
  struct Share {
    private let budget: BodyBudget
    private var bytes = 0

    init(of budget: BodyBudget) { self.budget = budget }

    /// Accounts for a body that has grown to `size` bytes.
    ///
    /// - Throws: 503 if the budget is used up.
    mutating func grow(to size: Int) throws(Problem) {
      let more = size - BodyBudget.freeBytes - bytes
      guard more > 0 else { return }
      bytes += more
      guard budget.used.add(more, ordering: .relaxed).newValue > budget.limit else { return }
      var problem = Problem(.serviceUnavailable, "busy", "the hub is receiving too many large requests; try again")
      problem.retryAfter = 1
      throw problem
    }

    mutating func release() {
      if bytes > 0 { budget.used.subtract(bytes, ordering: .relaxed) }
      bytes = 0
    }
  }
}
