/// Derives the order of a Markdown plan from its phases, its numbers and its `[P]` marks.
struct MarkdownOrder {
  private enum Node: Hashable {
    case section(Int)
    case task(Int)
  }

  private let plan: MarkdownPlan
  /// In the order of the file. Sections without tasks are omitted.
  private var children: [Node: [Node]] = [:]
  /// For a phase's section, the item that represents the phase in a checklist of phases. It follows the phase's tasks.
  private var phaseItems: [Int: Int] = [:]
  /// The tasks whose titles start with numbers that count up, such as `06-01` and `06-02`.
  private var series: Set<Int> = []

  init(_ plan: MarkdownPlan) {
    self.plan = plan
    let withTasks = Set(plan.tasks.flatMap { plan.sections[$0.section].lineage })
    if plan.dialect.isPlainMarkdown, case let items = plan.phaseItems.filter({ plan.tasks[$0.task].parent == nil }),
      items.contains(where: { withTasks.contains($0.section) })
    {
      for (task, section) in items { phaseItems[section] = task }
    }
    let moved = Set(phaseItems.values)
    var places: [(line: Int, task: Int?, section: Int)] = phaseItems.keys.map {
      (plan.sections[$0].heading?.number ?? 0, nil, $0)
    }
    for (position, task) in plan.tasks.enumerated() where !moved.contains(position) {
      if let parent = task.parent {
        children[.task(parent), default: []].append(.task(position))
      } else {
        places.append((task.line.number, position, task.section))
      }
    }
    var known: Set<Int> = []
    for (_, task, owner) in places.sorted(by: { $0.line < $1.line }) {
      if let task { children[.section(owner), default: []].append(.task(task)) }
      for section in plan.sections[owner].lineage where known.insert(section).inserted {
        if let parent = plan.sections[section].parent {
          children[.section(parent), default: []].append(.section(section))
        }
      }
    }
    series = Set(children.values.flatMap { MarkdownOrder.series(among: MarkdownOrder.tasks(in: $0), of: plan) })
  }

  var order: PlanOrder { order(of: .section(0)) }

  private func order(of node: Node) -> PlanOrder {
    let nodes = children[node] ?? []
    var stages: [[PlanOrder]] = []
    let isOrdered = areSteps(nodes) && !allowsAnyOrder(node)
    for (index, child) in nodes.enumerated() {
      if index == 0 || isOrdered && !(overlaps(child) && overlaps(nodes[index - 1])) { stages.append([]) }
      stages[stages.count - 1].append(order(of: child))
    }
    if case .task(let position) = node { stages.append([.item(position)]) }
    if case .section(let position) = node, let item = phaseItems[position] { stages.append([order(of: .task(item))]) }
    return .sequence(stages.map { .parallel($0) })
  }

  /// The first of three or more open items that run in parallel only because they have no numbers, although they
  /// are the parts of one task or phase.
  func firstUnorderedStep(among items: [PlanItem]) -> Int? {
    guard !isSequential else { return nil }
    return children.compactMap { node, nodes -> Int? in
      if case .section(let position) = node, plan.sections[position].label == nil { return nil }
      let unordered = MarkdownOrder.tasks(in: nodes).filter {
        items[$0].isOpen && !plan.tasks[$0].isParallel && stepNumber($0) == nil
      }
      return unordered.count > 2 && !allowsAnyOrder(node) ? unordered[0] : nil
    }.min()
  }

  private static func tasks(in nodes: [Node]) -> [Int] {
    nodes.compactMap { if case .task(let position) = $0 { position } else { nil } }
  }

