import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite(.patience) struct HeldValueTests {
  private let swarm: Swarm
  private let coordinator = SwarmCoordinator()
  private let state: StateSynchronizer

  init() async throws {
    swarm = try await SwarmBench().open()
    state = StateSynchronizer(
      coordinator: coordinator, memory: try await swarm.join(as: "main").memory,
      resolver: ConflictResolver(strategy: .crdt))
  }

  /// Registers the agents in order, and runs a full sync.
  @discardableResult
  private func sync(_ held: KeyValuePairs<String, StateValue> = [:]) async throws -> SyncReport {
    for (agent, value) in held { try await coordinator.register(agent, holding: ["k": value]) }
    return try await state.synchronize("k", timeout: .seconds(600))
  }

  private func unmerged(_ report: SyncReport) -> [String] {
    report.contributions.filter { $0.fate == .withoutBase }.map(\.agent.description).sorted()
  }

  @Test("§5.11 a later sync merges added elements once")
  func additions() async throws {
    try await sync(["ann": ["a"], "ben": []])
    let second = try await sync(["ann": ["a", "c"], "ben": ["b"]])
    #expect(second.result?.value == ["a", "b", "c"] && unmerged(second).isEmpty)
    let third = try await sync()
    #expect(third.revision == second.revision)
    #expect(third.contributions.allSatisfy { $0.fate == .alreadyThere })
  }

  @Test("§5.11 of two changes of a field, the later registration wins, and the other is reported")
  func concurrentFields() async throws {
    try await sync(["ann": ["t": 1], "ben": ["t": 1]])
    let report = try await sync(["ben": ["t": 2, "b": true], "ann": ["t": 3]])
    #expect(report.result?.value == ["b": true, "t": 3])
    #expect(report.discarded.map(\.agent.description) == ["ben"])
    #expect(try await sync().result?.value == ["b": true, "t": 3])
  }

  @Test("§5.11 an unchanged field does not undo another agent's change")
  func staleField() async throws {
    try await sync(["ann": ["t": 1], "ben": ["t": 1]])
    try await sync(["ben": ["t": 2]])
    let report = try await sync(["ann": ["t": 1, "new": 1]])
    #expect(report.result?.value == ["new": 1, "t": 2] && unmerged(report).isEmpty)
  }

  @Test("§5.11 an adopted result restores nothing that was removed since")
  func adoptedResult() async throws {
    try await sync(["ann": ["a"], "ben": ["b"]])
    try await state.remove("b", from: "k")
    try await sync()
    let report = try await sync(["ann": ["a", "b", "c"]])
    #expect(report.result?.value == ["a", "c"] && unmerged(report) == ["ann"])
    #expect(unmerged(try await sync()) == ["ann"])
  }

  @Test("§5.11 a part that was read between two syncs is not restored either")
  func readBetweenSyncs() async throws {
    try await sync(["ann": ["t": 1, "gone": 1]])
    try await state.put(2, field: "t", in: "k")
    try await state.put(3, field: "t", in: "k")
    try await state.removeField("gone", from: "k")
    try await sync()
    let report = try await sync(["ann": ["t": 2, "gone": 2, "new": 1]])
    #expect(report.result?.value == ["new": 1, "t": 3] && unmerged(report) == ["ann"])
  }

  @Test("§5.11 an agent can change its own field back")
  func ownField() async throws {
    for status: StateValue in ["idle", "busy", "idle", "busy"] {
      let report = try await sync(["ann": ["status": status]])
      #expect(report.result?.value == ["status": status] && unmerged(report).isEmpty)
    }
  }

  @Test("§5.11 a removal, a new count and a newcomer's value are reported")
  func uncertainAnswers() async throws {
    try await sync(["ann": ["a", "b"]])
    let report = try await sync(["ann": ["a"], "cid": ["x"]])
    #expect(report.result?.value == ["a", "b"] && unmerged(report) == ["ann", "cid"])
    let later = try await sync(["cid": ["x", "y"]])
    #expect(later.result?.value == ["a", "b", "y"] && unmerged(later) == ["cid"])
    for count: StateValue in [1, 5] {
      try await coordinator.register("ann", holding: ["n": count])
      let counted = try await state.synchronize("n", timeout: .seconds(600))
      #expect(counted.result?.value == 1 && unmerged(counted) == (count == 1 ? [] : ["ann"]))
    }
  }

  @Test("§5.11 an agent that held nothing can add to the key")
  func heldNothing() async throws {
    try await coordinator.register("ben", holding: [:])
    try await sync(["ann": ["a"]])
    #expect(try await sync(["ben": ["b"]]).result?.value == ["a", "b"])
  }

  @Test("§5.11 a trim stops no change, unless it hides what others have written since the last result")
  func trimmedHistory() async throws {
    try await sync(["ann": ["a"]])
    try await state.increment("other")
    _ = try await swarm.trim()
    #expect(try await sync(["ann": ["a", "b"]]).result?.value == ["a", "b"])
    try await state.add("x", to: "k")
    try await state.remove("x", from: "k")
    _ = try await swarm.trim()
    let report = try await sync(["ann": ["a", "b", "x"]])
    #expect(report.result?.value == ["a", "b"] && unmerged(report) == ["ann"])
  }

  @Test("§5.11 a set ends with exactly the elements that were added and not removed", arguments: sample(UInt64(1)...20))
  func randomSessions(seed: UInt64) async throws {
    var random = SplitMix64(seed: seed)
    var held: [String: Set<StateValue>] = ["ann": [], "ben": [], "cid": []]
    var expected: Set<StateValue> = []
    for agent in held.keys { try await coordinator.register(agent, holding: ["k": ["start"]]) }
    var reads: [[StateValue]] = [try await sync().result?.value.arrayValue ?? []]
    expected.insert("start")
    for step in 0..<40 {
      let agent = try #require(held.keys.sorted().randomElement(using: &random))
      switch Int.random(in: 0..<5, using: &random) {
      case 0:
        held[agent]?.insert(StateValue(step))
        expected.insert(StateValue(step))
      case 1: held[agent]?.formUnion(reads.randomElement(using: &random) ?? [])
      case 2:
        try await state.add(StateValue(step), to: "k")
        expected.insert(StateValue(step))
      case 3:
        guard let element = reads.last?.randomElement(using: &random) else { continue }
        try await state.remove(element, from: "k")
        expected.remove(element)
      default: try await sync()
      }
      reads.append(try await state.read("k")?.value.arrayValue ?? [])
      try await coordinator.register(agent, holding: ["k": .array(held[agent, default: []].sorted())])
    }
    #expect(Set(try await sync().result?.value.arrayValue ?? []) == expected)
  }
}
