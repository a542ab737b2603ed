import MoaiCRDT
import MoaiFlow

/// Resolves the `after:` attributes and the nesting of a Markdown plan.
struct MarkdownDependencies {
  private let tasks: [MarkdownTask]
  private let byName: [String: [Int]]
  private let byLabel: [String: [Int]]
  private let byTitle: [String: [Int]]

  init(_ tasks: [MarkdownTask], names: [String]) {
    self.tasks = tasks
    byName = Dictionary(grouping: tasks.indices) { names[$0] }
    byLabel = Dictionary(grouping: tasks.indices) { tasks[$0].label ?? "" }
    byTitle = Dictionary(grouping: tasks.indices) { tasks[$0].title.lowercased().filter { $0 != "`" } }
  }

  /// A task waits for its subtasks, and a subtask for whatever its parent names in `after:`.
  func link(_ items: inout [PlanDocument.Item]) throws(PlanError) {
    for (position, task) in tasks.enumerated() {
      if let parent = task.parent {
        (items[position].needs, items[position].references) = (items[parent].needs, items[parent].references)
      }
      for (value, place) in task.after {
        for reference in references(in: value) {
          if let found = try find(reference, from: task, at: place) {
            items[position].needs.append(found)
          } else {
            items[position].references.append((String(reference), place))
          }
          guard items[position].needs.count + items[position].references.count <= MarkdownDependencies.limit else {
            throw PlanError(place, "a task can have at most \(MarkdownDependencies.limit) dependencies")
          }
        }
      }
    }
    for (position, task) in tasks.enumerated() { if let parent = task.parent { items[parent].needs.append(position) } }
  }

  private static let limit = 64

  /// Splits a value such as `parser, Task 2 and 4-6`.
  private func references(in value: Substring) -> [Substring] {
    let value = value.last == "." ? value.dropLast() : value
    if byTitle[value.lowercased()] != nil { return [value] }
    return value.split(separator: ",").map(\.trimmed).flatMap { part -> [Substring] in
      if byTitle[part.lowercased()] != nil { return [part] }
      return (" " + part).split(separator: " and ").map(\.trimmed).filter { !$0.isEmpty }.flatMap(expandingRange)
    }
  }

  private func expandingRange(_ text: Substring) -> [Substring] {
    let ends = text.split { $0 == "-" || $0 == "–" }.map { end in
      MarkdownTask.label(of: end.trimmed, isReference: true).flatMap { $0.rest.isEmpty ? Int($0.label) : nil }
    }
    guard ends.count == 2, let first = ends[0], let last = ends[1], first < last, byName[String(text)] == nil else {
      return [text]
    }
    return (first...last).prefix(MarkdownDependencies.limit + 1).map { "\($0)" }
  }

  /// The position of the task that a reference means. Nil if it can only mean a task that exists already.
  private func find(_ reference: Substring, from task: MarkdownTask, at place: String) throws(PlanError) -> Int? {
    var found = byName[String(reference)] ?? byTitle[reference.lowercased()] ?? []
    // A remark may follow the number, as in "Task 2 (the parser)".
    if found.isEmpty, let (label, rest) = MarkdownTask.label(of: reference, isReference: true), rest.first ?? "(" == "("
    {
      found = byLabel[label] ?? []
      guard !found.isEmpty || reference.first == "#" else {
        throw PlanError(
          place,
          "no task in this file has the number \(label); if you mean task \(label) in 'moai-flow tasks list', write #\(label)"
        )
      }
    }
    if found.count > 1 {
      let near = found.filter { tasks[$0].section == task.section && tasks[$0].parent == task.parent }
      guard near.count == 1 else {
        let lines = found.prefix(5).map { "\(tasks[$0].line.number)" }.joined(separator: " or ")
        throw PlanError(
          place,
          "the dependency \(quoted(reference)) is ambiguous: it matches line \(lines); add (name: NAME) to the task that you mean, and depend on NAME"
        )
      }
      found = near
    }
    return found.first
  }
}
