import MoaiCRDT

// Items that move between the lists of one value. Each list merges by itself, so a move looks like a removal there.
extension Merger {
  /// The most moved items that one merge follows or reports singly. Each costs a copy of its list.
  private static let movedItemLimit = 100

  /// Merges, and reports each item that would return after its removal, or be in two places or in none.
  mutating func mergeAndCheckMoves(_ versions: Sides<StateValue?>) -> StateValue? {
    let known = (conflicts: conflicts.count, dropped: dropped.count)
    var value = mergeParts(versions.base, versions.stored, versions.written)
    let settled = exchange(&decidedItems, with: [])
    let found = (conflicts[known.conflicts...] + dropped[known.dropped...]).map(\.item)
    guard exchange(&hasSharedRemoval, with: false) || !found.isEmpty else { return value }
    guard
      let violations = MoveCheck.violations(
        in: value, of: versions, rules: rules, at: path, settled: settled, conflicts: found, budget: budget),
      violations.count <= Merger.movedItemLimit
    else { return versions[conflict(.tooComplex, versions.base, versions.stored, versions.written)] }
    for violation in violations {
      // Both sides made this move, so there is nothing to decide.
      if violation.isDisputed, let item = violation.destinations.stored, item == violation.destinations.written {
        value = value?.keeping(item, asIn: versions.stored) ?? value
        continue
      }
      let source = versions.stored?.list(at: violation.item.list) ?? versions.base?.list(at: violation.item.list)
      let place = violation.destinations.stored.flatMap { versions.stored?.list(at: $0.list) }
      let items = violation.destinations.map { StateValue.array($0.map { [$0.value] } ?? []) }
      let winner = below(source?.path ?? [], place?.position ?? source?.position ?? []) {
        $0.conflict(.moved, items.base, items.stored, items.written)
      }
      if violation.isDisputed, let kept = violation.destinations[winner] {
        guard let restored = value?.keeping(kept, asIn: versions[winner]) else { continue }
        value = restored
      }
      guard let lost = violation.destinations[winner.other] else { continue }
      value = value?.replacing(lost.value, with: .none, at: lost.list[...]) ?? value
    }
    return value
  }

  /// If one side moved an item to another list while the other edited it, gives that edit to the moving side.
  ///
  /// - Returns: the new versions, and the edited items that have no ID. Nil if there is no such item.
  func carryingEditsOfMovedItems(_ versions: Sides<StateValue?>) -> (
    versions: Sides<StateValue?>, guesses: [ListChanges.Item]
  )? {
    guard sameChange != .refuse, !isRewind, budget.spend(MergeBudget.Cost.list),
      versions.base?.objectValue != nil || versions.base?.arrayValue != nil
    else {
      return nil
    }
    let changes = versions.map { ListChanges(from: versions.base, to: $0, rules: rules, at: path, budget: budget) }
    guard budget.spend(2 * (changes.stored.cost + changes.written.cost)) else { return nil }
    var carried = versions
    var guesses: [ListChanges.Item] = []
    var room = Merger.movedItemLimit
    for mover in MergeConflict.Side.allCases {
      let editor = changes[mover.other]
      let touched = Set(editor.removed).union(editor.edited.keys).intersection(changes[mover].removed)
      let moves = changes[mover].destinations(of: touched).filter {
        $1.item.list != $0.list && $1.strength == .sure
      }
      let rewrites = editor.destinations(of: Set(moves.keys.filter { $0.id == nil }))
      for item in changes[mover].removed where room > 0 {
        let rewrite = rewrites[item].flatMap { $0.strength == .sure && $0.item.list == item.list ? $0.item.value : nil }
        guard let moved = moves[item]?.item, let edited = editor.edited[item] ?? rewrite,
          item.id != nil || moved.value == item.value && !refusesGuesses,
          let merged = mergedWithoutFindings(
            Sides(base: item.value, stored: moved.value, written: edited), at: path(of: moved, in: versions[mover]),
            writtenAt: path(of: mover == .written ? moved : item, in: versions.written)),
          let first = carried[mover]?.replacing(moved.value, with: merged, at: moved.list[...]),
          let second = carried[mover.other]?.replacing(edited, with: item.value, at: item.list[...])
        else { continue }
        carried[mover] = first
        carried[mover.other] = second
        if item.id == nil { guesses.append(moved.with(merged)) }
        room -= 1
      }
    }
    return room == Merger.movedItemLimit ? nil : (carried, guesses)
  }

  mutating func noteGuesses(_ items: [ListChanges.Item], in value: StateValue?) {
    for item in items {
      guard let list = value?.list(at: item.list), let index = list.items.lastIndex(of: item.value) else { continue }
      noteGuess(.parentChanged, at: path + list.path, index: index, value: item.value)
    }
  }

  private func path(of item: ListChanges.Item, in value: StateValue?) -> [UTF8String] {
    path + (value?.list(at: item.list)?.path ?? []) + [ListSelector.segment(of: item.value, at: 0)]
  }

  /// Merges two edits of an item. Returns nil if that has a conflict or a guess.
  ///
  /// - Parameter writtenPath: where the written side has the item. The edit's rules refer to that path.
  private func mergedWithoutFindings(
    _ item: Sides<StateValue?>, at path: [UTF8String], writtenAt writtenPath: [UTF8String]
  ) -> StateValue? {
    var inner = Merger(sameChange: sameChange) { _ in nil }
    inner.rules = rules.adding(rules.editRules.moved(from: writtenPath, to: path))
    inner.countsRepeats = countsRepeats
    inner.budget = budget
    inner.path = path
    let merged = inner.mergeAndCheckMoves(item)
    return inner.conflictCount == 0 && inner.combined.isEmpty ? merged : .none
  }
}
