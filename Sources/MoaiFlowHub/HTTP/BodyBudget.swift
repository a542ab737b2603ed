import HTTPTypes
import MoaiFlow
import NIOCore
import Synchronization

/// Bounds the total size of the request bodies that a hub holds in memory, and of those that it works on.
///
/// The first 64 KiB of each body are free, so that unfinished large uploads cannot keep ordinary requests out.
final class BodyBudget: Sendable {
  static let freeBytes = 64 << 10
  /// The memory that parsing, merging and storing a body take at their peak, for each of its bytes. A string of 8 MB was
  /// measured at 11.
  private static let byteFactor = 12
  /// The further memory for each value in a container, and for each line of a text.
  private static let partBytes = 100
  /// Under a memory limit, bodies from this size reserve memory.
  private static let reservingBytes = 2 << 10
  /// Larger bodies have their own queue, so that they do not hold up ordinary documents.
  private static let largeBody = 1 << 20
  /// A lane works on this fraction of the bytes that the hub may receive at once.
  private static let laneDivisor = 20

  private let limit: Int
  private let used = Atomic(0)
  private let ordinaryLane: WeightedSemaphore
  private let largeLane: WeightedSemaphore

  init(_ configuration: HubConfiguration, memoryBytes: Int?) {
    let share = (memoryBytes ?? .max) / 12
    limit = max(min(configuration.bufferedBodyBytes, share), configuration.valueBodyBytes)
    ordinaryLane = WeightedSemaphore(capacity: limit / Self.laneDivisor)
    largeLane = WeightedSemaphore(capacity: limit / Self.laneDivisor)
  }

  /// The estimated memory for handling a body, or 0 for a small one.
  static func workingBytes(of body: ByteBuffer) -> Int {
    body.readableBytes > reservingBytes ? body.readableBytes * byteFactor + partBytes * partCount(of: body) : 0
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

  /// The queue that bounds the work on bodies of this size. Nil for a small body.
  func lane(for bytes: Int) -> WeightedSemaphore? {
    bytes > Self.largeBody ? largeLane : bytes > Self.freeBytes ? ordinaryLane : nil
  }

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
