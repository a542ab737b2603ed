import MoaiCRDT
import MoaiFlow
import Testing

@testable import MoaiFlowWorkspace

@Suite struct PlanDialectTests {
  /// Each open task as `title` or `title<dependencies`.
  private func outline(_ plan: PlanDocument) -> String {
    let needs = PlanDependencies(plan, states: plan.items.map { _ in nil }).needs
    return zip(plan.items, needs).filter(\.0.isOpen).map { item, needs in
      item.title + (needs.isEmpty ? "" : "<" + needs.map { plan.items[$0].title }.joined(separator: ","))
    }.joined(separator: " ")
  }

  @Test(arguments: ["- [ ] task1\n- [ ] task2", "- [ ] Fix #12\n- [ ] Fix #13: Crash\n- [ ] Fix 404 Page"])
  func numbersInTitlesDoNotOrderAChecklist(text: String) throws {
    #expect(try !outline(PlanDocument.parse(text)).contains("<"))
  }

  @Test func checkboxesThatDescribeABugAreRefused() throws {
    let text = "## Cart\n- [ ] **Actual:** 3\n- [ ] **Expected:** 4\n- [ ] Round up"
    #expect(throws: PlanError.self) { try PlanDocument.parse(text) }
    #expect(try PlanDocument.parse(text, structure: .checklist).items.count == 3)
  }

  static let plans: [(PlanDialect, String, String)] = [
    (
      .specKit,
      "## Phase 1\n- [ ] T001 A\n- [x] T002 X\n- [ ] T003 [P] B\n  - [ ] step\n- [ ] T004 [P] C\n## Phase 2\n- [ ] T005 [P] D\n## Review\n- [ ] ok",
      "A B<A C<A D<B,C"
    ),
    (
      .kiro, "- [ ] 1. Group\n- [-] 1.1 A\n- [ ]* 1.2 Optional\n- [ ] 2. Check\n- [ ] 3. Check", "A Check<A Check<Check"
    ),
    (
      .kiro,
      "- [ ] 1. A\n  - _Requirements: 1_\n- [ ] 2. B\n- [ ] 3. C\n# Order\n```\n{\"waves\": [{\"tasks\": [\"1\", \"2\"]}]}\n```",
      "A B C<A,B"
    ),
    (.openSpec, "## 1. Data\n- [ ] 1.1 A\n## 2. Page\n- [ ] 2.1 B\n- [ ] 2.2 C", "A B<A C<B"),
    (
      .superpowers,
      "> For agentic workers\n### Task 1: A\n```md\n```sh\nls\n```\n```\n- [ ] step\n### Task 2: B\n- [ ] step", "A B<A"
    ),
    (
      .ralphex,
      "## Validation Commands\n- make\n### Task 1: X\n- [x] a\n### Task 2a: A\n- [ ] a\n### Iteration 2.5: B\n- [ ] b",
      "A B<A"
    ),
    (
      .cursor,
      "---\ntodos:\n  - id: a\n    content: A: #1\n    status: pending\n  - id: b\n    content: B\n    status: in_progress\n---\n- text",
      "A: #1 B<A: #1"
    ),
    (.cursor, "# Plan\n## Step 1: X\n- text\n### To-dos\n- [ ] A\n- [ ] B", "A B<A"),
    (.backlog, "---\nid: task-1\ntitle: A\nstatus: To Do\nassignee: @ann\n---\n- [ ] criterion", "A"),
    (.ralph, "# Ralph Fix Plan\n## High Priority\n- [ ] A\n## Low Priority\n- [ ] B\n## Optional\n- [ ] X", "A B<A"),
    (
      .ralph,
      #"{"userStories": [{"title": "B", "priority": 10, "passes": false}, {"title": "A", "priority": 2, "passes": false}]}"#,
      "B<A A"
    ),
    (
      .taskMaster,
      #"{"tasks": [{"id": 1, "title": "A", "status": "pending"}, {"id": 2, "title": "B", "status": "pending", "dependencies": ["1.2"]}, {"id": 3, "title": "X", "status": "deferred"}, {"id": 4, "title": "Y", "dependencies": [3]}]}"#,
      "A B<A"
    ),
    (.checklist, "## Phase 1\n- [ ] A\n- [ ] B\n## Phase 2\n- [ ] C\n## Hors périmètre\n- [ ] X", "A B C<A,B"),
    (.checklist, "**Phase 1**\n- [ ] A\n\n**Phase 2**\n- [ ] B", "A B<A"),
    (.checklist, "## Cart\n- [ ] A\n## Login\n- [ ] B\n## Step 1 of the rollout\ntext", "A B"),
    (.checklist, "1. [ ] A\n2. [ ] B\n3. [ ] C (after: 1)", "A B C<A"),
    (.checklist, "1. [ ] A\n   Dependencies: react, zod\n2. [ ] B", "A B<A"),
    (.checklist, "[ ] A\n[] B", "A B"),
    (.headings, "## Step 1: A\n**Depends on:** none\n- [ ] a\n## Step 2: B\n- [ ] b", "A B<A"),
    (.checklist, "These steps can be done in any order.\n\n1. [ ] A\n2. [ ] B", "A B"),
  ]

