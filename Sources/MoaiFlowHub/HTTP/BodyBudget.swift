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
  /// The same for a body that is one long string. A write of 8 MB was measured at 11.
  private static let stringFactor = 12
  /// The further memory for each value in a container, and for each line of a text.
  private static let partBytes = 100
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
  ///
  /// A limit that the user did not give the hub must refuse as little as possible, so the body's shape counts there.
  static func workingBytes(of body: ByteBuffer, under limit: MemoryLimit?) -> Int {
    guard body.readableBytes > freeBytes else { return 0 }
    let most = body.readableBytes * workFactor
    guard let limit, limit.source != .configuration else { return most }
    return min(most, body.readableBytes * stringFactor + partBytes * partCount(of: body))
  }

  /// The commas and opening brackets outside the strings of a JSON text, and the escapes inside them.
  private static func partCount(of json: ByteBuffer) -> Int {
    json.withUnsafeReadableBytes { bytes in
      var count = 0
      var index = 0
      var isInString = false
      while index < bytes.count {
        switch bytes[index] {
        case UInt8(ascii: "\""): isInString.toggle()
        case UInt8(ascii: "\\"):
          count += 1
          index += 1
        case UInt8(ascii: ","), UInt8(ascii: "["), UInt8(ascii: "{"): if !isInString { count += 1 }
        default: break
        }
        index += 1
      }
      return count
    }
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
