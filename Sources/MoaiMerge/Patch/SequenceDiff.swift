import MoaiCRDT

/// A range of the old sequence, and the range of the new sequence that replaces it.
struct Hunk: Sendable, Equatable {
  var old: Range<Int>
  var new: Range<Int>
  /// True if the search gave up, so that the ranges may also hold equal elements.
  var isCoarse = false
}

/// Finds the differences between two sequences at a bounded cost.
///
/// It trims equal ends, anchors on the elements that occur once on both sides (patience diff), and searches the gaps
/// with Myers' algorithm ("An O(ND) Difference Algorithm and Its Variations", 1986). One instance shares a budget of
/// search steps between its calls. A gap that exceeds the budget becomes one coarse hunk.
struct SequenceDiff {
  /// The most insertions and removals that the search finds in one gap. Its memory grows with the square of this.
  private static let distanceLimit = 1_500
  private var budget = 6_000_000

  /// The hunks in ascending order. An insertion or removal that could be in several places is in the last one.
  mutating func hunks<Element: Hashable>(from old: [Element], to new: [Element]) -> [Hunk] {
    let changed = SequenceDiff.trimming(old, new, Hunk(old: old.indices, new: new.indices))
    if changed.old.isEmpty && changed.new.isEmpty { return [] }
    if changed.old.isEmpty || changed.new.isEmpty || changed.old.count == 1 && changed.new.count == 1 {
      return [changed]
    }
    var numbers = [Element: Int](minimumCapacity: min(changed.old.count + changed.new.count, 4_096))
    func number(of element: Element) -> Int {
      if let known = numbers[element] { return known }
      numbers[element] = numbers.count
      return numbers.count - 1
    }
    let left = old[changed.old].map(number)
    let right = new[changed.new].map(number)
    let found = search(left, right, kinds: numbers.count).map { hunk in
      Hunk(
        old: hunk.old.shifted(by: changed.old.lowerBound), new: hunk.new.shifted(by: changed.new.lowerBound),
        isCoarse: hunk.isCoarse)
    }
    return SequenceDiff.slidingDown(found, old, new)
  }

  private static func trimming<Element: Equatable>(_ old: [Element], _ new: [Element], _ hunk: Hunk) -> Hunk {
    let shorter = min(hunk.old.count, hunk.new.count)
    var head = 0
    while head < shorter, old[hunk.old.lowerBound + head] == new[hunk.new.lowerBound + head] { head += 1 }
    var tail = 0
    while head + tail < shorter, old[hunk.old.upperBound - tail - 1] == new[hunk.new.upperBound - tail - 1] {
      tail += 1
    }
    return Hunk(old: hunk.old.dropFirst(head).dropLast(tail), new: hunk.new.dropFirst(head).dropLast(tail))
  }

  private mutating func search(_ old: [Int], _ new: [Int], kinds: Int) -> [Hunk] {
    var oldCounts = [Int](repeating: 0, count: kinds)
    var newCounts = oldCounts
    var newPlaces = oldCounts
    for kind in old { oldCounts[kind] += 1 }
    for (index, kind) in new.enumerated() {
      newCounts[kind] += 1
      newPlaces[kind] = index
    }
    let unique = old.indices.filter { oldCounts[old[$0]] == 1 && newCounts[old[$0]] == 1 }
    let anchors = unique.map { newPlaces[old[$0]] }.longestAscendingRun().map { index in
      Match(old: unique[index], new: newPlaces[old[unique[index]]])
    }
    var hunks: [Hunk] = []
    for between in SequenceDiff.gaps(between: anchors, in: Hunk(old: old.indices, new: new.indices)) {
      var gap = SequenceDiff.trimming(old, new, between)
      // An element that the other side lacks cannot match, so the search skips it.
      let left = gap.old.filter { newCounts[old[$0]] > 0 }
      let right = gap.new.filter { oldCounts[new[$0]] > 0 }
      guard let matches = commonElements(left.map { old[$0] }, right.map { new[$0] }) else {
        gap.isCoarse = true
        hunks.append(gap)
        continue
      }
      hunks += SequenceDiff.gaps(between: matches.map { Match(old: left[$0.old], new: right[$0.new]) }, in: gap)
    }
    return SequenceDiff.inPlace(old, new, ratherThan: hunks) ?? hunks
  }

  /// Compares equally long sequences position by position, if that finds no more differences than `hunks` has.
  ///
  /// In a list such as `[0, 0, 0]`, the position is an element's only identity.
  private static func inPlace(_ old: [Int], _ new: [Int], ratherThan hunks: [Hunk]) -> [Hunk]? {
    guard old.count == new.count else { return nil }
    let matches = old.indices.filter { old[$0] == new[$0] }
    // A coarse hunk overstates the differences, so most positions must match then.
    let limit = hunks.reduce(0) { $0 + ($1.isCoarse ? $1.old.count / 3 : $1.old.count) }
    guard old.count - matches.count <= limit else { return nil }
    let found = gaps(between: matches.map { Match(old: $0, new: $0) }, in: Hunk(old: old.indices, new: new.indices))
    return matches.isEmpty ? nil : found
  }

