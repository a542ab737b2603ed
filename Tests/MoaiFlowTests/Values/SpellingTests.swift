import Foundation
import MoaiFlow
import Testing

// Do not import MoaiCRDT or MoaiMerge here. These tests also check that one import is enough.
@Suite struct SpellingTests {
  @Test func aVersionTakesStringsAndTheCurrentTime() throws {
    let version = try StateVersion(key: "counter", value: 1, version: 1, timestamp: Timestamp.now, agent: "ann")
    #expect(version.key.name.string == "counter")
    #expect(abs(Double(version.timestamp.milliseconds) / 1_000 - Date.now.timeIntervalSince1970) < 600)
  }

  @Test func stringsAndLiteralsEqualTheirTypedForms() throws {
    let key = try StateKey("a")
    let ann = try AgentID("ann")
    #expect(try WriteRequest("a", .value(1), base: 3) == WriteRequest(key, .value(1), base: .revision(3)))
    #expect(try WriteRequest("a", document: DocumentWrite(.value(1), base: 3)).key == key)
    #expect(try ProposalSpecification(1, electorate: ["ann"], about: .init("a", at: 0)).electorate == [ann])
    #expect(try Question("Why?", person: "ann").person == ann)
    #expect(try TopologyPlan(.star, center: "ann").center == ann)
    #expect(try RewindRequest(.agent("ann", since: 0)) == RewindRequest(.agent(ann, since: .revision(0))))
    #expect(KeyPolicy(pattern: "\(key)/*", writers: ["ann"]).pattern.matches("a/b"))
  }

  @Test func invalidNamesThrow() {
    #expect(throws: NameError.self) { try AgentID("a b") }
    #expect(throws: NameError.self) { try WriteRequest("", .value(1)) }
    #expect(throws: NameError.self) { try ProposalSpecification(1, electorate: ["journal"]) }
    #expect(throws: StateVersionError.self) {
      try StateVersion(key: "", value: 1, version: 1, timestamp: .now, agent: "ann")
    }
  }

  @Test func releasedSpellingsAreNotAmbiguous() throws {
    let patterns = ["a*"].map(GlobPattern.init)
    let write = WriteRequest(try .init("a"), .value(1))
    let proposal = ProposalSpecification(1, electorate: [])
    let question = Question("Why?", person: try .init("ann"))
    #expect(patterns[0].matches(write.key.name) && proposal.electorate == [] && question.person != nil)
  }

  @Test func aCoordinatorTakesNames() async throws {
    let coordinator = SwarmCoordinator()
    try await coordinator.register("ann") { _ in nil }
    #expect(await coordinator.agents().map(\.description) == ["ann"])
    await coordinator.unregister("ann")
    #expect(await coordinator.agents().isEmpty)
  }

  @Test func aSwarmClosesOnlyAStoreThatItOwns() async throws {
    let store = InMemoryStore()
    try await Swarm.open(in: store).close()
    let swarm = try await Swarm.open("default", options: SwarmOptions(), owning: { store })
    try await swarm.join(as: "ann").state.increment("count")
    try await swarm.close()
    try await swarm.close()
    await #expect(throws: JournalError.closed) { try await store.swarms() }
  }

  @Test func aLocalizedDescriptionIsTheMessage() {
    let errors: [any Error] = [SwarmError.closed, JournalError.full("disk"), NameError(kind: "key", problem: "empty")]
    for error in errors { #expect(error.localizedDescription == "\(error)") }
  }

  @Test func everyPublicErrorIsLocalized() throws {
    let sources = URL(filePath: #filePath).resolvingSymlinksInPath().appending(path: "../../../../Sources").standardized
    var errors: Set<Substring> = []
    var localized: Set<Substring> = []
    // MoaiFlowCluster is not a product.
    for path in try FileManager.default.subpathsOfDirectory(atPath: sources.path)
    where path.hasSuffix(".swift") && !path.hasPrefix("MoaiFlowCluster/") {
      let text = try String(contentsOf: sources.appending(path: path), encoding: .utf8)
      for line in text.components(separatedBy: "\n") where line.contains("Error") {
        if let match = line.firstMatch(of: /public (?:struct|enum) (\w+):.* Error\b/) { errors.insert(match.1) }
        if let match = line.prefixMatch(of: /extension (?:\w+\.)?(\w+): LocalizedError/) { localized.insert(match.1) }
      }
    }
    #expect(errors.contains("SwarmError"))
    #expect(errors.subtracting(localized).isEmpty, "Add these errors to LocalizedErrors.swift.")
  }
}
