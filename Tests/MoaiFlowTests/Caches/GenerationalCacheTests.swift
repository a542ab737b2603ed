import Testing

@testable import MoaiFlow

@Suite struct GenerationalCacheTests {
  @Test("an entry survives one full generation, and storing it again renews it")
  func eviction() {
    var cache = GenerationalCache<String, Int>(generationCost: 3)
    cache.store(1, for: "a")
    cache.store(2, for: "b", cost: 2)
    cache.store(3, for: "a")
    #expect(cache["a"] == 3 && cache["b"] == 2)
    #expect(cache.cost == 3)
    cache.store(4, for: "c", cost: 2)
    #expect(cache["a"] == 3 && cache["b"] == nil)
  }

  @Test("a removal does not uncover an older value")
  func removal() {
    var cache = GenerationalCache<String, Int>(generationCost: 2)
    cache.store(1, for: "a", cost: 2)
    cache.store(2, for: "a")
    #expect(cache.removeValue(forKey: "a") == 2)
    #expect(cache["a"] == nil)
  }
}
