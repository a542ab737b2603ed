import MoaiCRDT
package import MoaiFlow

extension PlanDocument {
  /// Reads an array of tasks, or of the issues that `gh issue list --json number,title,body,labels,state` prints.
  init(json text: String) throws(PlanError) {
    let elements: [StateValue]
    do { elements = try JSONParser().parse(text).arrayValue ?? [] } catch { throw PlanError(nil, "\(error)") }
    if PlanDocument.areGitHubIssues(elements) {
      try self.init(issues: elements.enumerated().map { Issue(gitHub: $1, place: "element \($0 + 1)") }, name: "github")
    } else {
      try self.init(tasks: elements)
    }
  }

  /// Whether a JSON array has fields that `gh` prints and a task does not have.
  package static func areGitHubIssues(_ elements: [StateValue]) -> Bool {
    elements.first.map { first in first["payload"] == nil && ["number", "body", "url"].contains { first[$0] != nil } }
      ?? false
  }

  /// Reads the output of `bd export`, which has one issue per line.
  init(beads text: String) throws(PlanError) {
    var issues: [Issue] = []
    for (offset, line) in text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false).enumerated() {
      guard line.contains(where: { $0 > 0x20 }) else { continue }
      let (place, json): (String, StateValue)
      place = "line \(offset + 1)"
      do { json = try JSONParser().parse(Array(line)) } catch {
        throw PlanError(
          place, "a file that starts with { must be a Beads export, with one issue per line: \(error.detail)")
      }
      // An export may also contain other records, such as memories.
      if json["_type"] ?? "issue" == "issue" { issues.append(Issue(beads: json, place: place)) }
    }
    try self.init(issues: issues, name: "beads")
  }

  private init(tasks: [StateValue]) throws(PlanError) {
    var items: [Item] = []
    let positions = Dictionary(tasks.enumerated().compactMap { position, task in task["name"].map { ($0, position) } })
    {
      first, _ in first
    }
    for (position, task) in tasks.enumerated() {
      let place = "element \(position + 1)"
      guard let object = task.objectValue, let payload = object["payload"] ?? object["title"] else {
        throw PlanError(place, "a task must be an object with a title or a payload")
      }
      let title = object["title"]?.stringValue ?? TaskSpecification(payload: payload).label
      let name = object["name"]?.stringValue.flatMap { TaskSpecification.isValidName($0) ? $0 : nil }
      let fields = object.setting("payload", to: payload).removing("name").removing("depends_on")
      var item = Item(place: place, name: name ?? PlanDocument.slug(title), title: title, fields: fields, isDone: false)
      for dependency in object["depends_on"].map({ $0.arrayValue ?? [$0] }) ?? [] where !dependency.isNull {
        if let need = positions[dependency] {
          item.needs.append(need)
        } else {
          item.references.append((dependency.stringValue ?? dependency.line, place))
        }
      }
      items.append(item)
    }
    try self.init(items, suggestedName: "plan")
  }

  /// Dependencies on issues that are not in the export are dropped, because exports usually omit closed issues.
  private init(issues: [Issue], name: String) throws(PlanError) {
    var items: [Item] = []
    for issue in issues {
      guard let id = issue.id, let title = issue.title, !title.isEmpty else {
        let advice =
          name == "github" ? "a number and a title; pass both to 'gh issue list --json'" : "an id and a title"
        throw PlanError(issue.place, "an issue needs \(advice)")
      }
      let description = issue.texts.compactMap(\.self).filter { !$0.isEmpty }.joined(separator: "\n\n")
      var item = Item(
        place: issue.place, name: TaskSpecification.isValidName(id) ? id : PlanDocument.slug(id), title: title,
        description: description, isDone: issue.isClosed)
      if let priority = issue.priority {
        item.fields = item.fields.setting("priority", to: StateValue(priority.rawValue))
      }
      items.append(item)
    }
    let positions = Dictionary(issues.enumerated().map { ($1.id, $0) }) { first, _ in first }
    for (position, issue) in issues.enumerated() {
      items[position].needs += issue.blockers.compactMap { positions[$0] }
      for parent in issue.parents.compactMap({ positions[$0] }) { items[parent].needs.append(position) }
    }
    try self.init(items, suggestedName: name)
  }
}

/// An issue from another tracker.
private struct Issue {
  let place: String
  let id: String?
  let title: String?
  let texts: [String?]
  let isClosed: Bool
  let priority: TaskPriority?
  let blockers: [String]
  var parents: [String] = []

  init(gitHub json: StateValue, place: String) {
    let body = json["body"]?.stringValue?.replacing("\r\n", with: "\n")
    (self.place, id, title) = (place, json["number"]?.intValue.map { "gh-\($0)" }, json["title"]?.stringValue)
    texts = [body, json["url"]?.stringValue]
    isClosed = json["state"]?.stringValue?.lowercased() == "closed"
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
    isClosed = ["closed", "tombstone"].contains(json["status"])
    priority = json["priority"]?.intValue.flatMap { TaskPriority(label: "p\($0)") }
    func related(_ type: StateValue) -> [String] {
      (json["dependencies"]?.arrayValue ?? []).filter { $0["type"] == type }.compactMap {
        $0["depends_on_id"]?.stringValue
      }
    }
    (blockers, parents) = (related("blocks"), related("parent-child"))
  }
}
