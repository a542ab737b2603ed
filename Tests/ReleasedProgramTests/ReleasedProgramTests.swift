import Foundation
import MoaiFlow
import Testing

// This code compiles with release 0.5.0, in which MoaiFlow declared these types. Do not import MoaiMerge here.

extension StateValue {
  fileprivate var fieldCount: Int { objectValue?.count ?? 0 }
}

/// A program's own `Logger` does not clash with that of swift-log.
private struct Logger {}

extension StateSynchronizer {
  /// A program's own overload takes precedence over the library's.
  fileprivate func set(_ key: String, to value: some Encodable & Sendable) async throws -> String { key }
}

@Suite struct ReleasedProgramTests {
  @Test("§10.1 literals and `.now` select the calls of 0.7.0")
  func releasedOverloads() async throws {
    _ = Logger()
    let swarm = try await Swarm.open(in: InMemoryStore())
    let ann = try await swarm.join(as: "ann")
    // As Swift's own types, these literals would be stored as [1.0, 2.5] and with one field.
    try await ann.state.add([1, 2.5], to: "set")
    try await ann.state.put(["é": 1, "e\u{301}": 2], field: "f", in: "map")
    #expect(try await swarm.state.read("set")?.value == .array([.array([.int(1), .double(2.5)])]))
    #expect(try await swarm.state.read("map")?.value["f"]?.fieldCount == 2)
    #expect(try await ann.state.set("own", to: Date()) == "own")
    try await ann.presence.register(id: nil)
    let version = try StateVersion(key: "k", value: 1, version: 1, timestamp: .now, agent: "ann")
    #expect(SyncResponse.value(1, at: .now).timestamp ?? version.timestamp >= version.timestamp)
    let make: (ResolutionStrategy, Int64, ValueLimits) -> ConflictResolver = ConflictResolver.init
    #expect(make(.lww, 5, .default).driftBound == 5)
  }

  @Test("§10.1 a program that imports only MoaiFlow can use values, paths and the merge")
  func valuesAndMerge() throws {
    let base: MoaiFlow.StateValue = try JSONParser().parse(#"{"steps": ["a"], "calls": 1}"#)
    let rules = try MergeRules(["/calls": .sum])
    let merge: (StateValue?, StateValue, StateValue, MergeRules) -> MergeOutcome =
      DocumentMerge(prefer: MergeConflict.Side.stored).merge(base:stored:written:rules:)
    let outcome = merge(base, ["steps": ["a", "b"], "calls": 2], ["steps": ["a", "c"], "calls": 2], rules)
    let value = try #require(outcome.value)
    #expect(JSONWriter.text(value) == #"{"calls":3,"steps":["a","b","c"]}"#)
    #expect(value[path: try #require(DocumentPath("/steps/1"))] == "b" && value.fieldCount == 2)
    #expect(throws: WireError.self) { try MergeRules(json: 1) }
    #expect(throws: NameError.self) { try StateKey("") }
  }
}
