import MoaiCRDT
import Synchronization

/// The last value of each recently written key that met its schema. The next validation skips the parts that it shares.
final class ValidValues: Sendable {
  private struct Item {
    let key: StateKey
    /// See ``KeySchema/hash``.
    let schema: UInt64
    let value: StateValue
    let bytes: Int
  }

  /// A smaller value is validated quickly anyway.
  private static let smallestBytes = 8 << 10
  private static let limit = (keys: 256, bytes: 64 << 20)

  /// Oldest first.
  private let items = Mutex<[Item]>([])

  func value(of key: StateKey, meeting schema: KeySchema) -> StateValue? {
    items.withLock { $0.last { $0.key == key && $0.schema == schema.hash }?.value }
  }

  func note(_ value: StateValue, of key: StateKey, meeting schema: KeySchema, bytes: Int) {
    guard bytes >= ValidValues.smallestBytes else { return }
    // The dropped values are freed outside the lock.
    _ = items.withLock { items -> [Item] in
      let old = items
      items = old.filter { $0.key != key } + [Item(key: key, schema: schema.hash, value: value, bytes: bytes)]
      while items.count > ValidValues.limit.keys || items.reduce(0, { $0 + $1.bytes }) > ValidValues.limit.bytes {
        items.removeFirst()
      }
      return old
    }
  }
}