  private struct Match {
    let old: Int
    let new: Int
  }

  private static func gaps(between matches: [Match], in whole: Hunk) -> [Hunk] {
    var hunks: [Hunk] = []
    var next = Match(old: whole.old.lowerBound, new: whole.new.lowerBound)
    for match in matches + [Match(old: whole.old.upperBound, new: whole.new.upperBound)] {
      if next.old < match.old || next.new < match.new {
        hunks.append(Hunk(old: next.old..<match.old, new: next.new..<match.new))
      }
      next = Match(old: match.old + 1, new: match.new + 1)
    }
    return hunks
  }

  /// A longest common subsequence, or nil if finding it costs too much.
  private mutating func commonElements(_ old: [Int], _ new: [Int]) -> [Match]? {
    if old.isEmpty || new.isEmpty { return [] }
    // Row d holds, for each diagonal -d, -d + 2, …, d, how far along `old` a path with d edits gets.
    var rows: [[Int]] = []
    for distance in 0...SequenceDiff.distanceLimit {
      guard budget > 0 else { return nil }
      let previous = rows.last ?? []
      var row = [Int](repeating: 0, count: distance + 1)
      for slot in 0...distance {
        let diagonal = 2 * slot - distance
        let start = SequenceDiff.entry(at: slot, after: previous).position
        var position = start
        while position < old.count, position - diagonal < new.count, old[position] == new[position - diagonal] {
          position += 1
        }
        budget -= 1 + position - start
        row[slot] = position
        if position >= old.count, position - diagonal >= new.count {
          return SequenceDiff.matches(endingAt: slot, in: rows + [row])
        }
      }
      rows.append(row)
    }
    return nil
  }

  /// Where the best path enters a diagonal, and the slot of the previous row that it comes from.
  private static func entry(at slot: Int, after previous: [Int]) -> (position: Int, source: Int) {
    if previous.isEmpty { return (0, 0) }
    let isInsertion = slot == 0 || slot < previous.count && previous[slot - 1] < previous[slot]
    return isInsertion ? (previous[slot], slot) : (previous[slot - 1] + 1, slot - 1)
  }

  private static func matches(endingAt last: Int, in rows: [[Int]]) -> [Match] {
    var matches: [Match] = []
    var slot = last
    for distance in rows.indices.reversed() {
      let entry = entry(at: slot, after: distance == 0 ? [] : rows[distance - 1])
      for position in (entry.position..<rows[distance][slot]).reversed() {
        matches.append(Match(old: position, new: position - (2 * slot - distance)))
      }
      slot = entry.source
    }
    return matches.reversed()
  }

  /// Moves insertions and removals past equal elements, so that two diffs of one base place the same edit alike.
  private static func slidingDown<Element: Equatable>(_ hunks: [Hunk], _ old: [Element], _ new: [Element]) -> [Hunk] {
    var result: [Hunk] = []
    for (index, found) in hunks.enumerated() {
      var hunk = found
      if let last = result.last, last.old.upperBound == hunk.old.lowerBound {
        hunk.old = last.old.lowerBound..<hunk.old.upperBound
        hunk.new = last.new.lowerBound..<hunk.new.upperBound
        hunk.isCoarse = hunk.isCoarse || last.isCoarse
        result.removeLast()
      }
      let limit = index + 1 < hunks.count ? hunks[index + 1].old.lowerBound : old.count
      while hunk.old.upperBound < limit, hunk.old.isEmpty != hunk.new.isEmpty,
        old[hunk.old.lowerBound] == new[hunk.new.lowerBound]
      {
        hunk.old = hunk.old.shifted(by: 1)
        hunk.new = hunk.new.shifted(by: 1)
      }
      result.append(hunk)
    }
    return result
  }
}

extension Range<Int> {
  package func shifted(by offset: Int) -> Range<Int> { lowerBound + offset..<upperBound + offset }
}

extension [Int] {
  /// The indices of a longest strictly ascending subsequence. O(n log n).
  func longestAscendingRun() -> [Int] {
    var ends: [Int] = []
    var predecessors = [Int?](repeating: nil, count: count)
    for index in indices {
      let continues = ends.last.map { self[$0] < self[index] } ?? true
      let length = continues ? ends.count : ends.partitioningIndex { self[$0] >= self[index] }
      if length > 0 { predecessors[index] = ends[length - 1] }
      if length == ends.count { ends.append(index) } else { ends[length] = index }
    }
    return ends.last.map { last in sequence(first: last) { predecessors[$0] }.reversed() } ?? []
  }
}
