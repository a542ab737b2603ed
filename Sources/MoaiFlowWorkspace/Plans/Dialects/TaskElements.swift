/// Finds tasks that a Markdown file writes as XML elements, such as `<task><name>Parser</name>…</task>`.
struct TaskElements {
  private struct Element {
    let name: Substring
    /// Positions in the document's lines, including both tags.
    let range: ClosedRange<Int>
  }

  /// HTML that only changes how its content is displayed.
  private static let containers: Set<Substring> = ["details", "div"]

  private let document: MarkdownDocument
  /// The elements whose opening tag starts a line, in the order of their closing tags.
  private var elements: [Element] = []
  /// The positions of the opening tags that have no closing tag.
  private var unclosed: [Substring: [Int]] = [:]

  init(_ document: MarkdownDocument) {
    self.document = document
    for (position, line) in document.lines.enumerated() where !line.isCode {
      if line.kind == .text, let name = TaskElements.openedName(line.content), !line.content.hasSuffix("/>") {
        unclosed[name, default: []].append(position)
      }
      guard !unclosed.isEmpty, let name = TaskElements.closedName(line.content), let start = unclosed[name]?.popLast()
      else { continue }
      elements.append(Element(name: name, range: start...position))
    }
  }

  /// The document with a heading for each task element. Nil if its tasks are not elements.
  ///
  /// The tasks are moved to the end, so that the text between and after them stays context.
  func converted() throws(PlanError) -> (document: MarkdownDocument, layout: MarkdownLayout)? {
    var tasks: [Element] = []
    for element in elements.sorted(by: { $0.range.lowerBound < $1.range.lowerBound })
    where TaskElements.isTask(element.name) && element.range.lowerBound > tasks.last?.range.upperBound ?? -1 {
      tasks.append(element)
    }
    // A prompt can wrap an ordinary Markdown plan in `<task>`.
    guard tasks.contains(where: hasTitle) || tasks.count > 1 && !tasks.contains(where: hasMarkdownTasks) else {
      return nil
    }
    if let start = unclosed[tasks[0].name]?.first {
      throw PlanError(document.lines[start].place, "this element is not closed; end it with </\(tasks[0].name)>")
    }
    let inTasks = Set(tasks.flatMap(\.range))
    var lines = document.lines.indices.filter { !inTasks.contains($0) }.map { document.lines[$0] }
    let rest = document.replacingLines(with: lines)
    guard FreeFormPlan(rest).taskHeadings.isEmpty else { return nil }
    let inElements = Set(outermost.flatMap(\.range).map { document.lines[$0].number })
    if let box = rest.lines.first(where: {
      $0.isCheckboxItem && !inElements.contains($0.number) && !rest.explainsCheckboxes(in: $0.section)
    }) {
      throw PlanError(choosing: box.place, "both this checklist and the <\(tasks[0].name)> elements could be the tasks")
    }
    for task in tasks {
      try requireNoHiddenTask(in: task)
      var heading = document.lines[task.range.lowerBound]
      heading.kind = .heading(level: 2)
      heading.content = title(of: task) ?? ""
      lines.append(heading)
      for var line in document.lines[task.range] {
        // Usually a comment in a script.
        if line.level != nil { line.kind = .text }
        lines.append(line)
      }
    }
    let converted = document.replacingLines(with: lines)
    return (converted, MarkdownLayout(.elements, .headings, in: converted.sections.indices.suffix(tasks.count)))
  }

  /// Stops if repeated elements enclose the list items, which are then probably only their details.
  func requireNoRepeatedElement(around tasks: [MarkdownTask]) throws(PlanError) {
    let numbers = Set(tasks.map(\.line.number))
    var counts = [0]
    for line in document.lines { counts.append(counts[counts.count - 1] + (numbers.contains(line.number) ? 1 : 0)) }
    var seen: Set<Substring> = []
    for element in elements where counts[element.range.upperBound] > counts[element.range.lowerBound] {
      guard !TaskElements.containers.contains(element.name), !seen.insert(element.name).inserted else { continue }
      throw PlanError(
        choosing: document.lines[element.range.lowerBound].place,
        "both the elements named \(quoted(element.name)) and the list items in them could be the tasks")
    }
  }

  /// Unbalanced fences can turn the end of one task and the start of the next into code.
  private func requireNoHiddenTask(in task: Element) throws(PlanError) {
    let indent = document.lines[task.range.lowerBound].indent
    for line in document.lines[task.range]
    where line.isCode && line.indent <= indent && TaskElements.openedName(line.content) == task.name {
      throw PlanError(hiddenTask: line)
    }
  }

  private var outermost: [Element] {
    var found: [Element] = []
    for element in elements.reversed() where element.range.upperBound < found.last?.range.lowerBound ?? .max {
      found.append(element)
    }
    return found
  }

  private func hasMarkdownTasks(_ element: Element) -> Bool {
    document.lines[element.range].contains { $0.checkbox != nil || $0.level != nil }
  }

  /// Whether an attribute or a child element gives the title.
  private func hasTitle(_ element: Element) -> Bool {
    let first = document.lines[element.range].dropFirst().first { $0.kind != .blank }
    return titleAttribute(of: element) != nil || first.flatMap { TaskElements.openedName($0.content) } != nil
  }

  private func titleAttribute(of element: Element) -> Substring? {
    let tag = document.lines[element.range.lowerBound].content.prefix { $0 != ">" }
    guard let key = tag.firstRange(of: " name=\"") ?? tag.firstRange(of: " title=\"") else { return nil }
    return tag[key.upperBound...].prefix { $0 != "\"" }
  }

  /// The title attribute, or else the first text in the element.
  private func title(of element: Element) -> Substring? {
    if let title = titleAttribute(of: element) { return title }
    for line in document.lines[element.range] where !line.isCode {
      var text = line.content
      while text.first == "<", let end = text.firstIndex(of: ">") { text = text[end...].dropFirst().trimmed }
      if !text.isEmpty { return text[..<(text.firstRange(of: "</")?.lowerBound ?? text.endIndex)].trimmed }
    }
    return nil
  }

  private static func isTask(_ name: Substring) -> Bool {
    // `<tasks>` encloses the tasks.
    name.last != "s" && [.task, .step].contains(ItemLabel.kind(named: name))
  }

  private static func openedName(_ text: Substring) -> Substring? {
    guard text.first == "<" else { return nil }
    let name = text.dropFirst().prefix(while: isInName)
    return !name.isEmpty && [">", " "].contains(text[name.endIndex...].first) ? name : nil
  }

  private static func closedName(_ text: Substring) -> Substring? {
    guard text.last == ">" else { return nil }
    let name = text.dropLast().suffix(text.dropLast().reversed().prefix(while: isInName).count)
    return text[..<name.startIndex].hasSuffix("</") ? name : nil
  }

  private static func isInName(_ character: Character) -> Bool {
    character.isLetter || character.isNumber || character == "_" || character == "-"
  }
}
