import MoaiCRDT

/// Merges the order of siblings that have identities: the items of a list, or the parts below one parent.
///
/// Each stretch takes the order of the side that changed it, and new siblings go after their neighbours.
struct SiblingOrder {
  /// The siblings that all three versions have, in each version's order.
  let shared: Sides<[Int]>
  private let orders: Sides<[Int]>
  /// By sibling, its index in the shared base, or nil if it is not shared.
  private let ranks: [Int?]

  /// - Parameters:
  ///   - orders: the siblings that belong in the result, as each version orders them.
  ///   - count: the siblings are numbers below it.
  init(_ orders: Sides<[Int]>, count: Int) {
    var versions = [UInt8](repeating: 0, count: count)
    for order in orders.all { for sibling in order { versions[sibling] += 1 } }
    shared = orders.map { $0.filter { versions[$0] == 3 } }
    var ranks = [Int?](repeating: nil, count: count)
    for (rank, sibling) in shared.base.enumerated() { ranks[sibling] = rank }
    self.orders = orders
    self.ranks = ranks
  }

  /// Whether the sides reordered one stretch in different ways.
  var conflicts: Bool { shared.diverge && stretches.contains { range in shared.map { $0[range] }.diverge } }

  /// - Parameter winner: the side whose order a stretch takes if it ``conflicts``.
  func merged(preferring winner: MergeConflict.Side) -> [Int] {
    var order = shared.changed
    for range in shared.diverge ? stretches : [] {
      let parts = shared.map { $0[range] }
      order.replaceSubrange(range, with: parts.diverge ? parts[winner] : parts.changed)
    }
    let slots = [MergeConflict.Side.stored, .written].map { runs(of: $0, in: order) }
    var isPlaced = [Bool](repeating: false, count: ranks.count)
    var result: [Int] = []
    for slot in 0...order.count {
      if slot > 0 { result.append(order[slot - 1]) }
      if slots[0][slot].isEmpty, slots[1][slot].isEmpty { continue }
      for sibling in SiblingOrder.joining(slots[0][slot], slots[1][slot]) where !isPlaced[sibling] {
        isPlaced[sibling] = true
        result.append(sibling)
      }
    }
    return result
  }

  /// The shortest ranges of ``shared`` that hold the same siblings in all versions.
  private var stretches: [Range<Int>] {
    var stretches: [Range<Int>] = []
    var highest = 0
    for index in shared.base.indices {
      highest = max(highest, ranks[shared.stored[index]] ?? 0, ranks[shared.written[index]] ?? 0)
      if highest == index { stretches.append((stretches.last?.upperBound ?? 0)..<index + 1) }
    }
    return stretches
  }

  /// A side's new siblings, by the number of shared siblings that come before them in the result.
  private func runs(of side: MergeConflict.Side, in order: [Int]) -> [[Int]] {
    var runs = [[Int]](repeating: [], count: order.count + 1)
    let own = shared[side]
    guard own.count < orders[side].count else { return runs }
    let slots = own == order ? Array(0...order.count) : slots(after: own, in: order, of: side)
    var passed = 0
    for sibling in orders[side] {
      if ranks[sibling] == nil { runs[slots[passed]].append(sibling) } else { passed += 1 }
    }
    return runs
  }

  /// For each gap of a side's order, the gap of the merged order that takes its insertions.
  ///
  /// An insertion stays between two neighbours that are still adjacent. Otherwise it does not follow a sibling that
  /// the other side has moved, so an append stays at the end.
  private func slots(after own: [Int], in order: [Int], of side: MergeConflict.Side) -> [Int] {
    var positions = [Int](repeating: 0, count: ranks.count)
    for (index, sibling) in order.enumerated() { positions[sibling] = index }
    let places = own.map { positions[$0] }
    let unmoved = places.longestAscendingRun()
    var slots: [Int] = []
    var passed = 0
    for gap in 0...own.count {
      if passed < unmoved.count, unmoved[passed] < gap { passed += 1 }
      if gap > 0, gap < own.count, places[gap - 1] + 1 == places[gap] {
        slots.append(places[gap])
      } else if side == .stored {
        slots.append(passed == 0 ? 0 : places[unmoved[passed - 1]] + 1)
      } else {
        slots.append(passed == unmoved.count ? order.count : places[unmoved[passed]])
      }
    }
    return slots
  }

  /// The stored run and then the written run. A sibling that both have keeps its predecessors from each.
  private static func joining(_ stored: [Int], _ written: [Int]) -> [Int] {
    guard !stored.isEmpty, !written.isEmpty else { return stored + written }
    let positions = Dictionary(zip(written, 0...)) { first, _ in first }
    var joined: [Int] = []
    var done = 0
    for sibling in stored {
      if let position = positions[sibling], position >= done {
        joined += written[done..<position]
        done = position + 1
      }
      joined.append(sibling)
    }
    return joined + written[done...]
  }
}

extension [Int] {
  /// For each element, whether it has certainly moved: no longest ascending subsequence includes it. O(n log n).
  func certainMoves() -> [Bool] {
    func lengths(_ elements: [Int]) -> [Int] {
      var ends: [Int] = []
      return elements.map { element in
        let length = ends.partitioningIndex { $0 >= element }
        if length == ends.count { ends.append(element) } else { ends[length] = element }
        return length + 1
      }
    }
    let ending = lengths(self)
    let starting = lengths(reversed().map { -$0 }).reversed()
    let longest = ending.max() ?? 0
    return zip(ending, starting).map { $0 + $1 - 1 < longest }
  }
}
