import Foundation
import MoaiCRDT
package import MoaiFlow

/// Decides which existing task each item of a plan is.
///
/// An unfinished task matches on weak evidence, because the import then overwrites it. A completed task needs strong
/// evidence, because a wrong match would report work as done that no agent has seen.
package struct PlanMatching {
  private struct Known {
    let entry: PlanIndex.Entry
    let task: TaskStatus?
    var isCompleted: Bool { task?.record.state == .completed }
  }

  private let items: [PlanItem]
  private let known: [Known]
  private let tasksByName: [String: TaskStatus]
  /// The name of each item's task or entry. Nil for a new item.
  private var names: [String?]
  private var taken: Set<String> = []
  /// One entry for each item, with the item's final name.
  private(set) var index: PlanIndex
  /// Set if the work that release 0.3.0 completed cannot be assigned to the items.
  private(set) var problem: PlanError?

  package init(_ document: PlanDocument, to stored: StoredPlan) {
    let byName = Dictionary(stored.tasks.compactMap { task in task.specification.name.map { ($0, task) } }) { $1 }
    items = document.items
    tasksByName = byName
    known = (stored.index?.entries ?? []).map { Known(entry: $0, task: byName[$0.name]) }.filter {
      $0.task != nil || $0.entry.state == .closed
    }
    index = PlanIndex(title: PlanMatching.place([document.title ?? ""]), entries: PlanMatching.entries(of: document))
    names = items.map { $0.identity == .name ? $0.name : nil }
    taken = Set(names.compactMap(\.self))
    if let old = stored.index { matchEntries(of: old) }
    matchFormerNames(in: stored)
    if stored.index == nil, !document.hasChosenStructure { findAbsorbedTasks(in: stored) }
    var unique = UniqueNames(taken: taken.union(byName.keys))
    for (position, item) in items.enumerated() {
      index.entries[position].name = names[position] ?? unique.take(item.name)
    }
  }

  func task(of position: Int) -> TaskStatus? { tasksByName[index.entries[position].name] }

  /// The tasks that have an open item in the file.
  package var openTasks: [TaskStatus] { items.indices.filter { items[$0].isOpen }.compactMap(task) }

  private mutating func matchEntries(of old: PlanIndex) {
    let items = items
    let entries = index.entries
    let isAnotherPlan = isAnotherPlan(than: old)
    let oldIDs = Set(old.entries.map(\.id))
    let newIDs = Set(entries.map(\.id))
    let oldSections = Dictionary(grouping: old.entries, by: \.place).mapValues { Set($0.map(\.title)) }
    let newSections = Dictionary(grouping: entries, by: \.place).mapValues { Set($0.map(\.title)) }

    /// - Parameter isSure: whether an open item is the same work as a completed task.
    func match(by key: (PlanIndex.Entry) -> String, among positions: [Int], isSure: (Int, Known) -> Bool) {
      var free = Dictionary(grouping: known.filter { !taken.contains($0.entry.name) }) { key($0.entry) }
      free[""] = nil
      for position in positions where names[position] == nil {
        let key = key(entries[position])
        let found = free[key]?.firstIndex { other in
          if isAnotherPlan {
            return other.task?.record.state.isSettled == false && other.entry.title == entries[position].title
          }
          return !other.isCompleted || !items[position].isOpen || isSure(position, other)
        }
        guard let found, let name = free[key]?.remove(at: found).entry.name else { continue }
        names[position] = name
        taken.insert(name)
      }
    }
    // Renumbering reuses IDs. An ID that replaces a deleted one belongs to a new item.
    func hasNoNewID(_ position: Int, _ other: Known) -> Bool {
      guard case .id = items[position].identity, !other.entry.id.isEmpty else { return true }
      return oldIDs.contains(entries[position].id) || newIDs.contains(other.entry.id)
    }
    func hasSameText(_ position: Int, _ other: Known) -> Bool {
      items[position].fields["payload"] == other.task?.specification.payload
    }

    let closed = items.indices.filter { !items[$0].isOpen }
    let all = closed + items.indices.filter { items[$0].isOpen }
    match(by: { $0.state == .open ? "" : $0.title + $0.place }, among: closed, isSure: hasNoNewID)
    match(by: { $0.title + $0.id + $0.place }, among: all, isSure: hasSameText)
    match(by: { $0.title + $0.place }, among: all) { hasNoNewID($0, $1) && hasSameText($0, $1) }
    match(by: { $0.title + $0.place }, among: all, isSure: hasNoNewID)
    match(by: \.title, among: all) { position, other in
      let place = entries[position].place
      let shared = oldSections[other.entry.place, default: []].intersection(newSections[place, default: []])
      let isRenamed =
        newSections[other.entry.place] == nil && oldSections[place] == nil
        && (shared.count > 1 || PlanMatching.isVariant(place, of: other.entry.place))
      // A specific text has moved. A short one, such as "Write tests", gets its meaning from its section.
      let isSpecific =
        hasSameText(position, other) && items[position].fields["payload"]?.plainText.prefix(200).words.count ?? 0 > 4
      return hasNoNewID(position, other) && (isRenamed || isSpecific)
    }
    match(by: \.id, among: all) { position, other in
      if case .id = items[position].identity { return true }
      return entries[position].place == other.entry.place
        && (hasSameText(position, other) || PlanMatching.isSimilar(items[position], to: other.task))
    }
  }

  /// Whether the file was reused for other work, which can repeat IDs and titles.
  private func isAnotherPlan(than old: PlanIndex) -> Bool {
    let listed = known.filter { $0.entry.state != .withdrawn }
    let titles = Set(listed.map(\.entry.title))
    let byID = Dictionary(listed.filter { !$0.entry.id.isEmpty }.map { ($0.entry.id, $0) }) { $1 }
    let hasNewTitle = !PlanMatching.isVariant(index.title, of: old.title)
    // "Release 2.0" repeats the steps of "Release 1.0".
    let numbers = [index.title, old.title].map { $0.filter(\.isNumber) }
    let isFinished = listed.allSatisfy { $0.task?.record.state.isSettled != false }
    if isFinished,
      hasNewTitle && !titles.contains(index.entries[0].title) || !numbers.contains("") && numbers[0] != numbers[1]
    {
      return true
    }
    let kept = index.entries.indices.filter { position in
      titles.contains(index.entries[position].title)
        || !hasNewTitle
          && byID[index.entries[position].id].map { PlanMatching.isSimilar(items[position], to: $0.task) } == true
    }
    guard let first = listed.first, kept.count * 2 <= min(listed.count, items.count) else { return false }
    let hasNewStart =
      kept.first != 0 && !PlanMatching.isSimilar(items[0], to: first.task)
      && !index.entries.contains { $0.title == first.entry.title } && !taken.contains(first.entry.name)
    return hasNewTitle || listed.count > 1 && hasNewStart && (kept.isEmpty || byID.isEmpty)
  }

  /// Matches the tasks of release 0.3.0, which stored no index and derived names from titles.
  private mutating func matchFormerNames(in stored: StoredPlan) {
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
  private mutating func findAbsorbedTasks(in stored: StoredPlan) {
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

  private static func entries(of document: PlanDocument) -> [PlanIndex.Entry] {
    var places: [Int: String] = [:]
    return document.items.map { item in
      var entry = PlanIndex.Entry(name: item.name, state: item.isOpen ? .open : .closed)
      let title = item.fullTitle.precomposedStringWithCanonicalMapping
      entry.title = PlanIndex.digest(title.words.isEmpty ? title : title.words.joined(separator: " "))
      switch item.identity {
      case .id(let id), .number(let id): entry.id = PlanIndex.digest(id)
      case .name, .title: break
      }
      let headings = sequence(first: item.section) { document.sections[$0].parent }
      entry.place = places[item.section] ?? place(headings.map { document.sections[$0].heading })
      places[item.section] = entry.place
      if let parent = item.parent { entry.place = place([document.items[parent].title, entry.place]) }
      return entry
    }
  }

  private static func place(_ headings: [String]) -> String {
    var room = 100
    let words = headings.flatMap(\.precomposedStringWithCanonicalMapping.words).map { String($0.prefix(20)) }
    return words.prefix { word in
      room -= word.utf8.count + 1
      return room >= 0
    }.joined(separator: " ")
  }

  /// Whether one heading only adds words to the other, as "Cart (done)" does, or has another number.
  private static func isVariant(_ place: String, of other: String) -> Bool {
    let words = [place, other].map { Set($0.words.filter { !$0[...].isDigits }) }
    return words[0].isSubset(of: words[1]) || words[1].isSubset(of: words[0])
  }

  /// Whether the titles share most of their pairs of letters.
  package static func isSimilar(_ item: PlanItem, to task: TaskStatus?) -> Bool {
    let pairs = [item.title, task?.specification.label ?? ""].map { title in
      let letters = Array(title.words.joined())
      return Set(zip(letters, letters.dropFirst()).map { [$0, $1] })
    }
    return pairs[0].intersection(pairs[1]).count * 10 > (pairs[0].count + pairs[1].count) * 3
  }
}
