import MoaiCRDT
import MoaiFlow

/// An issue from GitHub or Beads.
struct TrackerIssue {
  let place: String
  let id: String?
  let title: String?
  let texts: [String?]
  let state: PlanItem.State
  let priority: TaskPriority?
  let blockers: [String]
  var parents: [String] = []

  init(gitHub json: StateValue, place: String) {
    let body = json["body"]?.stringValue?.replacing("\r\n", with: "\n")
    (self.place, id, title) = (place, json["number"]?.intValue.map { "gh-\($0)" }, json["title"]?.stringValue)
    texts = [body, json["url"]?.stringValue]
    state = json["state"]?.stringValue?.lowercased() == "closed" ? .done : .open
    let labels = (json["labels"]?.arrayValue ?? []).compactMap { $0["name"]?.stringValue?.lowercased() }
    priority = labels.lazy.compactMap { TaskPriority(label: $0.replacing("priority", with: "")) }.first
    blockers = (body ?? "").lowercased().split(whereSeparator: \.isNewline).flatMap { line -> [String] in
      let text = line.drop { !$0.isLetter }
      guard text.hasPrefix("depends on") || text.hasPrefix("blocked by") else { return [] }
      // Not `owner/repo#12`, which is in another repository.
      return text.split { $0.isWhitespace || $0 == "," }.filter { $0.first == "#" }.map {
        "gh-" + $0.dropFirst().prefix(while: \.isNumber)
      }
    }
  }

  init(beads json: StateValue, place: String) {
    (self.place, id, title) = (place, json["id"]?.stringValue, json["title"]?.stringValue)
    let sections = [("design", "Design"), ("acceptance_criteria", "Acceptance criteria"), ("notes", "Notes")]
    texts =
      [json["description"]?.stringValue]
      + sections.map { field, heading in json[field]?.stringValue.map { $0.isEmpty ? "" : "## \(heading)\n\n\($0)" } }
    priority = json["priority"].flatMap { value in
      TaskPriority(label: Double(value.plainText).flatMap { Int(exactly: $0) }.map { "p\($0)" } ?? value.plainText)
    }
    func related(_ type: StateValue) -> [String] {
      (json["dependencies"]?.arrayValue ?? []).filter { $0["type"] == type }.compactMap {
        $0["depends_on_id"]?.stringValue
      }
    }
    blockers = related("blocks")
    parents = related("parent-child")
    let status = json["status"]?.stringValue ?? ""
    // A project can define statuses of its own.
    state = status == "blocked" && !blockers.isEmpty ? .open : PlanItem.State(status: status) ?? .open
  }

  /// Dependencies on issues that are not in the export are dropped, because exports usually omit closed issues.
  static func plan(of issues: [TrackerIssue], dialect: PlanDialect) throws(PlanError) -> PlanDocument {
    let positions = Dictionary(issues.enumerated().map { ($1.id, $0) }) { first, _ in first }
    var items: [PlanItem] = []
    for issue in issues {
      guard let id = issue.id, let title = issue.title, !title.isEmpty else {
        let advice =
          dialect == .gitHub ? "a number and a title; pass both to 'gh issue list --json'" : "an id and a title"
        throw PlanError(issue.place, "an issue needs \(advice)")
      }
      let description = issue.texts.compactMap(\.self).filter { !$0.isEmpty }.joined(separator: "\n\n")
      var item = PlanItem(
        place: issue.place, name: TaskSpecification.isValidName(id) ? id : PlanDocument.slug(id), title: title,
        description: description, state: issue.state)
      item.setPriority(issue.priority)
      item.parent = issue.parents.lazy.compactMap { positions[$0] }.first
      items.append(item)
    }
    let lineages = items.indices.map { Array(sequence(first: $0) { items[$0].parent }.prefix(MarkdownPlan.depthLimit)) }
    for (position, issue) in issues.enumerated() where issue.state != .done {
      let lineage = lineages[position]
      // An epic's blockers also block its children, unless they are its children.
      for owner in lineage where items[owner].state != .done {
        items[position].needs += issues[owner].blockers.compactMap { positions[$0] }.filter {
          !lineage.contains($0) && (owner == position || !lineages[$0].contains(owner))
        }
      }
    }
    for (position, issue) in issues.enumerated() {
      for parent in issue.parents.compactMap({ positions[$0] }) where items[parent].state != .done {
        items[parent].needs.append(position)
      }
    }
    return PlanDocument(dialect: dialect, items: items, title: dialect == .gitHub ? "github" : "beads")
  }
}
