/// Derives the order of a Markdown plan from its phases, its numbers and its `[P]` marks.
struct MarkdownOrder {
  private enum Node: Hashable {
    case section(Int)
    case task(Int)
  }

  private let plan: MarkdownPlan
  /// In the order of the file. Sections without tasks are omitted.
  private var children: [Node: [Node]] = [:]

  init(_ plan: MarkdownPlan) {
    self.plan = plan
    var known: Set<Int> = []
    for (position, task) in plan.tasks.enumerated() {
      children[task.parent.map(Node.task) ?? .section(task.section), default: []].append(.task(position))
      for section in plan.sections[task.section].lineage where known.insert(section).inserted {
        if let parent = plan.sections[section].parent {
          children[.section(parent), default: []].append(.section(section))
        }
      }
    }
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
    return .sequence(stages.map { .parallel($0) })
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
