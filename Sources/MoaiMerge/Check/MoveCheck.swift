import MoaiCRDT

/// Holds a merged value to the law of identity across its lists (rule §3.12).
///
/// If both sides took an item from its list, neither may have put it elsewhere, or rewritten it, on its own. If both put it
/// into one list, it is there once. If a conflict holds one end of a move, the move is a conflict too.
enum MoveCheck {
  struct Violation {
    let item: ListChanges.Item
    /// Where each side has put the item. Nil if it removed the item.
    let destinations: Sides<ListChanges.Item?>
    /// Whether another conflict holds the item, so that the result can lack it at the winner's place.
    var isDisputed = false
  }

  /// Returns nil if the budget did not suffice.
  ///
  /// - Parameters:
  ///   - settled: the items whose place in their own list a conflict or a guess has decided.
  ///   - conflicts: the conflicts of the merge, whether or not a side has won them.
  static func violations(
    in result: StateValue?, of versions: Sides<StateValue?>, rules: MergeRules, at path: [UTF8String],
    settled: Set<StateValue>, conflicts: [MergeConflict] = [], budget: MergeBudget
  ) -> [Violation]? {
    let changes = [versions.stored, versions.written].map {
      ListChanges(from: versions.base, to: $0, rules: rules, at: path, budget: budget)
    }
    guard !changes[0].added.isEmpty || !changes[1].added.isEmpty else { return [] }
    let taken = Set(changes[0].removed).intersection(changes[1].removed).filter { !settled.contains($0.value) }
    let mayHaveMoves = !conflicts.isEmpty && changes.contains(where: \.mayMoveBetweenLists)
    guard mayHaveMoves || !taken.isEmpty else { return [] }
    guard budget.spend(changes[0].cost + changes[1].cost) else { return nil }
    let added = changes.map { Set($0.added) }
    // The counts of the items in the lists to which both sides have added the same item.
    var counts: [[ListChanges.Step]: [[StateValue: Int]]] = [:]
    func isDoubled(_ item: ListChanges.Item) -> Bool {
      if counts[item.list] == nil {
        counts[item.list] = [versions.stored, versions.written, result].map { value in
          Dictionary((value?.list(at: item.list)?.items ?? []).lazy.map { ($0, 1) }, uniquingKeysWith: +)
        }
      }
      let found = counts[item.list]?.map { $0[item.value] ?? 0 } ?? []
      return found[2] > max(found[0], found[1])
    }
    let found = changes.map { $0.destinations(of: taken) }
    guard budget.likeness > 0 || taken.isEmpty || added[0] == added[1] else { return nil }
    let disputed = mayHaveMoves ? disputedMoves(changes, conflicts: conflicts) : []
    var seen = Set(disputed.map(\.item))
    let undisputed: [Violation] = changes[0].removed.filter { taken.contains($0) && seen.insert($0).inserted }
      .compactMap { item in
        let own = found.map { $0[item].flatMap { $0.strength >= .most ? $0.item : nil } }
        let isOneSided = (0...1).contains { side in own[side].map { !added[1 - side].contains($0) } ?? false }
        // One ID in one list is one item, which the merge by IDs has handled.
        let isSameItem = item.id != nil && own[0]?.list == own[1]?.list
        // An item that keeps its name and its list was edited, not moved.
        let isEdited =
          item.value.name != nil && own.allSatisfy { $0?.list == item.list && $0?.value.name == item.value.name }
        guard isOneSided && !isSameItem && !isEdited || own[0] == own[1] && own[0].map(isDoubled) == true else {
          return nil
        }
        return Violation(item: item, destinations: Sides(base: item, stored: own[0], written: own[1]))
      }
    return undisputed + disputed
  }

  /// The moves to another list that begin or end in a conflict.
  private static func disputedMoves(_ changes: [ListChanges], conflicts: [MergeConflict]) -> [Violation] {
    let values = conflicts.flatMap { [$0.base, $0.stored, $0.written] }.compactMap(\.self)
    let held = Set(values.flatMap(\.outermostItems) + values.filter { $0.objectValue != nil })
    guard changes.contains(where: { ($0.removed + $0.added).contains { held.contains($0.value) } }) else { return [] }
    let removed = changes.map { Set($0.removed) }
    let found = zip(changes, removed).map { $0.destinations(of: $1).filter { $0.value.strength >= .most } }
    let counts = changes.map { Dictionary($0.siblings.lazy.map { ($0, 1) }, uniquingKeysWith: +) }
    var seen: Set<ListChanges.Item> = []
    return changes.flatMap(\.removed).compactMap { item in
      guard seen.insert(item).inserted, counts.allSatisfy({ $0[item.value] ?? 1 == 1 }) else { return nil }
      let own = (0...1).map { side in
        removed[side].contains(item) ? found[side][item]?.item : item.with(changes[side].edited[item] ?? item.value)
      }
      let places = [item] + own.compactMap(\.self)
      guard item.id == nil || own[0]?.list != own[1]?.list, places.contains(where: { $0.list != item.list }),
        places.contains(where: { held.contains($0.value) })
      else { return nil }
      return Violation(item: item, destinations: Sides(base: item, stored: own[0], written: own[1]), isDisputed: true)
    }
  }
}

extension StateValue {
  /// The items of the value's lists, without those of lists inside an item.
  fileprivate var outermostItems: [StateValue] {
    arrayValue ?? objectValue?.fields.flatMap(\.value.outermostItems) ?? []
  }
}
