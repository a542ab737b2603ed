/// Recognizes the Markdown plans of planning tools, by their paths or their contents.
struct ToolLayouts {
  private let document: MarkdownDocument
  private let freeForm: FreeFormPlan
  private let boxes: [(section: Int, box: Checkbox, label: ItemLabel?)]

  init(_ document: MarkdownDocument, freeForm: FreeFormPlan) {
    self.document = document
    self.freeForm = freeForm
    boxes = document.lines.compactMap { line in
      guard line.isItem, let box = line.checkbox, !document.isWithin(.excluded, section: line.section) else {
        return nil
      }
      return (line.section, box, ItemLabel(box.rest.prefix(40).drop { $0 == "*" }.prefix { $0 != "*" }))
    }
  }

  var layout: MarkdownLayout? { cursor ?? specKit ?? taskHeadings ?? kiro ?? openSpec ?? ralph ?? specKitWithoutIDs }

  private func isBelow(_ folder: String) -> Bool { document.path.contains("/\(folder)/") }
  private func hasHeading(_ title: String) -> Bool { document.sections.contains { $0.title.lowercased() == title } }
  private var numbered: [Int] { boxes.filter { $0.label?.kind == .number }.map(\.section) }

  /// Older Cursor plans end with a list of to-dos.
  private var cursor: MarkdownLayout? {
    guard let last = boxes.last?.section, document.sections[last].title == "To-dos",
      freeForm.tool == .cursor || document.sections[last].heading?.level == 3 && boxes[0].section == last
    else { return nil }
    return MarkdownLayout(.cursor, .checklist, in: [last])
  }

  private var specKit: MarkdownLayout? {
    let tasks = boxes.filter { $0.label?.kind == .id && $0.label?.isCertain == true }
    guard tasks.count > freeForm.taskHeadings.count,
      tasks.count * 2 > boxes.count || tasks.count > 2 && document.fileName == "tasks.md"
    else { return nil }
    let phases = Set(document.sections.indices.filter { document.sections[$0].label?.kind == .phase })
    let others = freeForm.listSections.filter { document.sections[$0].heading?.level == 2 && phases.contains($0) }
    return MarkdownLayout(.specKit, .checklist, in: tasks.map(\.section) + others)
  }

  private var specKitWithoutIDs: MarkdownLayout? {
    let names = document.path.split(separator: "/").suffix(3)
    guard !boxes.isEmpty, freeForm.taskHeadings.isEmpty, names.first == "specs", names.last == "tasks.md",
      names.dropFirst().first?.prefix(3).isDigits == true
    else { return nil }
    return MarkdownLayout(.specKit, .checklist, in: freeForm.listSections)
  }

  private var taskHeadings: MarkdownLayout? {
    let headings = freeForm.taskHeadings
    guard !headings.isEmpty else { return nil }
    let introduction = document.lines.prefix(12).map(\.content).joined(separator: " ")
    let dialect: PlanDialect? =
      if isBelow("superpowers")
        || ["superpowers:", "For agentic workers"].contains(where: { introduction.contains($0) })
      {
        .superpowers
      } else if ["validation commands", "development approach", "post-completion"].contains(where: hasHeading) {
        .ralphex
      } else if isBelow(".kiro"), numbered.isEmpty {
        .kiro
      } else if isBelow("openspec"), numbered.isEmpty {
        .openSpec
      } else if isBelow("specs"), document.sections[headings[0]].label?.kind == .id {
        .specKit
      } else { nil }
    return dialect.map { MarkdownLayout($0, .headings, in: headings) }
  }

  private var kiro: MarkdownLayout? {
    if isBelow(".kiro"), numbered.isEmpty, !boxes.isEmpty {
      return MarkdownLayout(.kiro, .checklist, in: freeForm.listSections)
    }
    guard !numbered.isEmpty,
      isBelow(".kiro") || boxes.contains(where: \.box.isOptional)
        || document.lines.contains(where: { $0.content.hasPrefix("_Requirements:") })
    else { return nil }
    return MarkdownLayout(.kiro, .checklist, in: numbered)
  }

  private var openSpec: MarkdownLayout? {
    let matching = boxes.count { box in
      document.sections[box.section].label.map { $0.kind == .number && $0.number == box.label?.parentNumber } ?? false
    }
    guard !boxes.isEmpty, isBelow("openspec/changes") || matching * 2 > boxes.count && freeForm.taskHeadings.isEmpty
    else { return nil }
    return MarkdownLayout(.openSpec, .checklist, in: freeForm.listSections + numbered)
  }

  private var ralph: MarkdownLayout? {
    guard !Set(freeForm.listSections).isDisjoint(with: boxes.map(\.section)),
      document.fileName.hasSuffix("fix_plan.md") || document.title?.hasPrefix("Ralph Fix Plan") == true
    else { return nil }
    return MarkdownLayout(.ralph, .checklist, in: freeForm.listSections)
  }
}