  /// The siblings whose leading groups of digits count up, whatever separates the groups.
  private static func series(among siblings: [Int], of plan: MarkdownPlan) -> [Int] {
    let numbered = siblings.compactMap { position -> (position: Int, groups: [Int])? in
      let word = plan.tasks[position].text.undecorated.drop { $0 == "`" || $0 == "[" }.prefix { !$0.isWhitespace }
      let groups = word.split { !$0.isLetter && !$0.isNumber }.prefix(while: \.isDigits)
      // A year starts a date.
      guard word.first?.isNumber == true, let first = groups.first, first.count < 4 else { return nil }
      return (position, groups.compactMap { Int($0) })
    }
    let pairs = zip(numbered, numbered.dropFirst()).map { ($0.groups, $1.groups) }
    let hasSuccessor = pairs.contains { $0.dropLast() == $1.dropLast() && ($1.last ?? 0) - ($0.last ?? 0) == 1 }
    // Single numbers such as "401 page" and "402 page" are names, unless they start at the beginning.
    guard hasSuccessor, pairs.allSatisfy({ $0.lexicographicallyPrecedes($1) }),
      numbered[0].groups.count > 1 || numbered[0].groups[0] <= 1
    else { return [] }
    return numbered.map(\.position)
  }

  private var isSequential: Bool { plan.dialect.isSequential || plan.dialect == .cursor }

  private func areSteps(_ nodes: [Node]) -> Bool {
    if isSequential { return true }
    var phases: [ItemLabel] = []
    var numbered = 0
    for node in nodes {
      switch node {
      case .task(let position): if stepNumber(position) != nil { numbered += 1 }
      case .section(let position):
        let section = plan.sections[position]
        if let label = section.label, label.kind != .number || label.parentNumber != nil || !plan.document.isCollection
        {
          phases.append(label)
        }
        if section.heading?.isNumberedItem == true { numbered += 1 }
      }
    }
    // A list of releases can have the newest first.
    if phases.count > 1 { return !phases[phases.count - 1].values.lexicographicallyPrecedes(phases[0].values) }
    // The numbers of the tasks can continue from one section to the next.
    let firsts = nodes.compactMap(firstNumber)
    return numbered > 1 || firsts.count > 1 && Set(firsts).count == nodes.count
  }

  /// In a plain checklist, `task1` is only a name, and `Fix #12` refers to an issue.
  private func stepNumber(_ position: Int) -> String? {
    let task = plan.tasks[position]
    if task.number == nil, series.contains(position) { return String(task.text.prefix { !$0.isWhitespace }) }
    guard case .item(let listNumber) = task.line.kind, let label = task.label else { return task.number }
    let isName = label.rest.isEmpty && [.id, .task].contains(label.kind)
    let isReference = ["fix", "change", "pr", "story"].contains(task.text.prefix(while: \.isLetter).lowercased())
    return isName || isReference ? listNumber.map { String($0) } : task.number
  }

  private func firstNumber(_ node: Node) -> String? {
    if case .task(let position) = node { return stepNumber(position) }
    return children[node]?.first.flatMap(firstNumber)
  }

  private func overlaps(_ node: Node) -> Bool {
    switch node {
    case .task(let position): plan.tasks[position].isParallel || !isSequential && stepNumber(position) == nil
    case .section(let position): plan.sections[position].title.contains("[P]")
    }
  }

  /// Whether the heading ends with "(parallel)", or the text says that all its steps are independent.
  private func allowsAnyOrder(_ node: Node) -> Bool {
    guard case .section(let position) = node, ![.specKit, .superpowers, .ralphex].contains(plan.dialect) else {
      return false
    }
    let title = plan.sections[position].title
    let remark = title.drop { $0 != "(" }.words
    if ["parallel", "parallelizable", "independent"].contains(remark.last) || remark.suffix(2) == ["any", "order"] {
      return !remark.contains("not") && !remark.contains("cannot")
    }
    let introduction = [position, plan.sections[position].label == nil ? plan.sections[position].parent : nil]
    return introduction.flatMap { $0.flatMap { plan.context[$0] } ?? [] }.contains { line in
      let words = line.content.prefix(200).words
      let text = words.joined(separator: " ")
      return line.kind == .text
        && words.prefix(4).contains(where: ["these", "steps", "tasks", "items", "phases"].contains)
        && ["in any order", "in parallel", "are independent"].contains { text.contains($0) }
        && !words.contains {
          ["not", "never", "cannot", "t", "marked", "some", "within", "each", "except", "unless"].contains($0)
            || $0.contains(where: \.isNumber)
        }
    }
  }
}
