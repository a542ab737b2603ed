import MoaiCRDT
import MoaiFlow

extension PlanMatching {
  /// Matches the tasks of release 0.3.0, which stored no index and derived names from titles.
  mutating func matchFormerNames(in stored: StoredPlan) {
    let indexed = Set(known.map(\.entry.name))
    var candidates: [String: [Int]] = [:]
    for (position, item) in items.enumerated() {
      for name in item.formerNames { candidates[name, default: []].append(position) }
    }
    let tasks = stored.tasks.compactMap { task in task.specification.name.map { (name: $0, task: task) } }
    let kept = tasks.count { candidates[$0.name] != nil || taken.contains($0.name) }
    let hasNewStart =
      tasks.first.map {
        candidates[$0.name] == nil && !taken.contains($0.name) && !PlanMatching.isSimilar(items[0], to: $0.task)
      } == true
      && items[0].isOpen && !items[0].formerNames.contains { tasksByName[$0] != nil }
    let takesFinished = stored.index == nil && !(hasNewStart && kept * 2 <= min(tasks.count, items.count))
    let knownSections = Set(
      tasks.compactMap { candidates[$0.name] }.filter { $0.count == 1 }.map { items[$0[0]].section })
    var previous = -1
    for (name, task) in tasks
    where (takesFinished || !task.record.state.isSettled) && !indexed.contains(name) && !taken.contains(name) {
      var free = candidates[name, default: []].filter { names[$0] == nil }
      // A repeated title is identified by the other tasks, which were added in the order of the file.
      let hints: [(Int) -> Bool] = [
        { [items, tasksByName] in tasksByName[items[$0].formerNames.last ?? ""] == nil }, { $0 > previous },
        { [items] in items[$0].fields["payload"] == task.specification.payload },
        { [items] in knownSections.contains(items[$0].section) }, { [items] in !items[$0].isOpen },
      ]
      for hint in hints where free.contains(where: hint) { free = free.filter(hint) }
      if free.isEmpty, let next = items.indices.dropFirst(previous + 1).first, names[next] == nil,
        items[next].identity != .title,
        PlanMatching.isSimilar(items[next], to: task),
        !items[next].formerNames.contains(where: { tasksByName[$0] != nil })
      {
        free = [next]
      }
      guard let position = free.first else { continue }
      if free.count > 1, task.record.state == .completed, items[position].isOpen {
        problem = PlanError(
          items[position].place,
          "either this item or the one at \(items[free[1]].place) is a completed task; check off the one that is done")
      }
      names[position] = name
      taken.insert(name)
      previous = position
    }
  }

  /// Release 0.3.0 took some lists for tasks that are now descriptions. Their work must not be repeated unnoticed.
  mutating func findAbsorbedTasks(in stored: StoredPlan) {
    let titles = Set(
      stored.tasks.filter { $0.record.state == .completed && !taken.contains($0.specification.name ?? "") }.map(
        \.specification.label.words))
    guard !titles.isEmpty else { return }
    for (item, name) in zip(items, names)
    where item.isOpen && name == nil && item.fields["payload"] != item.fields["title"] {
      guard
        (item.fields["payload"]?.plainText ?? "").split(separator: "\n").contains(where: { titles.contains($0.words) })
      else { continue }
      problem = PlanError(
        item.place,
        "an earlier import completed items below this heading as separate tasks; to continue those, pass --structure list or checklist, or to run the headings, pass --structure headings"
      )
      return
    }
  }
}
