import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite(.patience) struct StoredDocumentTests {
  private struct Report: Codable, Equatable {
    struct Step: Codable, Equatable {
      var title: String
      var done = false
    }

    var steps: [Step] = []
    var tags: Set<String> = []
    var score = 0.0
    var at: Date?
  }

  @Test func anEditKeepsUnknownFieldsAndSpellings() async throws {
    let tags: [StateValue] = ["e", "d", "c", "b", "a"]
    let doc = try await DocumentBench([
      "steps": [["title": "a", "done": false, "owner": "ben"], ["title": "b", "done": false, "owner": "cid"]],
      "tags": .array(tags), "score": .double(2), "at": "2026-01-31T10:30:00.123456+01:00", "extra": ["x": 1],
    ])
    let report = try await doc.ann.shared("doc", initial: Report())
    let at = try #require(report.value.at)
    #expect(abs(at.timeIntervalSince1970 - 1_769_851_800.123) < 0.001)
    try report.edit { report in
      report.steps.reverse()
      report.steps[0].done = true
      report.steps.insert(.init(title: "new"), at: 0)
      report.tags.insert("f")
    }
    try await report.close()
    let steps: StateValue = [
      ["title": "new", "done": false], ["title": "b", "done": true, "owner": "cid"],
      ["title": "a", "done": false, "owner": "ben"],
    ]
    var value = try #require(try await doc.value)
    #expect(value["tags"]?.arrayValue?.sorted() == (tags + ["f"]).sorted())
    value["tags"] = .none
    #expect(
      value == ["steps": steps, "score": .double(2), "at": "2026-01-31T10:30:00.123456+01:00", "extra": ["x": 1]])
  }

  @Test func agentsThatOpenAnAbsentKeyTogetherLoseNothing() async throws {
    let doc = try await DocumentBench([:])
    async let first = doc.ann.shared("report", initial: Report())
    async let second = doc.ben.shared("report", initial: Report())
    let copies = try await [first, second]
    try copies[0].edit { $0.steps.append(.init(title: "a")) }
    try copies[1].edit { $0.at = Date(timeIntervalSince1970: 1.001) }
    for copy in copies { try await copy.close() }
    let steps: StateValue = [["title": "a", "done": false]]
    #expect(
      try await doc.swarm.value("report") == ["steps": steps, "tags": [], "score": 0, "at": "1970-01-01T00:00:01.001Z"])
  }

  @Test func aValueThatDoesNotFitNamesItsPathAndCanBeRepaired() async throws {
    let doc = try await DocumentBench(["steps": [["title": 1, "done": true]], "tags": [], "score": 0])
    #expect(await invalidField { _ = try await doc.ann.shared("doc", initial: Report()) } == "/steps/0/title")
    let untyped = try await doc.ann.copy(of: "doc")
    try await untyped.edit { $0["steps"] = [] }
    try await untyped.close()
    #expect(try await doc.ann.shared("doc", initial: Report()).value == Report())
  }
}
