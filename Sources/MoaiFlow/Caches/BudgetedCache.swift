import Synchronization

/// A thread-safe ``GenerationalCache`` that counts against a ``CacheBudget``. Any entry can disappear at any time.
package final class BudgetedCache<Key: Hashable & Sendable, Value: Sendable>: CacheBudget.Member {
  private struct State {
    var entries: GenerationalCache<Key, Value>
    /// When the newer generation began. Nil until the budget next tells the time.
    var generationStart: Int64?
  }

  /// An entry's slot in a half-empty table, and the text of its key.
  private static var overhead: Int { 192 }

  private let state: Mutex<State>
  private let lifetime: Int64
  private let budget: CacheBudget

  /// - Parameters:
  ///   - generationBytes: about half of what the cache holds while the budget has room.
  ///   - lifetime: an unused entry is dropped after one to two lifetimes.
  package init(generationBytes: Int, lifetime: Duration, budget: CacheBudget = .shared) {
    state = Mutex(State(entries: GenerationalCache(generationCost: generationBytes)))
    self.lifetime = lifetime.milliseconds
    self.budget = budget
  }

  deinit {
    budget.charge(-bytes)
    budget.remove(ObjectIdentifier(self))
  }

  var bytes: Int { state.withLock { $0.entries.cost } }

  /// A hit counts as a use.
  package subscript(key: Key) -> Value? { state.withLock { $0.entries.renew(key) } }

  /// - Parameter bytes: the memory that the value retains.
  package func store(_ value: Value, for key: Key, bytes: Int) {
    let cost = bytes + Self.overhead
    guard cost <= budget.limit / 2 else {
      // It would evict other entries, and then itself.
      change { $0.entries.removeValue(forKey: key) }
      return
    }
    // Making room first spares the new entry, unless another thread takes that room.
    budget.enforceLimit(adding: cost)
    change { state in
      let dropped = state.entries.store(value, for: key, cost: cost)
      if dropped != nil { state.generationStart = nil }
      return dropped
    }
    budget.enforceLimit()
  }

  func removeAll() { change { [$0.entries.startGeneration(), $0.entries.startGeneration()] } }

  func startGeneration() {
    change { state in
      state.generationStart = nil
      return state.entries.startGeneration()
    }
  }

  func removeIdle(now: Int64) {
    change { state -> GenerationalCache<Key, Value>.Generation? in
      let start = state.generationStart ?? now
      let isOver = now - start >= lifetime
      state.generationStart = isOver ? now : start
      return isOver ? state.entries.startGeneration() : nil
    }
  }

  /// Tells the budget what `body` has changed, and frees its result outside the lock.
  private func change<Dropped: Sendable>(_ body: (inout State) -> Dropped) {
    _ = state.withLock { state -> Dropped in
      let before = state.entries.cost
      let dropped = body(&state)
      let after = state.entries.cost
      budget.charge(after - before)
      if before == 0, after > 0 {
        state.generationStart = nil
        budget.add(self)
      }
      if before > 0, after == 0 { budget.remove(ObjectIdentifier(self)) }
      return dropped
    }
  }
}
