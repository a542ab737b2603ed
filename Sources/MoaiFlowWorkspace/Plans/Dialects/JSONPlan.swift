import MoaiCRDT
package import MoaiFlow

/// Chooses the reader for a JSON plan, and reads MoaiFlow's own array of tasks.
package enum JSONPlan {
  /// Also true for JSON in a code fence or after a comment, so that the error can name that mistake.
  static func matches(_ text: String) -> Bool {
    var rest = text.drop(while: \.isWhitespace)
    if rest.hasPrefix("```"), !rest.trimmed.hasSuffix("```") { return false }
    if rest.hasPrefix("/*") { return true }
    while ["```", "//", "# "].contains(where: rest.hasPrefix) {
      let isHeading = rest.first == "#"
      rest = rest.drop { !$0.isNewline }.drop(while: \.isWhitespace)
      if isHeading, rest.first == "`" || rest.trimmed.last.map("]}".contains) != true { return false }
    }
    let second = rest.dropFirst().first { !$0.isWhitespace }
    return rest.first == "{"
      || rest.first == "[" && (second.map("{/\"".contains) == true || rest.filter { !$0.isWhitespace } == "[]")
  }

  /// Whether a JSON array comes from another tool, rather than listing MoaiFlow's tasks.
  package static func isForeign(_ elements: [StateValue]) -> Bool {
    guard let first = elements.first, first["payload"] == nil else { return false }
    return ["number", "body", "url", "passes", "issue_type"].contains { first[$0] != nil }
  }

  static func read(_ text: String, at path: String?) throws(PlanError) -> PlanDocument {
    let lines = text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false).enumerated().filter {
      $1.contains { $0 > 0x20 }
    }
    if lines.count > 1, (try? JSONParser().parse(Array(lines[0].element)))?.objectValue != nil {
      var records: [(StateValue, String)] = []
      for (offset, line) in lines {
        let place = "line \(offset + 1)"
        do { records.append((try JSONParser().parse(Array(line)), place)) } catch {
          throw PlanError(place, "a Beads export must have one issue per line: \(error.detail)")
        }
      }
      return try beads(records)
    }
    let json: StateValue
    do { json = try JSONParser().parse(text: Array(text.utf8)) } catch { throw PlanError(nil, "\(error)") }
    if let plan = try RalphStories.read(json, text: text) { return plan }
    if let plan = try TaskMasterPlan.read(json, text: text, at: path) { return plan }
    guard let elements = (json["tasks"] ?? json).arrayValue else {
      if json["id"] != nil { return try beads([(json, "line 1")]) }
      throw PlanError(
        nil, "no tasks were found; a JSON plan is an array of tasks, or has a list named tasks or userStories")
    }
    let records = elements.enumerated().map { ($1, "element \($0 + 1)") }
    if elements.first?["issue_type"] != nil { return try beads(records) }
    if isForeign(elements) {
      return try TrackerIssue.plan(of: records.map { TrackerIssue(gitHub: $0, place: $1) }, dialect: .gitHub)
    }
    var plan = try tasks(records)
    plan.sections[0].text = json.markdown(omitting: ["tasks"])
    return plan
  }

  /// An export may also contain other records, such as memories.
  private static func beads(_ records: [(json: StateValue, place: String)]) throws(PlanError) -> PlanDocument {
    let issues = records.filter { $0.json["_type"] ?? "issue" == "issue" }.map { TrackerIssue(beads: $0, place: $1) }
    return try TrackerIssue.plan(of: issues, dialect: .beads)
  }

  private static func tasks(_ records: [(json: StateValue, place: String)]) throws(PlanError) -> PlanDocument {
    let positions = Dictionary(records.enumerated().map { ($1.json["name"], $0) }) { first, _ in first }
    var items: [PlanItem] = []
    for (task, place) in records {
      guard let object = task.objectValue, let payload = object["payload"] ?? object["title"] else {
        let near = task.objectValue?.fields.map(\.name.string).first { ["title", "payload"].contains($0.lowercased()) }
        throw PlanError(
          place,
          "a task must be an object with a title or a payload"
            + (near.map { "; write \(quoted($0)) in lower case" } ?? ""))
      }
      let title = object["title"]?.stringValue ?? TaskSpecification(payload: payload).label
      let name = object["name"]?.stringValue.flatMap { TaskSpecification.isValidName($0) ? $0 : nil }
      let fields = object.setting("payload", to: payload).removing("name").removing("depends_on")
      var item = PlanItem(
        place: place, name: name ?? PlanDocument.slug(title), title: title, fullTitle: title, fields: fields,
        state: .open)
      item.identity = name == nil ? .title : .name
      item.formerNames = [item.name]
      item.setPriority(object["priority"]?.stringValue.flatMap { TaskPriority(label: $0) })
      for dependency in object["depends_on"].map({ $0.arrayValue ?? [$0] }) ?? [] where !dependency.isNull {
        if let need = positions[dependency] {
          item.needs.append(need)
        } else {
          item.references.append(.init(required: dependency.plainText, place: place))
        }
      }
      items.append(item)
    }
    return PlanDocument(dialect: .json, items: items)
  }
}