  @Test("each dialect keeps its rules for tasks and their order", arguments: plans)
  func reading(dialect: PlanDialect, text: String, expected: String) throws {
    let plan = try PlanDocument.parse(text)
    #expect(plan.dialect == dialect)
    #expect(outline(plan) == expected)
  }

  @Test("a plan has no open task after its items were checked off", arguments: plans.map(\.1))
  func ticking(text: String) throws {
    let edits = try PlanDocument.parse(text).items.filter { $0.isOpen || $0.state == .group }.flatMap(\.ticks)
    #expect(outline(try PlanDocument.parse(TextEdit.applying(edits, to: text))) == "")
  }

  @Test("numbered headings are steps, and their bullets are descriptions")
  func freeForm() throws {
    let text = "## Design\n- x\n## Steps\n### 1. A\n- y\n### 2. X ✅\n### 3. B\n## Verification\n- [ ] z"
    #expect(outline(try PlanDocument.parse(text)) == "A B<A")
    #expect(outline(try PlanDocument.parse(text, order: .parallel)) == "A B")
    #expect(outline(try PlanDocument.parse("- A (after: B)\n- B\n- C", order: .sequential)) == "A<B B C<A")
  }

  @Test("the children of a blocked Beads epic wait, and a deferred issue is not open")
  func beads() throws {
    let text = """
      {"id": "a", "title": "A"}
      {"id": "e", "title": "E", "dependencies": [{"depends_on_id": "a", "type": "blocks"}]}
      {"id": "b", "title": "B", "dependencies": [{"depends_on_id": "e", "type": "parent-child"}]}
      {"id": "x", "title": "X", "status": "deferred"}
      """
    #expect(outline(try PlanDocument.parse(text)) == "A E<A,B B<A")
  }

  @Test(
    "titles keep their text",
    arguments: [
      "Lint src/**/*.py and lib/**/*.c", "Skip `**a**`", "2.5 GB uploads", "Pass **kw and **rest", "2**8 or 3**2",
      "10:30 alarm", "T5 support",
    ])
  func titles(title: String) throws {
    #expect(try PlanDocument.parse("- [ ] \(title)\n- [ ] **Bold** word").items.map(\.title) == [title, "Bold word"])
  }

  @Test(
    "a doubtful file is refused with the cause",
    arguments: [
      ("## Current state\n- slow\n## Ideas\n- cache\n- fewer calls", "--structure"),
      ("## Phase 1\n- [ ] A\n## Phase 2\n- B\n## Phase 3\n- [ ] C", "line 4: this phase has no checkboxes"),
      ("- [ ] A\n## Step 1: B\n## Step 2: C", "--goal"),
      ("### Task 1: A\n```\n### Task 2: B\n```", "line 3: this task is inside a code block"),
      ("- [ ] A\n\u{1B}[1m- [ ] B", "color code"),
      ("```json\n[{\"title\": \"A\"}]\n```", "Markdown fence"),
      ("// tasks\n[{\"title\": \"A\"}]", "comment"),
      (#"[{"Title": "A"}]"#, "lower case"),
      ("---\ntodos: &a [*a]\n---", "aliases"),
      ("---\ntodos: \(String(repeating: "[", count: 100))\n---", "16 levels"),
    ])
  func refusals(text: String, cause: String) {
    let error = #expect(throws: PlanError.self) { try PlanDocument.parse(text) }
    #expect(error?.description.contains(cause) == true, "\(error?.description ?? "")")
  }

  @Test("every task waits for the whole phase before it, with at most 64 dependencies", arguments: [65, 200, 333])
  func widePhases(width: Int) throws {
    let plan = try PlanDocument.parse(
      (0..<3).map { phase in "## Phase \(phase)\n" + (0..<width).map { "- [ ] Job \(phase)x\($0)\n" }.joined() }
        .joined())
    let needs = PlanDependencies(plan, states: plan.items.map { _ in nil }).needs
    #expect(
      needs.enumerated().allSatisfy { position, needs in needs.count <= 64 && needs.allSatisfy { $0 < position } })
    #expect(needs.count(where: \.isEmpty) >= width - 7)
    for start in [width, width + 47, 2 * width - 1, 3 * width - 1] {
      var reached: Set<Int> = []
      var pending = needs[start]
      while let next = pending.popLast() { if reached.insert(next).inserted { pending += needs[next] } }
      #expect(reached.isSuperset(of: 0..<start / width * width))
    }
  }

  @Test("a bounded excerpt keeps the constraints, the section and the parent")
  func excerpt() throws {
    let text =
      "# Shop\nGoal.\n## Design\n\(String(repeating: "\u{1}é", count: 100_000))\n## Cart\n- [ ] P\n  Cents.\n  - [ ] A\n## Constraints\n- No SQL"
    let context = try PlanDocument.parse(text).context(from: .selection, names: ["p", "a"])
    let excerpt = try #require(context.excerpt(for: "a", bytes: 1_000))
    #expect(excerpt.utf8.count < 1_020 && PlanContext.form.json(of: context).encodedSize < 512 << 10)
    for part in ["Section: Shop > Cart", "Goal.", "No SQL", "Parent task: P\nCents.", "[…]"] {
      #expect(excerpt.contains(part))
    }
  }
}
