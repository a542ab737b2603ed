import MoaiFlow
import MoaiFlowWorkspace

/// A plan file: any dialect, at each path that changes its detection.
package enum PlanTarget: FuzzTarget {
  package static let name = "plan"
  package static let words = [
    "- [ ] ", "- [x] ", "\n  ", "\n## ", "Task 1: ", "```", "(after: ", "; files: ", "**Depends on:** ", "(name: ",
    "<!--", "[P] ", "T001 ", "[ ]* ", "[-] ", "Phase 2: ", "2.1 ", "**", "✅", "status: ", "&a ", "*a", "\"passes\"",
    "\n---\n", "`[ ]` ", "<task>\n", "</task>\n", "01-02 ", "1-3", "\r\n", "\"depends_on\"", "\"parent-child\"",
  ]

  package static func seeds() -> [[UInt8]] {
    [
      "# Shop\n\n- [ ] Cart (name: cart; files: src/{a,b}.py)\n  Text\n  - [x] Model\n- [ ] Pay (after: cart, #3)\n",
      "---\na: b\n---\n### Task 1: A\n```\n- [ ] code\n```\n### Task 2: B\n**Depends on:** Task 1\n**Priority:** P1\n",
      "Plan\n====\n1. One\n   - more\n2) Two (after 1)\n## Notes\n* prose\n",
      "## Phase 1\n- [x] T001 A\n- [ ] T002 [P] B\n- [ ] T003 [P] C (depends on T001)\n## Notes\ntext\n",
      "- [ ] 1. A\n- [-] 1.1 B\n- [ ]* 1.2 C\n- [ ] 2. D\n## Order\n```json\n{\"waves\": [{\"tasks\": [\"1.1\", \"2\"]}]}\n```\n",
      "## Validation Commands\n- `make`\n### Task 1: A\n**Files:**\n- `a.py:3`\n- [x] a\n### Task 2a: B\n- [ ] b\n",
      "---\nname: N\ntodos:\n  - id: a\n    content: A: b\n    status: pending\n  - {id: b, content: B, dependencies: [a]}\n---\ntext",
      "---\nid: task-1\ntitle: >-\n  A\nstatus: To Do\nassignee: @ann\n---\n- [ ] works",
      "<task name=\"A\">\n- a\n</task>\n<task>\n<name>B</name>\n</task>\n<after>\n`[ ]` c\n`[ ]` d\n</after>\n",
      #"{"userStories": [{"id": "US-1", "title": "A", "priority": 2, "passes": false}, {"title": "B", "passes": true}]}"#,
      #"{"master": {"tasks": [{"id": 1, "title": "A", "status": "pending"}, {"id": 2, "title": "B", "dependencies": [1]}]}}"#,
      #"[{"name": "a", "title": "A"}, {"payload": {"b": 1}, "depends_on": ["a"]}]"#,
      #"[{"number": 1, "title": "A", "labels": [{"name": "P1"}]}, {"number": 2, "title": "B", "body": "Depends on #1"}]"#,
      #"{"id": "bd-1", "title": "A", "dependencies": [{"depends_on_id": "bd-2", "type": "blocks"}]}"# + "\n"
        + #"{"id": "bd-2", "title": "B", "status": "closed", "priority": 0}"#,
    ].map { Array($0.utf8) }
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    let text = String(decoding: input, as: UTF8.self)
    for structure in MarkdownStructure.allCases { _ = try? PlanDocument.parse(text, structure: structure) }
    let folders = [".kiro", ".claude", "openspec/changes"]
    _ = try? PlanDocument.parse(text, at: "/dev/null/\(folders[input.count % 3])/fix_plan.md", order: .sequential)
    guard let plan = try? PlanDocument.parse(text) else { return false }
    let ticked = TextEdit.applying(plan.items.flatMap(\.ticks), to: text)
    try Finding.unless(
      ticked.utf8.count { $0 == 10 } == text.utf8.count { $0 == 10 } || input.first == 0xEF,
      "checking off items changes the lines")
    try Finding.unless(Set(plan.items.map(\.name)).count == plan.items.count, "two tasks have the same name")
    var placed: Set<Int> = []
    for position in plan.order {
      try Finding.unless(placed.isSuperset(of: plan.items[position].needs), "a task comes before its dependency")
      placed.insert(position)
    }
    try Finding.unless(placed.count == plan.items.count, "the order omits a task")
    return true
  }
}
