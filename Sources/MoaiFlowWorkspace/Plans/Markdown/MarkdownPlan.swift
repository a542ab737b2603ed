/// Assigns each line of a Markdown file to a task or to the context of a section.
struct MarkdownPlan {
  static let depthLimit = 16

  let document: MarkdownDocument
  let layout: MarkdownLayout
  private(set) var tasks: [MarkdownTask] = []
  /// The document's sections, followed by one for each caption, such as a bold line above a list.
  private(set) var sections: [MarkdownDocument.Section]
  /// The lines of each section that belong to no task.
  private(set) var context: [Int: [MarkdownLine]] = [:]

  var dialect: PlanDialect { layout.dialect }

  init(_ document: MarkdownDocument, layout: MarkdownLayout) throws(PlanError) {
    self.document = document
    self.layout = layout
    sections = document.sections
    for (position, section) in document.sections.enumerated() {
      let lines = document.lines[section.body]
      if layout.structure == .headings, let heading = section.heading,
        document.isWithin(layout.sections, section: position)
      {
        if layout.sections.contains(position) {
          tasks.append(try MarkdownTask(heading, section: section.parent ?? 0, parent: nil, dialect: dialect))
        } else {
          try tasks[tasks.count - 1].add(heading)
        }
        for line in lines { try tasks[tasks.count - 1].add(line) }
      } else if layout.sections.contains(position) {
        try readLists(lines, in: position)
      } else {
        context[position] = Array(lines)
      }
    }
    dropFalseLabels()
    if dialect.isSequential { nestByNumber() }
    if layout.structure == .headings { try requireNoHiddenTask() }
  }

  private mutating func readLists(_ lines: ArraySlice<MarkdownLine>, in section: Int) throws(PlanError) {
    /// The positions of the task that the next line may belong to, and of the tasks around it.
    var open: [Int] = []
    var list = OuterList()
    var previous = MarkdownLine.Kind.blank
    var caption: (line: MarkdownLine, section: Int?)?
    for line in lines {
      defer { previous = line.kind }
      // A list item needs two more columns than the item that it is nested in.
      func closeTasks(margin: Int) {
        while let last = open.last, line.indent < tasks[last].line.indent + margin { open.removeLast() }
      }
      switch line.kind {
      case .item:
        closeTasks(margin: 2)
        if let above = caption?.line, above.isItem, line.indent <= above.indent { caption = nil }
        if isTask(line, below: open.last), caption.map({ HeadingMeaning($0.line.content) }) != .excluded {
          guard open.count < MarkdownPlan.depthLimit else {
            throw PlanError(line.place, "tasks can be nested at most 16 levels deep")
          }
          if open.isEmpty { list.addTask(line) }
          if let above = caption, above.section == nil { caption?.section = addSection(for: above.line, in: section) }
          tasks.append(
            try MarkdownTask(line, section: caption?.section ?? section, parent: open.last, dialect: dialect))
          open.append(tasks.count - 1)
          continue
        }
        guard open.isEmpty, layout.structure == .checklist, line.checkbox == nil else { break }
        if dialect.isPlainMarkdown, !line.content.isEmpty { list.addPlainItem(line) }
        if caption?.line.isItem != true { caption = (line, nil) }
      case .text:
        let isCaption =
          line.indent == 0 && line.content.utf8.count < 120 && !TaskAttributes.isAttribute(line)
          && (line.content.hasPrefix("**") && line.content.hasSuffix("**") || line.content.last == ":"
            || ItemLabel(line.content.unbolded)?.kind == .phase)
        if previous == .blank { closeTasks(margin: 1) }
        if open.isEmpty, line.indent == 0 { try list.end() }
        if open.isEmpty, isCaption { caption = (line, nil) }
      case .code(opens: true) where line.indent > 0 && open.count > 1: closeTasks(margin: 1)
      case .heading, .code, .blank: break
      }
      if let last = open.last { try tasks[last].add(line) } else { context[section, default: []].append(line) }
    }
    try list.end()
  }

  private func isTask(_ line: MarkdownLine, below parent: Int?) -> Bool {
    guard layout.structure == .checklist else { return parent == nil }
    guard let box = line.checkbox else { return false }
    // In a tool's plan, the unnumbered checkboxes of a numbered task are its steps.
    return !dialect.isSequential || parent.flatMap { tasks[$0].label } == nil || ItemLabel(box.rest.unbolded) != nil
  }

  private mutating func addSection(for caption: MarkdownLine, in outer: Int) -> Int {
    let title = caption.content.unbolded
    sections.append(
      .init(
        heading: caption, title: title, label: ItemLabel(title.undecorated),
        lineage: [sections.count] + sections[outer].lineage))
    return sections.count - 1
  }

  /// Keeps the number of "2.5 GB uploads" in the title, unless the tasks or the heading around it continue the numbering.
  private mutating func dropFalseLabels() {
    let labeled = tasks.indices.compactMap { position in tasks[position].label.map { (position: position, label: $0) } }
    let isNumbered = [.kiro, .openSpec].contains(dialect) && labeled.count == tasks.count
    for (index, (position, label)) in labeled.enumerated()
    where (!label.isCertain || label.kind == .phase) && !isNumbered {
      let isInSeries =
        index > 0 && label.follows(labeled[index - 1].label)
        || labeled.dropFirst(index + 1).first?.label.follows(label) == true
      let outer = tasks[position].parent.map { tasks[$0].number } ?? sections[tasks[position].section].label?.number
      let isNamed = label.kind != .number && layout.structure == .headings
      let isFirstPart =
        outer != nil && outer == label.parentNumber
        && (label.values.last == 1 || labeled.count == tasks.count && tasks.count > 1)
      if !isNamed, !isFirstPart, !isInSeries || labeled.count < 3 && labeled[0].label.values.last != 1 {
        tasks[position].label = nil
      }
    }
  }

  /// Kiro does not always indent `2.1` below `2`. If `2` has a description, it is a step of its own.
  private mutating func nestByNumber() {
    var top: Int?
    for (position, task) in tasks.enumerated()
    where task.parent == nil && task.line.isItem && task.label?.kind == .number {
      if let top, tasks[top].body.isEmpty, tasks[top].number == task.label?.parentNumber {
        tasks[position].parent = top
      } else {
        top = position
      }
    }
  }

  /// Unbalanced fences can turn the next task into code.
  private func requireNoHiddenTask() throws(PlanError) {
    let numbers = Set(tasks.map(\.number))
    for task in tasks {
      if let line = task.body.first(where: { task.successorNumber(in: $0).map(numbers.contains) == false }) {
        throw PlanError(hiddenTask: line)
      }
    }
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

}

extension MarkdownTask {
  /// The number in a line of code that looks like the heading of the next task.
  @inline(never)  // Avoids a crash of Swift 6.3's optimizer.
  fileprivate func successorNumber(in code: MarkdownLine) -> String? {
    guard code.kind == .code(opens: false), code.raw.hasPrefix("##"),
      code.raw.prefix(while: { $0 == "#" }).count == line.level,
      let own = label, own.kind != .number
    else { return nil }
    return ItemLabel(code.content).flatMap { $0.kind == own.kind && $0.follows(own) ? $0.number : nil }
  }
}
