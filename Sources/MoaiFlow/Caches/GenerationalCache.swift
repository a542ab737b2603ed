/// A bounded dictionary that forgets the entries which were stored or renewed longest ago.
///
/// It keeps two generations. When the newer one is full, the older one is dropped.
package struct GenerationalCache<Key: Hashable & Sendable, Value: Sendable>: Sendable {
  /// A call that drops a generation returns it, so that the caller can free it outside a lock.
  package struct Generation: Sendable {
    fileprivate var items: [Key: (value: Value, cost: Int)] = [:]
    fileprivate var cost = 0

    fileprivate mutating func remove(_ key: Key) -> (value: Value, cost: Int)? {
      guard !items.isEmpty, let item = items.removeValue(forKey: key) else { return nil }
      cost -= item.cost
      // An empty dictionary would keep its table.
      if items.isEmpty, items.capacity > 16 { items = [:] }
      return item
    }
  }

  private let generationCost: Int
  private var newer = Generation()
  private var older = Generation()

  /// - Parameter generationCost: the total cost of the entries in a full generation.
  package init(generationCost: Int) { self.generationCost = generationCost }

  var cost: Int { newer.cost + older.cost }

  package subscript(key: Key) -> Value? { (newer.items[key] ?? older.items[key])?.value }

  /// Looks up a value, and moves it to the newer generation. It drops nothing.
  mutating func renew(_ key: Key) -> Value? {
    if let item = newer.items[key] { return item.value }
    guard newer.cost < generationCost, let item = older.remove(key) else { return older.items[key]?.value }
    newer.items[key] = item
    newer.cost += item.cost
    return item.value
  }

  @discardableResult
  package mutating func store(_ value: Value, for key: Key, cost: Int = 1) -> Generation? {
    let replaced = newer.items.updateValue((value, cost), forKey: key)
    if replaced == nil { _ = older.remove(key) }
    newer.cost += cost - (replaced?.cost ?? 0)
    return newer.cost >= generationCost ? startGeneration() : nil
  }

  package mutating func removeValue(forKey key: Key) -> Value? { (newer.remove(key) ?? older.remove(key))?.value }

  /// Drops the older generation, and puts the newer one in its place.
  mutating func startGeneration() -> Generation {
    let full = exchange(&newer, with: Generation())
    return exchange(&older, with: full)
  }
}
