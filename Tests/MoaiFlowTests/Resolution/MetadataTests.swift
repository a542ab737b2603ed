import MoaiFlow
import Testing

@Suite struct MetadataTests {
  private func counted(by agent: String, at time: Int64, _ metadata: StateValue) throws -> StateVersion {
    try StateVersion(
      key: "key", value: .int(time), version: 1, timestamp: Timestamp(milliseconds: time), agent: agent,
      metadata: metadata.objectValue ?? .empty)
  }

  @Test(
    "§3.2 a join keeps each metadata field of the newest version that has it",
    arguments: [ResolutionStrategy.crdt, .vector, .custom(CustomStrategy(name: "own") { $0[0].value })])
  func joined(strategy: ResolutionStrategy) throws {
    let old = try counted(by: "bob", at: 1, ["unit": "calls", "host": "b", "vector_clock": ["bob": 1], "skew_ms": 1])
    let new = try counted(by: "alice", at: 2, ["host": "a", "crdt_type": "counter"])
    for versions in [[old, new], [new, old, old]] {
      let resolution = try ConflictResolver(strategy: strategy).resolve(versions)
      #expect(StateValue.object(resolution.resolved.metadata) == ["unit": "calls", "host": "a"])
      #expect(try StateVersion(json: resolution.version.json).metadata["unit"] == "calls")
    }
  }

  @Test("§3.2 a join of large metadata is still a valid input")
  func large() throws {
    let text = StateValue(String(repeating: "x", count: 200_000))
    let versions = [
      try counted(by: "a", at: 1, ["a": text, "small": 1]), try counted(by: "b", at: 2, ["b": text]),
      try counted(by: "c", at: 3, ["c": text]),
    ]
    let resolution = try ConflictResolver(strategy: .crdt).resolve(versions)
    #expect(resolution.resolved.metadata.fields.map(\.name) == ["c", "small"])
    #expect(try StateVersion(json: resolution.version.json).value == 6)
  }
}
