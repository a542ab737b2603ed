import Testing

@testable import MoaiFlow

@Suite struct CacheBudgetTests {
  private let budget = CacheBudget(bytes: 100_000)

  private func makeCache() -> BudgetedCache<Int, Int> {
    BudgetedCache(generationBytes: 1 << 20, lifetime: .seconds(10), budget: budget)
  }

  @Test("a busy cache stays within the budget, and neither evicts nor sees a quiet cache's entries")
  func sharing() {
    let quiet = makeCache()
    let busy = makeCache()
    quiet.store(-1, for: 0, bytes: 5_000)
    #expect(busy[0] == nil)
    for key in 0..<100 {
      busy.store(key, for: key, bytes: 10_000)
      #expect(budget.bytes <= 100_000)
      #expect(busy[key] == key)
    }
    budget.shrink(by: 8)
    #expect(quiet[0] == -1 && busy.bytes == 0)
  }

  @Test("only unused entries age out")
  func ageing() {
    let cache = makeCache()
    for key in [1, 2] { cache.store(key, for: key, bytes: 100) }
    for now: Int64 in [0, 10_000, 19_999, 20_000] {
      budget.removeIdle(now: now)
      #expect(cache[1] == 1)
    }
    #expect(cache[2] == nil)
    for now: Int64 in [30_000, 40_000] { budget.removeIdle(now: now) }
    #expect(budget.bytes == 0 && cache[1] == nil)
  }

  @Test("an entry that is too large leaves no older value")
  func limits() {
    let cache = makeCache()
    for key in [1, 2] { cache.store(key, for: key, bytes: 100) }
    cache.store(3, for: 1, bytes: 200_000)
    #expect(cache[1] == nil && cache[2] == 2)
  }

  @Test("the count stays exact while threads fill, empty and release caches")
  func concurrency() async {
    let common = makeCache()
    await withTaskGroup(of: Void.self) { group in
      for _ in 0..<8 {
        group.addTask {
          for key in 0..<500 {
            for cache in [common, makeCache()] { cache.store(key, for: key % 50, bytes: key * 20) }
            if key % 200 == 0 { budget.shrink(by: 8) }
          }
        }
      }
    }
    #expect(budget.bytes == common.bytes)
  }
}
