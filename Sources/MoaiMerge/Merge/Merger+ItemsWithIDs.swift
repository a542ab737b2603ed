import MoaiCRDT

extension Merger {
  /// Merges lists item by item, with moves. Returns nil unless every item of each list has its own `id`, or its
  /// own value in the field that a rule names.
  mutating func mergeByID(_ base: [StateValue], _ stored: [StateValue], _ written: [StateValue]) -> [StateValue]? {
    let field = rule.itemField
    guard let baseIDs = base.itemIDs(in: field), let storedIDs = stored.itemIDs(in: field),
      let writtenIDs = written.itemIDs(in: field)
    else { return nil }
    // From here on, an ID is its position in `ids`.
    var ids: [StateValue] = []
    var numbers: [StateValue: Int] = [:]
    let orders = Sides(base: baseIDs, stored: storedIDs, written: writtenIDs).map { side in
      side.map { id in
        if let known = numbers[id] { return known }
        numbers[id] = ids.count
        ids.append(id)
        return ids.count - 1
      }
    }
    let places = orders.map { order in
      var places = [Int?](repeating: nil, count: ids.count)
      for (index, id) in order.enumerated() { places[id] = index }
      return places
    }
    var items = [StateValue?](repeating: .none, count: ids.count)
    // The stored index that follows the last base item, which is where the stored side removed an item.
    var gap = 0
    for id in ids.indices {
      let versions = Sides(
        base: places.base[id].map { base[$0] }, stored: places.stored[id].map { stored[$0] },
        written: places.written[id].map { written[$0] })
      items[id] = mergeItem(versions, storedAt: places.stored[id] ?? gap)
      if let index = places.stored[id] { gap = index + 1 }
    }
    let isShared = ids.indices.map { places.base[$0] != nil && places.stored[$0] != nil && places.written[$0] != nil }
    let kept = orders.map { $0.filter { items[$0] != .none } }
    return mergeOrder(kept, isShared: isShared, ids: ids).compactMap { items[$0] }
  }

  private mutating func mergeItem(_ item: Sides<StateValue?>, storedAt index: Int) -> StateValue? {
    guard let any = item.stored ?? item.written ?? item.base else { return .none }
    let isInAll = item.base != .none && item.stored != .none && item.written != .none
    if !isInAll, item.base == item.written { return item.stored }
    if !isInAll, item.base == item.stored { return item.written }
    let step: PathStep = item.stored == .none ? .gap(before: index) : .index(index)
    return within(ListSelector.segment(of: any, at: index), step) { merger in
      if merger.countsRepeats, item.stored == .none, item.written == .none {
        _ = merger.conflict(.sameChange, item.base, .none, .none)
        return .none
      }
      if isInAll || item.stored == item.written { return merger.merge(item.base, item.stored, item.written) }
      // Two new items with one ID are two items, and a removed item cannot keep only some of its fields.
      let reason: MergeConflict.Reason = item.base == .none ? .changed : .removed
      return merger.conflict(reason, item.base, item.stored, item.written) == .stored ? item.stored : item.written
    }
  }

  /// Takes the order of the side that moved items, and puts the other side's new items after their neighbours.
  ///
  /// - Parameter isShared: by ID, whether all three lists have the item.
  private mutating func mergeOrder(_ orders: Sides<[Int]>, isShared: [Bool], ids: [StateValue]) -> [Int] {
    let shared = orders.map { $0.filter { isShared[$0] } }
    var leader: MergeConflict.Side = shared.written == shared.base ? .stored : .written
    if shared.stored != shared.base, shared.written != shared.base, shared.stored != shared.written {
      let lists = shared.map { StateValue.array($0.map { ids[$0] }) }
      leader = conflict(.moved, lists.base, lists.stored, lists.written)
    }
    // Base IDs ascend in base order, so the items that did not move are a longest ascending run.
    let order = leader == .stored ? shared.stored : shared.written
    var isAnchor = [Bool](repeating: false, count: ids.count)
    for index in shared.stored == shared.written ? Array(order.indices) : order.longestAscendingRun() {
      isAnchor[order[index]] = true
    }
    var followers: [Int?: [Int]] = [:]
    var isPlaced = isAnchor
    for (side, list) in [(MergeConflict.Side.stored, orders.stored), (.written, orders.written)] {
      var anchor: Int?
      for id in list {
        if isAnchor[id] { anchor = id }
        guard !isPlaced[id], side == leader || !isShared[id] else { continue }
        followers[anchor, default: []].append(id)
        isPlaced[id] = true
      }
    }
    var result = followers[nil] ?? []
    for anchor in order where isAnchor[anchor] {
      result.append(anchor)
      result += followers[anchor] ?? []
    }
    return result
  }
}
