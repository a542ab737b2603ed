import MoaiCRDT

/// The three-way merge by lines that git does. Changes of the two sides collide if they overlap or touch.
struct PlainMerge {
  let lines: Sides<[Int]>
  /// The changed regions of both sides, in order.
  private var regions: [Sides<Range<Int>>] = []
  /// The regions that the two sides have changed differently.
  private(set) var collisions: [Sides<Range<Int>>] = []

  init(_ lines: Sides<[Int]>, stored: [Hunk], written: [Hunk]) {
    self.lines = lines
    var pending = Sides(base: [], stored: stored[...], written: written[...])
    var growth = Sides(repeating: 0)
    while let start = pending.all.compactMap(\.first?.old.lowerBound).min() {
      let starts = growth.map { start + $0 }
      var end = start
      while let side = MergeConflict.Side.allCases.first(where: { pending[$0].first?.old.lowerBound ?? .max <= end }) {
        let hunk = pending[side].removeFirst()
        end = max(end, hunk.old.upperBound)
        growth[side] += hunk.new.count - hunk.old.count
      }
      regions.append(starts.map(with: growth) { $0..<end + $1 })
    }
    collisions = regions.filter { self[$0].diverge }
  }

  init(_ lines: Sides<[Int]>, diff: inout SequenceDiff) {
    self.init(
      lines, stored: diff.hunks(from: lines.base, to: lines.stored),
      written: diff.hunks(from: lines.base, to: lines.written))
  }

  subscript(region: Sides<Range<Int>>) -> Sides<ArraySlice<Int>> { lines.map(with: region) { $0[$1] } }

  /// The changed regions that do not collide.
  var cleanRegions: [Sides<Range<Int>>] { regions.filter { !self[$0].diverge } }

  /// The merged lines, with both sides of each collision.
  var union: [Int] {
    var result: [Int] = []
    var done = 0
    for region in regions {
      let versions = self[region]
      result += lines.base[done..<region.base.lowerBound]
      result += versions.diverge ? versions.stored + versions.written : versions.changed
      done = region.base.upperBound
    }
    return result + lines.base[done...]
  }

  /// Whether the merge has no collision, and this result.
  func gives(_ result: [Int]) -> Bool { collisions.isEmpty && union == result }

  /// A draft with one conflict for each collision.
  func draft(in table: LineTable) -> Draft {
    var draft = Draft()
    var done = 0
    for region in regions {
      let texts = self[region].map(table.bytes)
      draft.add(table.bytes(of: lines.base[done..<region.base.lowerBound]))
      done = region.base.upperBound
      guard texts.diverge else {
        draft.add(texts.changed)
        continue
      }
      draft.add(texts, to: draft.conflicts.count)
      draft.conflicts.append(.init(reason: .changed, storedLines: region.stored))
      draft.dispute(region)
    }
    draft.add(table.bytes(of: lines.base[done...]))
    return draft
  }

  /// The collisions that another merge has combined, apart from those that its conflicts cover whole.
  func collisions(combinedIn draft: Draft) -> [Sides<Range<Int>>] {
    let disputed = draft.disputed.map { Set($0.joined()) }
    return collisions.filter { $0.map(with: disputed) { $0.allSatisfy($1.contains) }.all.contains(false) }
  }

  /// The lines of another merge's result that came from some collisions. Without any, the lines that differ from ours.
  func locate(_ collisions: [Sides<Range<Int>>], in result: [Int], diff: inout SequenceDiff) -> [Range<Int>] {
    let hunks = diff.hunks(from: collisions.isEmpty ? union : lines.stored, to: result)
    let places = collisions.map(\.stored).map { range in
      let first = hunks.partitioningIndex { $0.old.upperBound >= range.lowerBound }
      let end = hunks.partitioningIndex { $0.old.lowerBound > range.upperBound }
      let growth = [first, end].map { $0 > 0 ? hunks[$0 - 1].new.upperBound - hunks[$0 - 1].old.upperBound : 0 }
      let lower = min(range.lowerBound, hunks[first..<end].first?.old.lowerBound ?? .max)
      let upper = max(range.upperBound, hunks[first..<end].last?.old.upperBound ?? 0)
      return lower + growth[0]..<upper + growth[1]
    }
    // A removal has no lines of its own, so its neighbours show the place.
    return (collisions.isEmpty ? hunks.map(\.new) : places).map {
      $0.isEmpty ? ($0.lowerBound - 1..<$0.upperBound + 1).clamped(to: result.indices) : $0
    }
  }
}
