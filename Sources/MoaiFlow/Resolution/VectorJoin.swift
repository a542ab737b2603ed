import MoaiCRDT

/// The writes that no other write has seen (rule §3.6), each with the input that made it.
///
/// It visits the writes in descending order of their clocks, so a write can be superseded only by one that is already
/// kept. For N writes with M clock entries each, that takes O(M N log N) if each agent counts only its own writes.
struct VectorJoin {
  struct Candidate {
    let element: VectorState.Element
    /// The index of the input whose own write this is. Nil if an input's state carried it.
    let source: Int?
  }

  /// In descending order of their clocks.
  private(set) var candidates: [Candidate] = []

  /// - Parameter isPreferred: whether to return the first input instead of the second, if both made the same write.
  init(_ writes: [Candidate], isPreferred: (Int, Int) -> Bool = { _, _ in false }) {
    var frontier = ClockFrontier()
    // The sort is stable, so the first of equal inputs wins.
    var rest = writes.sorted { $1.element.clock.isSortedBefore($0.element.clock) }[...]
    while let first = rest.first?.element {
      let sameClock = rest.prefix { $0.element.clock == first.clock }
      rest = rest.dropFirst(sameClock.count)
      guard frontier.insert(first.clock, writtenBy: first.agent) else { continue }
      var places: [StateValue: Int] = [:]
      for write in sameClock {
        if sameClock.count > 1, let place = places[write.element.value] {
          if write.replaces(candidates[place], isPreferred: isPreferred) { candidates[place] = write }
        } else {
          if sameClock.count > 1 { places[write.element.value] = candidates.count }
          candidates.append(write)
        }
      }
    }
  }

  var elements: [VectorState.Element] { candidates.map(\.element) }
}

extension VectorJoin.Candidate {
  /// Decides between two writes with the same clock and value.
  fileprivate func replaces(_ other: Self, isPreferred: (Int, Int) -> Bool) -> Bool {
    let order = VectorState.Element.stampOrder(element, other.element)
    guard order == 0, let source else { return order > 0 }
    return other.source.map { isPreferred(source, $0) } ?? true
  }
}

/// Concurrent clocks, indexed by agent.
private struct ClockFrontier {
  /// The clocks that have an entry for one agent.
  private struct Column {
    var highest: UInt64 = 0
    /// The first clock with the highest number.
    var leader = 0
    var clocks: [Int] = []
  }

  private var clocks: [VectorClock<UTF8String>] = []
  private var columns: [UTF8String: Column] = [:]
  private var highestSum: UInt128 = 0

  /// Adds a clock, unless one of the others covers it. The clock must be sorted before all earlier ones.
  mutating func insert(_ clock: VectorClock<UTF8String>, writtenBy agent: UTF8String) -> Bool {
    let sum = clock.entries.reduce(0) { $0 + UInt128($1.number) }
    if sum < highestSum, covers(clock, writtenBy: agent) { return false }
    for entry in clock.entries {
      if entry.number > columns[entry.id]?.highest ?? 0 {
        columns[entry.id, default: Column()].highest = entry.number
        columns[entry.id]?.leader = clocks.count
      }
      columns[entry.id]?.clocks.append(clocks.count)
    }
    clocks.append(clock)
    highestSum = max(highestSum, sum)
    return true
  }

  private func covers(_ clock: VectorClock<UTF8String>, writtenBy agent: UTF8String) -> Bool {
    var shortest: [Int]?
    for entry in clock.entries {
      guard let column = columns[entry.id], column.highest >= entry.number else { return false }
      if column.clocks.count < shortest?.count ?? .max { shortest = column.clocks }
    }
    // A write that has seen the agent's own entry has usually seen all that the agent had.
    if let leader = columns[agent]?.leader, clocks[leader].covers(clock) { return true }
    return shortest?.reversed().contains { clocks[$0].covers(clock) } ?? true
  }
}

extension VectorClock<UTF8String> {
  /// A total order that extends the causal one: the first agent whose numbers differ decides.
  fileprivate func isSortedBefore(_ other: Self) -> Bool {
    for (own, others) in zip(entries, other.entries) where own != others {
      return own.id == others.id ? own.number < others.number : others.id < own.id
    }
    return count < other.count
  }
}
