/// A part of a sequence that one or both sides changed, and that merges as a unit.
struct MergeRegion {
  var ranges: Sides<Range<Int>>
  /// Nil if both sides changed the region.
  var onlyEditor: MergeConflict.Side?
  /// Whether each change in it is a removal.
  var onlyRemoves: Bool
  /// Why its changes cannot be combined, unless both sides have the same result.
  var obstacle: MergeConflict.Reason?
  /// Set for an end of a contested move. Regions with the same number form one conflict.
  var move: Int?

  func touches(_ other: MergeRegion) -> Bool {
    ranges.base.upperBound == other.ranges.base.lowerBound || ranges.base.lowerBound == other.ranges.base.upperBound
  }
}

extension MergeRegion {
  private struct Edit {
    let side: MergeConflict.Side
    let hunk: Hunk
    /// The position of a later insertion that follows the lines that this edit removes.
    var dependentInsertion: Int?
    /// For an end of a contested move, the position of the move's last edit.
    var endOfMove: Int?

    var obstacle: MergeConflict.Reason? {
      if endOfMove ?? -1 > dependentInsertion ?? -1 { return .moved }
      return dependentInsertion == nil ? nil : .removed
    }
  }

  /// Groups both sides' hunks into regions, in order. Hunks share a region if they overlap or insert at one place.
  static func regions<Element>(
    of sides: Sides<[Element]>, stored: [Hunk], written: [Hunk], options: SequenceMerge<Element>.Options
  ) -> [MergeRegion] {
    var edits = stored.map { Edit(side: .stored, hunk: $0) } + written.map { Edit(side: .written, hunk: $0) }
    edits.sort { ($0.hunk.old.lowerBound, $0.hunk.old.upperBound) < ($1.hunk.old.lowerBound, $1.hunk.old.upperBound) }
    if options.areLines, !options.isRewind { tieInsertionsToRemovals(&edits) }
    joinContestedMoves(&edits, sides, options.isDistinctive)
    let spans = group(edits[...], growth: Sides(repeating: 0), spanningMoves: true)
    return spans.enumerated().flatMap { number, span in
      let ranges = span.region.ranges
      guard options.areLines, span.region.obstacle != .tooComplex, span.edits.contains(where: { $0.endOfMove != nil }),
        sides.stored[ranges.stored] != sides.written[ranges.written]
      else { return [span.region] }
      // The changes between the ends of the move are not part of its conflict.
      let growth = ranges.map { $0.lowerBound - ranges.base.lowerBound }
      return group(span.edits, growth: growth, spanningMoves: false).map { part in
        var region = part.region
        if part.edits.contains(where: { $0.endOfMove != nil }) { region.move = number }
        return region
      }
    }
  }

  /// - Parameters:
  ///   - growth: how many elements each version has gained before the first edit.
  ///   - spanningMoves: whether one region reaches from the first end of a contested move to the last.
  private static func group(_ edits: ArraySlice<Edit>, growth: Sides<Int>, spanningMoves: Bool)
    -> [(region: MergeRegion, edits: ArraySlice<Edit>)]
  {
    var regions: [(MergeRegion, ArraySlice<Edit>)] = []
    var growth = growth
    var next = edits.startIndex
    while next < edits.endIndex {
      var range = edits[next].hunk.old
      var region = MergeRegion(ranges: growth.map(range.shifted), onlyEditor: edits[next].side, onlyRemoves: true)
      let first = next
      var last = next
      while next < edits.endIndex,
        next <= last || edits[next].hunk.old.lowerBound < range.upperBound || edits[next].hunk.old == range
      {
        let edit = edits[next]
        range = range.lowerBound..<max(range.upperBound, edit.hunk.old.upperBound)
        let change = edit.hunk.new.count - edit.hunk.old.count
        if edit.side == .stored { growth.stored += change } else { growth.written += change }
        if edit.side != region.onlyEditor { region.onlyEditor = nil }
        if !edit.hunk.new.isEmpty { region.onlyRemoves = false }
        region.obstacle = edit.hunk.isCoarse ? .tooComplex : region.obstacle ?? edit.obstacle
        last = max(last, edit.dependentInsertion ?? 0, spanningMoves ? edit.endOfMove ?? 0 : 0)
        next += 1
      }
      region.ranges = Sides(
        base: range, stored: region.ranges.stored.lowerBound..<range.upperBound + growth.stored,
        written: region.ranges.written.lowerBound..<range.upperBound + growth.written)
      regions.append((region, edits[first..<next]))
    }
    return regions
  }

  /// A line that follows a removed one would end up in the previous section, where it may mean something else.
  private static func tieInsertionsToRemovals(_ edits: inout [Edit]) {
    var removals: [MergeConflict.Side: Int] = [:]
    for (position, edit) in edits.enumerated() {
      if edit.hunk.new.isEmpty { removals[edit.side] = position }
      guard edit.hunk.old.isEmpty, let removal = removals[edit.side.other],
        edits[removal].hunk.old.upperBound == edit.hunk.old.lowerBound
      else { continue }
      edits[removal].dependentInsertion = position
    }
  }

  /// A diff shows a move as a removal and an insertion. If both sides take an element from its place, merging those
  /// parts separately would double it, or bring it back after a removal.
  private static func joinContestedMoves<Element: Hashable>(
    _ edits: inout [Edit], _ sides: Sides<[Element]>, _ isDistinctive: (Element) -> Bool
  ) {
    var firstRemover = [Int?](repeating: nil, count: sides.base.count)
    var takenByBoth: [Element: (removal: Int, insertions: [Int])] = [:]
    for (position, edit) in edits.enumerated() where !edit.hunk.isCoarse {
      for index in edit.hunk.old {
        if let first = firstRemover[index], isDistinctive(sides.base[index]) {
          takenByBoth[sides.base[index]] = (first, [])
        }
        firstRemover[index] = position
      }
    }
    guard !takenByBoth.isEmpty else { return }
    var seen: Set<Element> = []
    for element in sides.base where takenByBoth[element] != nil && !seen.insert(element).inserted {
      takenByBoth[element] = nil
    }
    for (position, edit) in edits.enumerated() {
      for element in sides[edit.side][edit.hunk.new] {
        takenByBoth[element]?.insertions.append(position)
      }
    }
    // Insertions at one place count once only if one begins with the other.
    var compared: [Int: Bool] = [:]
    func beginAlike(_ first: Int, _ last: Int) -> Bool {
      guard edits[first].hunk.old == edits[last].hunk.old else { return false }
      let runs = [edits[first], edits[last]].map { sides[$0.side][$0.hunk.new] }
      let areAlike = compared[first] ?? zip(runs[0], runs[1]).allSatisfy(==)
      compared[first] = areAlike
      return areAlike
    }
    for (removal, insertions) in takenByBoth.values {
      guard let first = insertions.first, let last = insertions.last else { continue }
      let isSameMove = insertions.count == 2 && first != last && beginAlike(first, last)
      for end in isSameMove ? [] : [removal] + insertions {
        edits[end].endOfMove = max(edits[end].endOfMove ?? 0, removal, last)
      }
    }
  }
}
