import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// What an import of a plan did, or would do.
struct PlanReport {
  private let result: PlanImport
  private let skippedSections: [String]
  private let isDryRun: Bool

  init(_ result: PlanImport, document: PlanDocument, isDryRun: Bool) {
    (self.result, skippedSections, self.isDryRun) = (result, document.skippedSections, isDryRun)
  }

  func write(_ output: OutputOptions) throws(Failure) {
    if output.json { return try output.write(json) }
    if isDryRun {
      for line in result.rows.flatMap(preview) { try Terminal.write(line.harmless) }
    } else {
      var table =
        Terminal.isInteractive ? TextTable("TASK", "CHANGE", "TITLE") : TextTable("ID", "NAME", "TITLE", "CHANGE")
      for row in result.rows {
        let id = row.task?.shownID ?? "-"
        table.add(
          Terminal.isInteractive
            ? [id, row.action.rawValue, row.item.title] : [id, row.item.name, row.item.title, row.action.rawValue])
      }
      try table.write()
    }
    for remark in remarks { Terminal.note(remark) }
  }

  var remarks: [String] {
    var remarks = skippedSections.map {
      "The section \(StateValue($0).line) was skipped, because it describes the plan."
    }
    for task in result.rows.filter({ $0.action == .kept }).compactMap(\.task?.summary) {
      remarks.append("The file differs from \(task.phrase), which was not changed because it is \(task.state.words).")
    }
    let settled = result.rows.filter { $0.action == .unchanged }.compactMap(\.task?.summary)
    for task in settled where task.state == .cancelled || task.state == .dead {
      let state = task.state == .dead ? "has failed" : "was cancelled"
      remarks.append("The file lists \(task.phrase), which \(state). To reopen it, run '\(task.remedy)'.")
    }
    if case let completed = settled.filter({ $0.state == .completed }).map(\.reference), !completed.isEmpty {
      let list = completed.prefix(10).joined(separator: ", ") + (completed.count > 10 ? ", …" : "")
      remarks.append("Already completed: \(list). To repeat such a task, give its item a new name.")
    }
    for task in result.orphans.map(\.summary) {
      remarks.append(
        "The file no longer has \(task.phrase). To remove it, run 'moai-flow tasks cancel \(task.reference)'.")
    }
    let counts = [PlanImport.Action.added, .updated, .cancelled, .unchanged, .kept, .done].compactMap { action in
      let count = result.rows.count { $0.action == action }
      return count == 0 ? nil : "\(count) \(isDryRun ? action.intention : action.rawValue)"
    }
    let ending = isDryRun ? " Nothing was changed (--dry-run)." : ""
    return remarks + ["Plan \(StateValue(result.name).line): \(counts.joined(separator: ", ")).\(ending)"]
  }

  private func dependencies(of row: PlanImport.Row) -> [String] {
    Set(result.needs(of: row)).sorted().map { result.rows[$0].item.name } + row.item.references.map(\.text)
  }

  private func preview(of row: PlanImport.Row) -> [String] {
    let task = row.specification
    let description = task.payload.stringValue.map { $0 == row.item.title ? 0 : $0.split(separator: "\n").count } ?? 0
    let details: [(String, String)] = [
      ("name", row.item.name), ("after", dependencies(of: row).joined(separator: ", ")),
      ("files", task.files.map(\.description).joined(separator: ", ")),
      ("priority", task.priority == .medium ? "" : task.priority.rawValue), ("assign", task.agent?.description ?? ""),
      ("capabilities", task.requiredCapabilities.joined(separator: ", ")),
      ("description", description == 0 ? "" : description == 1 ? "1 line" : "\(description) lines"),
    ]
    let heading = "\(row.item.place): \(row.item.title) (\(row.action.intention))"
    guard !row.item.isDone else { return [heading] }
    return [heading, "  " + details.filter { !$1.isEmpty }.map { "\($0): \($1)" }.joined(separator: "; ")]
  }

  private var json: StateValue {
    let tasks = result.rows.map { row in
      var fields = (row.specification.json.objectValue ?? .empty).removing("depends_on")
        .setting("after", to: .array(dependencies(of: row).map { StateValue($0) }))
        .setting("change", to: StateValue(row.action.rawValue))
      if let id = row.task?.id { fields = fields.setting("id", to: StateValue(id.description)) }
      if let number = row.task?.record.number { fields = fields.setting("number", to: .int(Int64(number))) }
      return StateValue.object(fields)
    }
    return [
      "plan": StateValue(result.name), "tasks": .array(tasks), "dry_run": .bool(isDryRun),
      "not_in_file": .array(result.orphans.map { TaskSummary.form.json(of: $0.summary) }),
      "skipped_sections": .array(skippedSections.map { StateValue($0) }),
    ]
  }
}

extension PlanImport.Action {
  fileprivate var intention: String {
    switch self {
    case .added: "to add"
    case .updated: "to update"
    case .cancelled: "to cancel"
    case .unchanged, .kept, .done: rawValue
    }
  }
}
