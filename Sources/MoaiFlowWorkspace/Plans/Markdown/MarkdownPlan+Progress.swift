/// Links headings to the checklist that repeats them to track their progress.
extension MarkdownPlan {
  /// The checklist items such as `Phase 2: Parser` whose phase also has a heading, each with that heading's section.
  var phaseItems: [(task: Int, section: Int)] {
    guard layout.structure == .checklist else { return [] }
    return MarkdownPlan.pairs(items: tasks.map(\.text), headings: document.sections.map(\.title))
      .filter { sections[$1].label?.kind == .phase && !sections[tasks[$0].section].lineage.contains($1) }
      .map { (task: $0, section: $1) }
  }

  /// For the position of each task that is a heading, the checked item that repeats its label and title.
  var checkedRepetitions: [Int: MarkdownLine] {
    guard layout.structure == .headings else { return [:] }
    let lines = context.values.joined().filter(\.isCheckboxItem)
    let titles = lines.map { $0.checkbox?.rest.unbolded ?? "" }
    var checked: [Int: MarkdownLine] = [:]
    for (item, task) in MarkdownPlan.pairs(items: titles, headings: tasks.map(\.text))
    where lines[item].checkbox?.isChecked == true {
      // A manual test can have a "Step 1" of its own.
      let starts = [titles[item], tasks[task].text].map { ItemLabel($0.undecorated)?.rest.words.prefix(2) ?? [] }
      if zip(starts[0], starts[1]).allSatisfy(==) { checked[task] = lines[item] }
    }
    return checked
  }

  /// The positions of the titles with the same label, such as `Task 2`, if it occurs once on each side.
  private static func pairs(items: [Substring], headings: [Substring]) -> [(item: Int, heading: Int)] {
    func key(_ title: Substring) -> String? {
      let text = title.undecorated
      guard let label = ItemLabel(text), label.kind != .number, label.isCertain else { return nil }
      return text.prefix(while: \.isLetter).lowercased() + label.number
    }
    let byKey = Dictionary(grouping: headings.indices) { key(headings[$0]) }
    let groups = Dictionary(grouping: items.indices) { key(items[$0]) }
    return groups.compactMap { key, positions -> (item: Int, heading: Int)? in
      guard key != nil, positions.count == 1, let found = byKey[key], found.count == 1 else { return nil }
      return (positions[0], found[0])
    }.sorted { $0.item < $1.item }
  }
}
