import MoaiCRDT
import MoaiFlow

/// Reads the tasks of a tool that stores each one as a record with an ID, a status and dependencies.
struct TaskRecordList {
  private static let dependencyKeys = ["dependencies", "depends_on", "dependsOn", "blockedBy", "blocked_by"]
  private static let titleKeys = ["title", "content", "name", "story", "description"]

  var items: [PlanItem] = []
  /// Whether any record names a dependency.
  private(set) var hasDependencies = false

  /// - Parameter noun: names a record in messages, such as `story`.
  init(_ records: [StateValue], noun: String) throws(PlanError) {
    let positions = Dictionary(records.enumerated().map { ($1["id"]?.plainText, $0) }) { first, _ in first }
    for (position, record) in records.enumerated() {
      let place = "\(noun) \(position + 1)"
      let key = TaskRecordList.titleKeys.first { record[$0]?.plainText.isEmpty == false }
      guard let title = key.flatMap({ record[$0]?.plainText }) ?? record.stringValue, !title.isEmpty else {
        throw PlanError(place, "this task has no title")
      }
      let id = record["id"]?.plainText ?? ""
      let dependencies = TaskRecordList.dependencyKeys.compactMap { record[$0] }.flatMap { $0.arrayValue ?? [$0] }.map(
        \.plainText
      ).filter { !$0.isEmpty }
      let description = record.markdown(
        omitting: ["id", "status", "passes", "priority", "updatedAt", key ?? ""] + TaskRecordList.dependencyKeys)
      var item = PlanItem(
        place: place, name: PlanDocument.slug(id.isEmpty ? title : id[...].isDigits ? "task-\(id)" : id), title: title,
        description: description,
        state: try TaskRecordList.state(of: record, hasDependencies: !dependencies.isEmpty, at: place))
      item.identity = id.isEmpty ? .title : .id(id)
      item.formerNames = [PlanDocument.slug(title)]
      item.setPriority(record["priority"]?.stringValue.flatMap { TaskPriority(label: $0) })
      for dependency in dependencies where item.state != .done {
        // Task Master's 3.2 is a subtask of task 3.
        if let need = positions[dependency] ?? positions[String(dependency.prefix { $0 != "." })] {
          if need != position { item.needs.append(need) }
        } else {
          item.references.append(.init(text: dependency, place: place))
        }
      }
      hasDependencies = hasDependencies || !dependencies.isEmpty
      items.append(item)
    }
  }

  private static func state(of record: StateValue, hasDependencies: Bool, at place: String) throws(PlanError)
    -> PlanItem.State
  {
    let status = record["status"]?.plainText.lowercased() ?? ""
    if ["passes", "completed", "done"].contains(where: { (key: String) in record[key]?.plainText.lowercased() == "true"
    }) {
      return .done
    }
    return status == "blocked" && hasDependencies ? .open : try PlanItem.State(status: status, at: place)
  }
}

extension StateValue {
  /// A string without quotes, nothing for null, and JSON for other values.
  var plainText: String { stringValue ?? (isNull ? "" : JSONWriter.text(self)) }

  /// An object's fields as text for an agent. Unknown fields are included, so that nothing is lost.
  func markdown(omitting omitted: [String]) -> String {
    let fields = (objectValue?.fields ?? []).filter { !omitted.contains($0.name.string) }
    let leading: [UTF8String] = ["id", "title", "status", "description", "details"]
    return
      (leading.flatMap { name in fields.filter { $0.name == name } } + fields.filter { !leading.contains($0.name) })
      .compactMap { field in
        let text = field.value.markdown
        let isBlock = field.value.arrayValue != nil || field.value.objectValue != nil
        return text.isEmpty
          ? nil : field.name == "description" ? text : "\(field.name.string):\(isBlock ? "\n" : " ")\(text)"
      }.joined(separator: "\n")
  }

  private var markdown: String {
    if objectValue != nil { return markdown(omitting: []) }
    return arrayValue?.map { "- " + $0.markdown.split(separator: "\n").joined(separator: "\n  ") }.joined(
      separator: "\n") ?? plainText
  }
}
