import MoaiCRDT
import MoaiFlow

/// Which parts of a Markdown file are tasks.
package enum MarkdownStructure: String, CaseIterable, Sendable {
  /// List items with a checkbox. A nested one is a subtask.
  case checklist
  /// Top-level list items. Nested items are part of the description.
  case list
  /// Headings. The text below a heading is its description.
  case headings
}

/// Finds the tasks in a Markdown file (`docs/Plans.md`).
struct MarkdownPlan {
  /// Headings of sections that describe the plan, so that their lists are not tasks.
  private static let contextHeadings: Set = [
    "acceptance criteria", "assumptions", "background", "constraints", "context", "definition of done", "goal", "goals",
    "non goals", "notes", "open questions", "out of scope", "overview", "references", "risks", "success criteria",
    "summary",
  ]

  private(set) var tasks: [MarkdownTask] = []
  private var skippedSections: [String] = []
  private let title: String?

  init(_ text: String, structure: MarkdownStructure?) throws(PlanError) {
    let all = try MarkdownLine.lines(of: text)
    title = all.first { $0.level == 1 }.map { String($0.content) }
    let named = try MarkdownPlan.namedTaskHeadings(in: all)
    if !named.isEmpty, structure ?? .headings == .headings {
      try readHeadings(all, isTask: named.contains)
      return
    }
    let lines = withoutContext(all)
    var hasCheckbox = false
    for line in lines where line.isItem && !hasCheckbox { hasCheckbox = try line.checkbox() != nil }
    switch structure ?? (hasCheckbox ? .checklist : lines.contains(where: \.isItem) ? .list : .headings) {
    case .checklist: try readLists(lines, needsCheckbox: true)
    case .list: try readLists(lines, needsCheckbox: false)
    case .headings:
      let level = MarkdownPlan.taskLevel(in: lines)
      let numbers = Set(lines.filter { $0.level != nil && $0.level == level }.map(\.number))
      try readHeadings(all, isTask: numbers.contains)
    }
  }

  /// The line numbers of headings such as `Task 2: Parser` or `[ ] Parser`, at the highest level that has any.
  private static func namedTaskHeadings(in lines: [MarkdownLine]) throws(PlanError) -> Set<Int> {
    var found: [MarkdownLine] = []
    for line in lines where line.level != nil {
      let text = line.content.unbolded
      let isNumbered = text.first?.isLetter == true && MarkdownTask.label(of: text) != nil
      if try line.checkbox() != nil || isNumbered { found.append(line) }
    }
    let level = found.compactMap(\.level).min()
    return Set(found.filter { $0.level == level }.map(\.number))
  }

  /// The level with the most headings, and the deeper one of two. A single top heading is the plan's title.
  private static func taskLevel(in lines: [MarkdownLine]) -> Int? {
    let counts = Dictionary(lines.compactMap(\.level).map { ($0, 1) }, uniquingKeysWith: +)
    return counts.filter { $0 != (1, 1) }.max { ($0.value, $0.key) < ($1.value, $1.key) }?.key
  }

  private mutating func withoutContext(_ lines: [MarkdownLine]) -> [MarkdownLine] {
    var skipped: Int?
    return lines.filter { line in
      guard let level = line.level, level <= skipped ?? .max else { return skipped == nil }
      let words = line.content.lowercased().split { !$0.isLetter }.joined(separator: " ")
      skipped = level > 1 && MarkdownPlan.contextHeadings.contains(words) ? level : nil
      if skipped != nil { skippedSections.append(String(line.content)) }
      return skipped == nil
    }
  }

  private mutating func readHeadings(_ lines: [MarkdownLine], isTask: (Int) -> Bool) throws(PlanError) {
    var (section, openLevel): (String, Int?) = ("", nil)
    for line in lines {
      if isTask(line.number) {
        tasks.append(try MarkdownTask(line, section: section, parent: nil))
        openLevel = line.level
      } else if let level = line.level, level <= openLevel ?? .max {
        (section, openLevel) = (String(line.content), nil)
      } else if openLevel != nil {
        try tasks[tasks.count - 1].add(line)
      }
    }
  }

  private mutating func readLists(_ lines: [MarkdownLine], needsCheckbox: Bool) throws(PlanError) {
    var section = ""
    /// The positions of the task that the next line may belong to, and of the tasks around it.
    var open: [Int] = []
    var list = OuterList()
    var previous = MarkdownLine.Kind.blank
    for line in lines {
      defer { previous = line.kind }
      // A list item needs two more columns than the item that it is nested in.
      func closeTasks(margin: Int) {
        while let last = open.last, line.indent < tasks[last].line.indent + margin { open.removeLast() }
      }
      switch line.kind {
      case .heading:
        try list.end()
        (section, open) = (String(line.content), [])
      case .item:
        closeTasks(margin: 2)
        if needsCheckbox ? try line.checkbox() != nil : open.isEmpty {
          if open.isEmpty { list.addTask(line) }
          tasks.append(try MarkdownTask(line, section: section, parent: open.last))
          open.append(tasks.count - 1)
          continue
        }
        if open.isEmpty { list.addPlainItem(line) }
      case .text where previous == .blank:
        closeTasks(margin: 1)
        if line.indent == 0 { try list.end() }
      case .code(opens: true) where line.indent > 0 && open.count > 1: closeTasks(margin: 1)
      case .text, .code, .blank: break
      }
      if let last = open.last { try tasks[last].add(line) }
    }
    try list.end()
  }

  /// Detects a list that mixes checkboxes with plain items, which may or may not be tasks.
  private struct OuterList {
    private var taskIndents: Set<Int> = []
    private var plainItems: [MarkdownLine] = []

    mutating func addPlainItem(_ line: MarkdownLine) { plainItems.append(line) }

    mutating func addTask(_ line: MarkdownLine) {
      taskIndents.insert(line.indent)
      // A plain item with checkboxes below it names a group.
      if let last = plainItems.last, last.indent < line.indent { plainItems.removeLast() }
    }

    mutating func end() throws(PlanError) {
      if let item = plainItems.first(where: { taskIndents.contains($0.indent) }) {
        throw PlanError(
          item.place, "this item has no checkbox, unlike the others in its list; add [ ], or indent it below a task")
      }
      self = OuterList()
    }
  }

  func document() throws(PlanError) -> PlanDocument {
    var used = Set(tasks.compactMap(\.name))
    var items = tasks.map { task in
      var name = task.name ?? PlanDocument.slug(task.title)
      // Titles such as "Write tests" repeat in several sections.
      if task.name == nil, !used.insert(name).inserted {
        name = PlanDocument.slug("\(task.parent.map { tasks[$0].title } ?? task.section) \(task.title)")
      }
      var item = PlanDocument.Item(
        place: task.line.place, name: name, title: task.title, description: task.description, isDone: task.isDone)
      for field in task.fields.fields { item.fields = item.fields.setting(field.name, to: field.value) }
      item.check = task.check
      return item
    }
    try MarkdownDependencies(tasks, names: items.map(\.name)).link(&items)
    var document = try PlanDocument(items, suggestedName: title.map(PlanDocument.slug) ?? "plan")
    document.skippedSections = skippedSections
    return document
  }
}
