import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct LargeDocumentTests {
  private static let large = StateValue(String(repeating: "x", count: 600_000))

  /// A swarm whose first entry has none of the rules for large values.
  private func smallSwarm(first: Command = .journal(.tick)) async throws -> SwarmBench {
    let bench = try await SwarmBench()
    var entry = Entry(author: .journal, id: CommandID(high: 1, low: 1), requestHash: 0, command: first)
    entry.rules = []
    _ = try await bench.memory.open(.default).append([entry.encoded()])
    return bench
  }

  private func limit(of swarm: Swarm) async throws -> Int { try await swarm.settings().settings.limits.valueBytes }

  @Test("§2.1 a new swarm allows 8 MiB, also after new policies and a checkpoint")
  func newSwarm() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open { $0.checkpointEntries = 1 }
    try await swarm.join(as: "ann").state.set("large", to: Self.large)
    try await swarm.close()
    let reopened = try await bench.open()
    #expect(try await limit(of: reopened) == 8 << 20)
    try await reopened.replaceSettings(SwarmSettings(policies: [KeyPolicy(pattern: GlobPattern("a*"))]))
    #expect(try await limit(of: reopened) == 8 << 20)
    try await reopened.replaceSettings(SwarmSettings(limits: SwarmLimits(valueBytes: 512 << 10)))
    #expect(try await limit(of: reopened) == 512 << 10)
    try await reopened.replaceSettings(SwarmSettings())
    #expect(try await limit(of: reopened) == 512 << 10)
    #expect(SwarmLimits().valueBytes == 8 << 20)
  }

  @Test("§2.1 an existing swarm keeps its limit until it opts in")
  func existingSwarm() async throws {
    let bench = try await smallSwarm()
    try await bench.open { $0.checkpointEntries = 1 }.close()
    let swarm = try await bench.open()
    let ann = try await swarm.join(as: "ann").state
    try await swarm.replaceSettings(SwarmSettings())
    #expect(await swarmError { try await ann.merge("large", Self.large, base: nil) } != nil)
    try await swarm.replaceSettings(SwarmSettings(limits: SwarmLimits(valueBytes: 8 << 20)))
    try await ann.merge("large", Self.large, base: nil)
  }

  @Test("§2.1 a limit that release 0.5.0 refused stays refused in a replay")
  func refusedLimit() async throws {
    let settings = SwarmSettings(limits: SwarmLimits(valueBytes: 1 << 20))
    let bench = try await smallSwarm(first: .settings(.replace(settings)))
    #expect(try await limit(of: bench.open()) == 512 << 10)
  }

  @Test("§4.15 the base of a large document holds after edits and a restart")
  func bases() async throws {
    let items: [StateValue] = (0..<300).map {
      ["id": StateValue($0), "text": StateValue(String(repeating: "y", count: 2_000))]
    }
    var doc = try await DocumentBench(["plan": ["items": .array(items)]])
    let result = try await doc.ann.edit("doc", [.set("/plan/items/id=7/text", to: "ann")], base: doc.first)
    try await doc.restart()
    try await doc.ben.edit("doc", [.set("/plan/items/id=8/text", to: "ben")], base: doc.first)
    try await doc.ann.edit("doc", [.set("/plan/items/id=7/text", to: "again")], base: result.document?.base)
    let stored = try #require(try await doc.value)
    #expect(stored["plan"]?["items"]?.arrayValue?[7...8].map { $0["text"] } == ["again", "ben"])
    #expect(stored.encodedSize == JSONWriter.bytes(stored).count)
  }

  @Test("§4.19 skipping the parts that a valid value shares never changes a verdict", arguments: sample(0..<40))
  func incrementalValidation(seed: Int) throws {
    var random = SplitMix64(seed: UInt64(seed))
    let schema = try KeySchema([
      "properties": [
        "a": ["anyOf": [["type": "array", "items": ["$ref": "#"], "maxItems": 3], ["type": "null"]]],
        "b": ["prefixItems": [["type": "integer"]], "items": ["type": ["object", "null"]], "uniqueItems": true],
        "c": ["oneOf": [["required": ["a"]], ["required": ["b"]], ["type": "integer"]]],
      ]
    ])
    func change(_ value: StateValue?, depth: Int) -> StateValue {
      let leaves: [StateValue] = [1, .null, [], [:]]
      guard depth < 4, random.below(6) > 0 else { return leaves[random.below(4)] }
      if var items = value?.arrayValue {
        let index = random.below(items.count + 1)
        let count = min(random.below(2), items.count - index)
        items.replaceSubrange(
          index..<index + count,
          with: random.below(4) == 0 ? [] : [change(count == 1 ? items[index] : .none, depth: depth + 1)])
        return .array(items)
      }
      guard var object = value, object.objectValue != nil else { return leaves[random.below(4)] }
      let name = ["a", "b", "c"][random.below(3)]
      object[name] = change(object[name], depth: depth + 1)
      return object
    }
    var valid: StateValue = ["a": [[:], ["b": [1, [:]]]], "b": [1, .null]]
    for _ in 0..<60 {
      let next = change(valid, depth: 0)
      let violations = schema.violations(of: next)
      #expect(schema.violations(of: next, besideValid: valid) == violations, "\(next) after \(valid)")
      if violations.isEmpty, next.objectValue?.isEmpty == false { valid = next }
    }
  }
}
