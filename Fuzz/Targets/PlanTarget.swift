import MoaiFlow
import MoaiFlowWorkspace

/// A plan file: Markdown, JSON tasks, GitHub issues or a Beads export.
package enum PlanTarget: FuzzTarget {
  package static let name = "plan"
  package static let words = [
    "- [ ] ", "- [x] ", "\n  ", "\n## ", "Task 1: ", "```", "(after: ", "; files: ", "**Depends on:** ", "(name: ",
    "<!--",
    "\n---\n", "1-3", "\r\n", "\"depends_on\"", "\"parent-child\"",
  ]

  package static func seeds() -> [[UInt8]] {
    [
      "# Shop\n\n- [ ] Cart (name: cart; files: src/{a,b}.py)\n  Text\n  - [x] Model\n- [ ] Pay (after: cart, #3)\n",
      "---\na: b\n---\n### Task 1: A\n```\n- [ ] code\n```\n### Task 2: B\n**Depends on:** Task 1\n**Priority:** P1\n",
      "Plan\n====\n1. One\n   - more\n2) Two (after 1)\n## Notes\n* prose\n",
      #"[{"name": "a", "title": "A"}, {"payload": {"b": 1}, "depends_on": ["a"]}]"#,
      #"[{"number": 1, "title": "A", "labels": [{"name": "P1"}]}, {"number": 2, "title": "B", "body": "Depends on #1"}]"#,
      #"{"id": "bd-1", "title": "A", "dependencies": [{"depends_on_id": "bd-2", "type": "blocks"}]}"# + "\n"
        + #"{"id": "bd-2", "title": "B", "status": "closed", "priority": 0}"#,
    ].map { Array($0.utf8) }
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    let text = String(decoding: input, as: UTF8.self)
    for structure in MarkdownStructure.allCases { _ = try? PlanDocument.parse(text, structure: structure) }
    guard let plan = try? PlanDocument.parse(text) else { return false }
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
