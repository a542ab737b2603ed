import Foundation
import MoaiCRDT
package import MoaiFlow

/// Decides which existing task each item of a plan is.
///
/// An unfinished task matches on weak evidence, because the import then overwrites it. A completed task needs strong
/// evidence, because a wrong match would report work as done that no agent has seen.
package struct PlanMatching {
  struct Known {
    let entry: PlanIndex.Entry
    let task: TaskStatus?
    var isCompleted: Bool { task?.record.state == .completed }
  }

  let items: [PlanItem]
  let known: [Known]
  let tasksByName: [String: TaskStatus]
  /// The name of each item's task or entry. Nil for a new item.
  var names: [String?]
  var taken: Set<String> = []
  /// One entry for each item, with the item's final name.
  private(set) var index: PlanIndex
  /// Set if the work that release 0.3.0 completed cannot be assigned to the items.
  var problem: PlanError?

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
