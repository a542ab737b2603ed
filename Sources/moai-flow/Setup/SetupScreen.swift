import MoaiFlow
import MoaiFlowWorkspace

/// What people see of a plan before it is done: a line for each file, so that it fits a screen, or every line that comes and goes.
struct SetupScreen {
  private let plan: SetupPlan
  private let isWhole: Bool
  private var rows: [(name: String, change: String, purpose: String)] = []

  init(_ plan: SetupPlan, isWhole: Bool) {
    (self.plan, self.isWhole) = (plan, isWhole)
    rows = plan.changes.map { change in
      let lines = LineDiff(change.old, change.new)
      let news = change.old == nil ? "new" : change.new == nil ? "delete" : lines.summary
      return (change.name.harmless, news, change.purpose)
    }
    rows += plan.problems.map { ($0.name.harmless, "skip", $0.reason.harmless) }
  }

  /// Puts something before the files.
  mutating func add(_ name: String, _ change: String, _ purpose: String) {
    rows.insert((name.harmless, change, purpose), at: 0)
  }

  func show() throws {
    let width = rows.map { $0.name.count }.filter { $0 <= 40 }.max() ?? 0
    let changes = rows.map { $0.change.count }.max() ?? 0
    if !rows.isEmpty { try Terminal.write("") }
    for row in rows {
      let name = row.name + String(repeating: " ", count: max(0, width - row.name.count))
      let change = row.change + String(repeating: " ", count: changes - row.change.count)
      try Terminal.write("  \(Terminal.bold(name))  \(change)  \(row.purpose)")
    }
    for remark in plan.remarks { try Terminal.write("  \(remark).") }
    if isWhole {
      for change in plan.changes {
        try Terminal.write("\n" + Terminal.bold(change.name.harmless))
        for line in LineDiff(change.old, change.new).text { try Terminal.write(line) }
      }
    }
    if !rows.isEmpty || !plan.remarks.isEmpty { try Terminal.write("") }
  }

  /// Says of files that stay as they are what is left to people.
  static func show(_ problems: [SetupPlan.Problem]) throws {
    for problem in problems {
      let rest = problem.byHand == nil ? "." : ". Add this manually:"
      try Terminal.write("\(problem.name.harmless) \(problem.reason.harmless), so it was not changed" + rest)
      for line in (problem.byHand ?? "").split(separator: "\n") { try Terminal.write("    \(line)") }
      try Terminal.write("")
    }
  }
}
