import Foundation
import MoaiCRDT
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

/// One case of a file in `Cases`. The header of `objects.txt` describes the format.
struct MergeCase: Sendable, CustomTestStringConvertible {
  let testDescription: String
  private var fields: [String: [String]] = [:]

  static func all(in name: String) -> [MergeCase] {
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Cases/\(name).txt")
    let text = (try? String(contentsOf: file, encoding: .utf8)) ?? "\n== \(name).txt cannot be read"
    return text.components(separatedBy: "\n== ").dropFirst().map(MergeCase.init)
  }

  private init(_ text: String) {
    let lines = text.split(separator: "\n")
    testDescription = String(lines[0])
    var name = ""
    for line in lines.dropFirst() {
      if line.hasPrefix("|") {
        let text = (try? JSONParser().parse(fields[name]?[0] ?? ""))?.stringValue ?? ""
        fields[name] = [JSONWriter.text(StateValue(text + line.dropFirst() + "\n"))]
      } else {
        name = String(line.prefix { $0 != ":" })
        fields[name, default: []].append(line.dropFirst(name.count + 1).trimmingCharacters(in: .whitespaces))
      }
    }
  }

  func value(_ name: String) throws -> StateValue? { try fields[name].map { try JSONParser().parse($0[0]) } }
  func lines(_ name: String) -> [String] { fields[name] ?? [] }

  var merge: DocumentMerge {
    DocumentMerge(
      prefer: lines("prefer").first.flatMap { .init(rawValue: $0) },
      sameChange: lines("same_change").first.flatMap { .init(rawValue: $0) } ?? .standard)
  }

  func expect(_ outcome: MergeOutcome) throws {
    func texts(_ conflicts: [MergeConflict]) -> [String] {
      conflicts.map { conflict in
        "\(conflict.path.place(index: conflict.index, line: conflict.line)) \(conflict.reason.rawValue)"
          .trimmingCharacters(in: .whitespaces)
      }
    }
    #expect(try outcome.value == value("merged"))
    #expect(texts(outcome.conflicts) == lines("conflict"))
    #expect(texts(outcome.dropped) == lines("dropped"))
  }

  func expectDuplicates(_ outcome: MergeOutcome) {
    #expect(outcome.duplicates.map { $0.path.place(index: $0.index, line: $0.line) } == lines("duplicate"))
  }

  func outcome() throws -> MergeOutcome {
    merge.merge(
      base: try value("base"), stored: try #require(try value("stored")), written: try #require(try value("written")),
      rules: try MergeRules(json: value("rules") ?? [:]),
      format: lines("format").first.flatMap { .init(rawValue: $0) } ?? .text)
  }
}

@Suite struct MergeCaseTests {
  @Test("§3.10 the merge of two versions", arguments: ["objects", "lists", "text"].flatMap(MergeCase.all))
  func merge(_ example: MergeCase) throws {
    try example.expect(example.outcome())
    example.expectDuplicates(try example.outcome())
  }

  @Test(
    "§3.12 the laws of the merge",
    arguments: ["whole", "place", "identity", "form", "guesses"].flatMap { MergeCase.all(in: "Laws/\($0)") })
  func laws(_ example: MergeCase) throws {
    let outcome = try example.outcome()
    try example.expect(outcome)
    let combined = outcome.combined.map { "\($0.path.place(index: $0.index, line: $0.line)) \($0.reason.rawValue)" }
    #expect(combined == example.lines("combined"))
  }

  @Test("§4.16 edits at paths", arguments: MergeCase.all(in: "edits"))
  func edits(_ example: MergeCase) throws {
    let edits = try #require(try example.value("edits")?.arrayValue).map { try DocumentEdit(json: $0, at: .root) }
    let result = try DocumentWrite(.edits(edits), merge: example.merge).evaluate(
      on: try example.value("stored"), of: try StateKey("doc"), seeing: DocumentSight(value: try example.value("base")),
      rules: MergeRules(), choices: [:],
      field: "")
    let outcome = MergeOutcome(
      value: result.conflictCount == 0 ? result.value : nil, conflicts: result.conflicts.map(\.item),
      dropped: result.dropped.map(\.item), duplicates: result.duplicates.map(\.item))
    try example.expect(outcome)
    example.expectDuplicates(outcome)
  }
}
