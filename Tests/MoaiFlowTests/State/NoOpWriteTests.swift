import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite("No-op writes", .patience) struct NoOpWriteTests {
  @Test(
    "§4.7 repeating a write at the key's revision never reaches the limit on siblings",
    arguments: [
      WriteRequest.Content.value("x", replacing: false), .operations([.assign("x")]),
      .operations([.put(field: "f", "x"), .removeField("absent")]), .operations([.add("x"), .remove("absent")]),
    ], [true, false])
  func repetitions(content: WriteRequest.Content, isConditional: Bool) async throws {
    let alice = try await SwarmBench().open().join(as: "alice")
    let key = try StateKey("k")
    _ = try await alice.state.perform([WriteRequest(key, content)])
    let repetition =
      isConditional
      ? WriteRequest(key, content, ifRevision: .revision(1)) : WriteRequest(key, content, base: .revision(1))
    for _ in 0..<100 { _ = try await alice.state.perform([repetition]) }
    #expect(try await alice.state.read("k")?.revision == 1)
  }

  @Test("§4.2 §4.7 a no-op add still wins over a remove that had not seen it")
  func addWins() async throws {
    let swarm = try await SwarmBench().open()
    let (alice, bob) = (try await swarm.join(as: "alice"), try await swarm.join(as: "bob"))
    let key = try StateKey("k")
    try await alice.state.add("x", to: "k")
    for _ in 0..<2 {
      _ = try await alice.state.perform([WriteRequest(key, .operations([.add("x")]), base: .revision(1))])
    }
    _ = try await bob.state.perform([WriteRequest(key, .operations([.remove("x")]), base: .revision(1))])
    #expect(try await bob.state.read("k")?.value == ["x"])
  }
}
