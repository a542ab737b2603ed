import MoaiFlow
import Testing

// This code compiles with release 0.5.0, in which MoaiFlow declared these types. Do not import MoaiMerge here.

extension StateValue {
  fileprivate var fieldCount: Int { objectValue?.count ?? 0 }
}

@Suite struct ReleasedProgramTests {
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
