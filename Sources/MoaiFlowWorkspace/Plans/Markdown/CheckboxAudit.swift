/// Accounts for each checkbox of a Markdown plan, after its tasks have been chosen.
///
/// A box is an open task, a part of a task, or context. The audit finds the boxes for which the file says otherwise.
struct CheckboxAudit {
  private static let placement = "a checkbox is read only as [ ] or [x] at the start of a list item or a heading"

  private let plan: MarkdownPlan
  private let items: [PlanItem]
  /// The lines that belong to no task and have a box, in the order of the file.
  private let unread: [MarkdownLine]
  private var document: MarkdownDocument { plan.document }

  init(_ plan: MarkdownPlan, items: [PlanItem]) {
    self.plan = plan
    self.items = items
    unread = plan.context.values.joined().filter { $0.checkbox != nil || $0.hasOpenBox }.sorted {
      $0.number < $1.number
    }
  }

  /// Where the open boxes are that no agent will be asked to complete, and the open tasks that may be finished.
  var remarks: [String] {
    let inClosedTasks = zip(plan.tasks, items).filter { $1.state == .done }.flatMap(\.0.body)
    let counts = [("context, not tasks", unread), ("inside finished tasks", inClosedTasks)].compactMap { role, lines in
      let open = lines.filter(\.hasOpenBox)
      return open.first.map { "Open checkboxes that are \(role): \(open.count), starting at \($0.place)." }
    }
    let hints = [
      ignoredCheck.map { "The checkbox at \($0.place) was ignored, because \(CheckboxAudit.placement)." },
      hintOfClosing.map { "The item at \($0.place) counts as open, although its title or heading has a status." },
    ]
    return counts + hints.compactMap(\.self)
  }

  /// The first open task whose title has a checked box in a place where it is not read, as in `- Parser [x]`.
  var ignoredCheck: MarkdownLine? {
    let boxes = zip(plan.tasks, items).compactMap { task, item in
      task.line.checkbox == nil ? Checkbox.isChecked(anywhereIn: task.text).map { (task.line, $0 && item.isOpen) } : nil
    }
    // A single title with a box is about boxes.
    return boxes.count > 1 ? boxes.first(where: \.1)?.0 : nil
  }

  /// Boxes that are probably tasks, although they were not read as tasks.
  var omission: PlanError? {
    if let line = ignoredCheck { return PlanError(choosing: line.place, CheckboxAudit.placement) }
    let unexplained = unread.filter { !document.explainsCheckboxes(in: $0.section) }
    let misplaced = unexplained.filter { $0.checkbox == nil && Checkbox(decoratedAtStartOf: $0.content) == nil }
    let read = plan.tasks.reduce(0) { $0 + max(1, $1.body.count(where: \.isCheckboxItem)) }
    // A table of progress has up to one box for each task.
    if misplaced.count > read { return PlanError(choosing: misplaced[0].place, CheckboxAudit.placement) }
    guard plan.layout.structure != .checklist, unexplained.count > read, Set(unexplained.map(\.section)).count > 2
    else {
      return nil
    }
    return PlanError(
      choosing: unexplained[0].place, "most checkboxes, starting with this one, are outside the detected tasks")
  }

  /// The first open task that the file also marks as finished.
  var contradiction: (place: String, problem: String)? {
    let finished = finishedSections
    let checked = plan.checkedRepetitions
    for (position, task) in plan.tasks.enumerated() where items[position].isOpen {
      if let line = checked[position] { return (task.line.place, "this task is open, but \(line.place) checks it off") }
      if task.line.checkbox != nil, let mark = plan.sections[task.section].lineage.compactMap({ finished[$0] }).first {
        return (task.line.place, "this item is unchecked, but \(mark) marks its section as finished")
      }
    }
    return nil
  }

  /// The first unchecked item with a mark that is often not a status, as in "Show orders (archived)" or "Tasks ✅".
  private var hintOfClosing: PlanItem? {
    guard contradiction == nil else { return nil }
    let marked = plan.sections.map { HeadingMeaning.state(markedIn: $0.title.undecorated) == .done }
    return zip(plan.tasks, items).first { task, item in
      guard item.isOpen, task.line.checkbox != nil else { return false }
      let call = task.text[..<(task.text.lastIndex(of: "(") ?? task.text.startIndex)]
      let endsWithCode = task.text.last == "`" || call.last?.isLetter == true
      return !endsWithCode && HeadingMeaning.state(remarkedIn: task.text) ?? .open != .open
        || plan.sections[task.section].lineage.contains { marked[$0] }
    }?.1
  }

  /// For each finished section, the place that says so.
  private var finishedSections: [Int: String] {
    let sections = document.sections
    var finished: [Int: String] = [:]
    for (task, section) in plan.phaseItems where items[task].state == .done { finished[section] = items[task].place }
    let begun = Set(document.lines.filter { $0.checkbox?.isChecked == true }.flatMap { sections[$0.section].lineage })
    for (position, section) in sections.enumerated() {
      let place = section.heading?.place ?? "the status line"
      let lines = plan.context[position] ?? []
      // A check mark is often only an ornament, unless it follows a phase's title, or the phase has checked items.
      let title = begun.contains(position) ? section.title : section.title.undecorated
      let state = section.label == nil ? HeadingMeaning.state(remarkedIn: title) : HeadingMeaning.state(markedIn: title)
      // "Status: complete, ready to implement" describes the document instead of the work.
      let bareStatus = lines.prefix(6).filter { $0.content.words.count { !$0[...].isDigits } == 2 }.statedStatus
      if section.meaning == .finished || state == .done || bareStatus == .done { finished[position] = place }
      if section.title.words == ["status"], let parent = section.parent,
        let status = lines.first(where: { $0.kind != .blank }), PlanItem.State(status: String(status.content)) == .done
      {
        finished[parent] = status.place
      }
    }
    return finished
  }
}
