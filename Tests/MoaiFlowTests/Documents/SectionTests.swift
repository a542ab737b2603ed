import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

@Suite(.patience) struct SectionTests {
  static let guide = "# G\n\n## A\n\none\n\n### Notes\n\n- x\n\n## B\n\n```sh\n# no heading\n```\n\n### Notes\n\ntwo\n"

  private func edited(_ text: String, _ name: String, _ edit: SectionEdit) throws -> String? {
    try DocumentWrite(.edits([.section(name, edit)])).preview(on: StateValue(text), seeing: StateValue(text))?
      .stringValue
  }

  @Test(
    "§4.16 an edit of a section keeps the text's spacing and line ends",
    arguments: [
      ("# A\n\na\n\n# B\n", "A", SectionEdit.append("b"), "# A\n\na\n\nb\n\n# B\n"),
      ("# A\n- a\n  more\n# B\n", "a", .append("- b\n"), "# A\n- a\n  more\n- b\n# B\n"),
      ("# A\r\n\r\na", "A", .append("b\nc"), "# A\r\n\r\na\r\n\r\nb\r\nc"),
      ("# A\n\na\n\n## S\n\ns\n", "A", .append("b"), "# A\n\na\n\nb\n\n## S\n\ns\n"),
      ("# A\n\n## S\n\ns\n", "A", .append("## T"), "# A\n\n## S\n\ns\n\n## T\n"),
      ("A\n===\n\na\n\n# B\n", "# A", .set("b"), "A\n===\n\nb\n\n# B\n"),
      ("## A ##\n\na\n\n## B\n", "A", .set("## C\n\nc\n\n"), "## C\n\nc\n\n## B\n"),
      ("# A\n\na\n\n# B\n\nb\n", "B", .remove(), "# A\n\na\n"),
      ("# A\n\nx\n\n# B\n\nx\n", "B", .replaceText("x", with: "y"), "# A\n\nx\n\n# B\n\ny\n"),
      ("# A\n\na\n\n# B\n\nb", "B", .moveBefore("A"), "# B\n\nb\n\n# A\n\na"),
      ("# A\n\na\n\n# B\n\n## S\n\n# C\n", "A", .moveAfter("B"), "# B\n\n## S\n\n# A\n\na\n\n# C\n"),
      ("# A\n\n# B\n", "B", .moveAfter("A"), "# A\n\n# B\n"),
    ])
  func edits(text: String, name: String, edit: SectionEdit, expected: String) throws {
    #expect(try edited(text, name, edit).map { Array($0.utf8) } == Array(expected.utf8))
    let whole = DocumentEdit.section(name, edit, in: "/t")
    #expect(try DocumentEdit(json: whole.json, at: .root) == whole)
  }

  @Test("§4.16 a wrong heading is refused with the names that would work")
  func mistakes() async throws {
    let doc = try await DocumentBench(StateValue(Self.guide))
    func problem(_ name: String, _ edit: SectionEdit) async throws -> String {
      try await refusedMerge { try await doc.ann.edit("doc", [.section(name, edit)]) }.summary
    }
    #expect(try await problem("Notes", .append("x")).contains(#"["G > A > Notes","G > B > Notes"]"#))
    #expect(try await problem("no heading", .append("x")).contains(###"["# G","## A","###))
    #expect(try await problem("A", .moveBefore("B > Notes")).contains("cannot move"))
    #expect(try await problem("G", .moveAfter("A")).contains("cannot move"))
    #expect(try await problem("A", .append("<!--")).contains("would change other sections"))
    #expect(try await problem("A", .remove()).contains("no base or old value"))
    #expect(try await doc.value == StateValue(Self.guide))
    #expect(try await doc.ann.read("doc", section: "C") == nil)
  }

  @Test("§4.15 the base of a section covers it and its subsections, and keeps what others added")
  func scope() async throws {
    let doc = try await DocumentBench(StateValue(Self.guide))
    let part = try #require(try await doc.ann.read("doc", section: "## A"))
    #expect(part.value == "## A\n\none\n\n### Notes\n\n- x\n")
    try await doc.ben.edit("doc", [.section("A > Notes", .append("- y"))])
    try await doc.ann.edit("doc", [.section("A", .set("ONE\n\n### Notes\n\n- x"))], base: part.base)
    #expect(try await doc.ann.read("doc", section: "A")?.value == "## A\n\nONE\n\n### Notes\n\n- x\n- y\n")
    for edit in [DocumentEdit.section("B", .set("new")), .section("G", .remove()), .set("", to: "")] {
      let refused = try await refusedMerge { try await doc.ann.edit("doc", [edit], base: part.base) }
      #expect(refused.conflicts.map(\.reason) == [.unseen])
    }
    _ = try await refusedMerge { try await doc.ann.edit("doc", [.section("A", .remove())], base: part.base) }
    _ = try await refusedMerge { try await doc.ann.edit("doc", [.section("B > Notes", .set("x", old: "three"))]) }
    try await doc.ann.edit("doc", [.section("B > Notes", .set("x", old: "two"))])
  }

  @Test("§6.5 a moved section, item or field keeps its author")
  func movedParts() async throws {
    let doc = try await DocumentBench(["text": "# A\n\nfirst\n", "todo": ["a"], "done": ["b"]])
    try await doc.ben.edit(
      "doc", [.append("\n# B\n\nsecond\n", to: "/text"), .append("c", to: "/todo"), .set("/x", to: "y")])
    try await doc.cid.edit(
      "doc",
      [
        .section("B", .moveBefore("A"), in: "/text"), .move(from: "/todo/1", to: "/done/0"),
        .move(from: "/x", to: "/z"),
      ])
    let authors = try await doc.ann.authors(of: "doc")
    #expect(Set(authors.map(\.agent.description)) == ["setup", "ben"], "\(authors)")
    #expect(
      authors.filter { $0.agent.description == "ben" }.map(\.path.description).starts(with: ["/done/0", "/text"]))
  }

  @Test("§4.16 a conflict shows the text that its author read, without the write's earlier edits")
  func conflictBase() async throws {
    let filler = String(repeating: "Keep all these words. ", count: 20)
    let doc = try await DocumentBench(StateValue(filler + "The limit is ten per day.\n"))
    try await doc.ben.edit("doc", [.replaceText("ten", with: "twenty")])
    let edits: [DocumentEdit] = [
      .replaceText("limit is", with: "quota was"), .replaceText("was ten", with: "became five"),
    ]
    let refused = try await refusedMerge { try await doc.ann.edit("doc", edits, base: doc.first) }
    #expect(refused.conflicts.map(\.base) == ["limit is ten "])
    try await doc.ann.settle(try #require(refused.id), .prefer(.written))
    #expect(try await doc.value == StateValue(filler + "The quota became five per day.\n"))
  }

  @Test("§4.16 a missing text is shown as the closest phrase of a long paragraph")
  func closestPhrase() async throws {
    let filler = String(repeating: "Some other words here. ", count: 40)
    let doc = try await DocumentBench(StateValue(filler + "The limit is twenty per day. " + filler + "\n"))
    let refused = try await refusedMerge {
      try await doc.ann.edit("doc", [.replaceText("limit is ten per", with: "x")])
    }
    let shown = try #require(refused.conflicts.first?.stored?.stringValue)
    #expect(shown.contains("limit is twenty per") && shown.count < 100)
    let unrelated = try await refusedMerge {
      try await doc.ann.edit("doc", [.replaceText("Some quite different sentence", with: "x")])
    }
    #expect(unrelated.conflicts.map { $0.stored == nil && $0.agent == nil } == [true])
  }
}
