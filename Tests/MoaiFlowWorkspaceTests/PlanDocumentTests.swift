import MoaiCRDT
import MoaiFlow
import Testing

@testable import MoaiFlowWorkspace

@Suite struct PlanDocumentTests {
  /// Each task as `name`, `name<dependencies` or `name!` if it is done.
  private func outline(_ text: String, structure: MarkdownStructure? = nil) throws -> String {
    let items = try PlanDocument.parse(text, structure: structure).items
    return items.map { item in
      let needs = Set(item.needs).sorted().map { items[$0].name } + item.references.map(\.text)
      return item.name + (item.state == .done ? "!" : "") + (needs.isEmpty ? "" : "<" + needs.joined(separator: ","))
    }.joined(separator: " ")
  }

  @Test(
    "tasks are found in the structures that people and models write",
    arguments: [
      ("- [ ] One\n* [x] Two\n+ [X] Three\n4. [ ] Four", "one two! three! four"),
      ("\u{FEFF}# Plan\r\n\r\n- [ ] One\r\n- [ ] Two (after: one)\r\n", "one two<one"),
      ("- [ ] One\r- [ ] Two", "one two"),
      ("1. One\n   - detail\n2) Two (after 1)\n3. Three (depends on 1 and 2)", "one two<one three<one,two"),
      ("# Plan\n## One\ntext\n## Two\nAfter: one\n## Notes\nprose", "one two<one"),
      ("Plan\n====\n\nOne\n---\n\nTwo\n---\n", "one two"),
      (
        "## Phase 1\n### Task 1: A\n- [ ] step\n### Task 2: B\n### Task 3: C\ntext\n**Depends on:** Tasks 1-2",
        "a b c<a,b"
      ),
      ("## [x] One\n## [ ] Two\n", "one! two"),
      ("- [ ] P (after: z)\n  - [ ] A\n\t- [ ] B\n- [ ] Z", "p<a,z a<b,z b<z z"),
      ("- Backend\n  - [ ] A\n- Frontend\n  - [ ] B", "a b"),
      ("- [ ] A\n```\n- [ ] code\n# heading\n```\n<!--\n- [ ] hidden\n-->\n> - [ ] quoted", "a"),
      ("---\ntitle: x\ntags:\n- one\n---\n- A", "a"),
      ("## Goals\n- speed\n## Tasks\n- A\n## Out of scope\n### Later\n- B", "a"),
      ("## API\n- [ ] Write tests\n## UI\n- [ ] Write tests", "write-tests ui-write-tests"),
      ("## A\n1. One\n2. Two (after 1)\n## B\n1. Three\n2. Four (after 1)", "one two<one three four<three"),
      ("- [ ] T001 [P] Parse\n- [ ] T002 Test (depends on T001)", "p-parse test<p-parse"),
      (
        "- [ ] Read, write\n- [ ] B (after: Read, write)\n- [ ] C (after: #7, old-task)",
        "read-write b<read-write c<#7,old-task"
      ),
      (
        "- [ ] Eat (after lunch)\n- [ ] Call f(x)\n- [ ] 404 page\n- [ ] Größe ändern",
        "eat-after-lunch call-f-x 404-page größe-ändern"
      ),
      ("- [x](https://example.com) is a link\n- [api] paging", "x-https-example-com-is-a-link api-paging"),
    ])
  func structures(text: String, expected: String) throws { #expect(try outline(text) == expected) }

  @Test("the structure can be chosen")
  func chosenStructure() throws {
    let text = "## Task 1: A\n- [ ] Step\n## Task 2: B\n- [ ] Other"
    #expect(try outline(text) == "a b")
    #expect(try outline(text, structure: .checklist) == "step other")
  }

  @Test("attributes become fields, and the description keeps its text")
  func fields() throws {
    let text = """
      - [ ] **Parser** (name: p, files: src/{a,b}.py, **/*.c; priority: P1)
        - **Assignee:** @ann
        Capabilities: `swift`, `c`

        Read the input.
        - name: a field of the form

        ```sh
          after: this is code
        ```
      """
    let item = try PlanDocument.parse(text).items[0]
    let description = "Read the input.\n- name: a field of the form\n\n```sh\n  after: this is code\n```"
    let expected: StateValue = [
      "title": "Parser", "payload": StateValue(description), "priority": "high", "files": ["src/{a,b}.py", "**/*.c"],
      "assigned_to": "ann", "required_capabilities": ["swift", "c"],
    ]
    #expect(item.name == "p" && .object(item.fields) == expected)
  }

  @Test("a long title is shortened, and the payload has all of it")
  func longTitle() throws {
    let title = String(repeating: "ä", count: 300)
    let items = try PlanDocument.parse("- \(title)1\n- \(title)2").items
    #expect(items[0].title.utf8.count <= 200 && items[0].name != items[1].name)
    #expect(items[0].fields["payload"] == StateValue(title + "1"))
  }

  @Test(
    "an ambiguous line is an error with its number",
    arguments: [
      ("- [ ] A\n- [~] B", "line 2: \"[~]\" is ambiguous"),
      ("- [ ] A\n- B\n- [ ] C", "line 2: this item has no checkbox"),
      ("- [ ] A\n- [ ]", "line 2: this task has no title"),
      ("- [ ] A\n- [ ] A", "line 2: this task has the same title"),
      ("- [ ] A (name: x)\n\n- [ ] B (name: x)", "line 3: this task has the same title or name"),
      ("- [ ] A (name: 12)", "line 1: \"12\" cannot be the name"),
      ("- [ ] A\n  priority: soon", "line 2: \"soon\" is not a priority"),
      ("- [ ] A (files: a; afer: b)", "line 1: \"afer: b\" is not an attribute"),
      ("- [ ] Z (after: a)\n- [ ] A (after: b)\n- [ ] B (after: a)", "line 2: \"A\" depends on itself"),
      ("- [ ] A\n- [ ] B (after: A) (see docs)", "line 2: attributes in parentheses must be at the end"),
      ("- [ ] A (after: 3)", "line 1: no task in this file has the number 3"),
      (
        "## A\n1. X\n## B\n1. Y\n## C\n- Z (after 1)",
        "line 6: the dependency \"1\" is ambiguous: it matches line 2 or 4"
      ),
      ("- [ ] A\n```\n- [ ] B", "line 2: this code block is not closed"),
      ("1. A (after: 1-99999999999)", "line 1: no task in this file has the number 2"),
      ("Only prose.", "no tasks were found"),
      (#"{"id": "a", "title": "A"}"# + "\n{", "line 2: a Beads export must have"),
      (#"[{"body": "b", "title": "A"}]"#, "element 1: an issue needs a number"),
    ])
  func errors(text: String, expected: String) {
    let error = #expect(throws: PlanError.self) { try PlanDocument.parse(text) }
    #expect(error?.description.hasPrefix(expected) == true, "\(error?.description ?? "")")
  }

  @Test("GitHub issues keep their numbers, priorities and dependencies")
  func gitHub() throws {
    let text = """
      [{"number": 7, "title": "B", "body": "Text\\r\\nDepends on #3, #4 and other/repo#5", "labels": [{"name": "priority: high"}]},
       {"number": 3, "title": "A", "state": "OPEN"}, {"number": 5, "title": "C", "state": "CLOSED"}]
      """
    #expect(try outline(text) == "gh-7<gh-3 gh-3 gh-5!")
    #expect(try PlanDocument.parse(text).items[0].fields["priority"] == "high")
  }

  @Test("a Beads epic waits for its children, and related issues do not wait")
  func beads() throws {
    let text = """
      {"id": "bd-1", "title": "Epic", "priority": 0}
      {"id": "bd-2", "title": "A", "dependencies": [{"depends_on_id": "bd-1", "type": "parent-child"}, {"depends_on_id": "bd-3", "type": "blocks"}]}

      {"id": "bd-3", "title": "B", "status": "closed", "dependencies": [{"depends_on_id": "bd-2", "type": "related"}]}
      """
    #expect(try outline(text) == "bd-1<bd-2 bd-2<bd-3 bd-3!")
    #expect(try PlanDocument.parse(text).items[0].fields["priority"] == "critical")
  }
}
