import MoaiCRDT

/// The last value of each recently written key that met its schema. The next validation skips the parts that it shares.
final class ValidValues: Sendable {
  private struct Item {
    /// See ``KeySchema/hash``.
    let schema: UInt64
    let value: StateValue
  }

  /// A smaller value is validated quickly anyway.
  private static let smallestBytes = 8 << 10

  private let items: BudgetedCache<StateKey, Item>

  init(budget: CacheBudget) {
    items = BudgetedCache(generationBytes: 64 << 20, lifetime: .seconds(300), budget: budget)
  }

  func value(of key: StateKey, meeting schema: KeySchema) -> StateValue? {
    guard let item = items[key], item.schema == schema.hash else { return .none }
    return item.value
  }

  func note(_ value: StateValue, of key: StateKey, meeting schema: KeySchema, bytes: Int) {
    guard bytes >= ValidValues.smallestBytes else { return }
    items.store(Item(schema: schema.hash, value: value), for: key, bytes: DocumentCache.memory(ofJSON: bytes))
  }

  func removeAll() { items.removeAll() }
}
