/// A bounded dictionary that forgets the entries which were stored longest ago.
///
/// It keeps two generations. When the newer one is full, the older one is dropped.
package struct GenerationalCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
  private let generationCost: Int
  private var newer: [Key: Value] = [:]
  private var older: [Key: Value] = [:]
  private var newerCost = 0

  /// - Parameter generationCost: the total cost of the entries in a full generation.
  package init(generationCost: Int) { self.generationCost = generationCost }

  package subscript(key: Key) -> Value? { newer[key] ?? older[key] }

  /// - Returns: the entries that were dropped, so that the caller can free them outside a lock.
  @discardableResult
  package mutating func store(_ value: Value, for key: Key, cost: Int = 1) -> [Key: Value] {
    if newer.updateValue(value, forKey: key) == nil { newerCost += cost }
    guard newerCost >= generationCost else { return [:] }
    newerCost = 0
    return exchange(&older, with: exchange(&newer, with: [:]))
  }

  package mutating func removeValue(forKey key: Key) -> Value? {
    let old = older.removeValue(forKey: key)
    return newer.removeValue(forKey: key) ?? old
  }
}
