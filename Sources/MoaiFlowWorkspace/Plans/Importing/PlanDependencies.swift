import MoaiFlow

/// Combines a plan's stated dependencies and its implied order into dependencies between tasks.
struct PlanDependencies {
  /// The most tasks that one task of a wide phase waits for on behalf of the next phase.
  private static let groupSize = 48

  /// The positions that each item's task waits for.
  private(set) var needs: [[Int]]

  /// - Parameter states: the state of each item's task, if it has one.
  init(_ document: PlanDocument, states: [TaskState?]) {
    let items = document.items
    let progress = zip(items, states).map { item, state -> PlanOrder.Progress in
      state == .completed ? .completed : item.isOpen || state == .leased ? .pending : .absent
    }
    // A task that the user has cancelled blocks only the items that name it.
    needs = document.impliedOrder.predecessors(given: zip(progress, states).map { $1 == .cancelled ? .absent : $0 })
    var stated = items.map { _ in [Int]() }
    var ranks = Array(items.indices)
    for (rank, position) in document.order.enumerated() {
      ranks[position] = rank
      stated[position] = Array(
        Set(
          items[position].needs.flatMap { items[$0].state == .group ? stated[$0] : progress[$0] == .absent ? [] : [$0] }
        ))
    }
    // The tasks of one phase have the same dependencies, which are reduced once.
    var reduced: [[Int]: [Int]] = [:]
    for position in document.order.reversed() {
      let all = items[position].isOpen ? needs[position] + stated[position] : []
      let room = PlanDocument.dependencyLimit - items[position].references.count
      guard all.count > room else {
        needs[position] = Set(all).sorted()
        continue
      }
      if reduced[all]?.count ?? .max > room {
        let pending = Set(all).filter { progress[$0] == .pending }.sorted { ranks[$0] < ranks[$1] }
        let completed = Set(all).filter { progress[$0] == .completed }.sorted()
        let kept = reduce(pending, to: room) { states[$0] != .leased && states[$0] != .cancelled }
        reduced[all] = (kept + completed.suffix(max(0, room - kept.count))).sorted()
      }
      needs[position] = reduced[all] ?? []
    }
  }

  /// Makes the last task of a group wait for the others, so that it can represent them. That task is reduced later.
  private mutating func reduce(_ sorted: [Int], to room: Int, canWait: (Int) -> Bool) -> [Int] {
    var kept: [Int] = []
    var rest = (sorted.filter { !canWait($0) } + sorted.filter(canWait))[...]
    while kept.count + rest.count > room, !rest.isEmpty {
      let group = rest.prefix(PlanDependencies.groupSize)
      rest = rest.dropFirst(group.count)
      guard let last = group.last, canWait(last) else {
        kept += group
        continue
      }
      needs[last] += group.dropLast()
      kept.append(last)
    }
    return kept + rest
  }
}
