import HTTPTypes
import Synchronization

/// Bounds the total size of the request bodies that a hub holds in memory.
///
/// The first 64 KiB of each body are free, so that unfinished large uploads cannot keep ordinary requests out.
final class BodyBudget: Sendable {
  private static let freeBytes = 64 << 10

  private let limit: Int
  private let used = Atomic(0)

  init(limit: Int) { self.limit = limit }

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
