import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

@Suite struct EditCaseTests {
  @Test("§4.16 edits at paths")
  func edits() throws {
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Cases/edits.txt")
    let examples = MergeCase.all(in: try String(contentsOf: file, encoding: .utf8))
    #expect(!examples.isEmpty)
    for example in examples {
      let edits = try #require(try example.value("edits")?.arrayValue).map { try DocumentEdit(json: $0, at: .root) }
      let result = try DocumentWrite(.edits(edits), merge: example.merge).evaluate(
        on: try example.value("stored"), of: try StateKey("doc"),
        seeing: DocumentSight(value: try example.value("base")), rules: MergeRules(), choices: [:], field: "")
      let outcome = MergeOutcome(
        value: result.conflictCount == 0 ? result.value : nil, conflicts: result.conflicts.map(\.item),
        dropped: result.dropped.map(\.item), duplicates: result.duplicates.map(\.item))
      #expect(try example.differences(from: outcome, ignoring: "combined") == [], "\(example.description)")
    }
  }
}
