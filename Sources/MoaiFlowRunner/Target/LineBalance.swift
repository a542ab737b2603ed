/// The lines that a series of changes adds to each file, less those that it removes.
///
/// A squash merge keeps this balance, although it keeps no commit, and may move lines or change their context.
package struct LineBalance: Equatable, Sendable {
  private struct Line: Hashable {
    let file: String
    let text: String
  }

  private var counts: [Line: Int] = [:]

  package init() {}

  /// - Parameter count: negative for a removed line.
  package mutating func add(_ count: Int, of text: String, to file: String) {
    add(count, of: Line(file: file, text: text))
  }

  private mutating func add(_ count: Int, of line: Line) {
    let sum = counts[line, default: 0] + count
    counts[line] = sum == 0 ? nil : sum
  }

  private mutating func add(_ other: LineBalance, times factor: Int = 1) {
    for (line, count) in other.counts { add(count * factor, of: line) }
  }

  private func includes(_ count: Int, of line: Line) -> Bool { counts[line, default: 0] * count.signum() >= abs(count) }

  /// Finds the longest beginning of `work` that `base` included at some point. Later changes to `base` do not matter.
  ///
  /// - Parameters:
  ///   - work: the change of each commit on one branch, oldest first.
  ///   - base: the same for the branch into which the work may have been merged.
  ///   - confirm: receives a position in each list, and rules out a coincidence.
  package static func lastMerged(
    of work: [LineBalance], into base: [LineBalance], confirm: (Int, Int) throws -> Bool = { _, _ in true }
  ) rethrows -> (work: Int, base: Int)? {
    let total = work.reduce(into: LineBalance()) { $0.add($1) }
    let lines = Set(work.flatMap(\.counts.keys))
    var merged = LineBalance()
    var best: (work: Int, base: Int)?
    for (position, change) in base.enumerated() where change.counts.keys.contains(where: lines.contains) {
      merged.add(change)
      var wanted = total
      for last in work.indices.dropFirst(best.map { $0.work + 1 } ?? 0).reversed() {
        // A commit that undoes earlier work asks for less. It is not merged while the base still has that work.
        let isUndone = {
          work[...last].allSatisfy {
            $0.counts.keys.allSatisfy { wanted.counts[$0] != nil || merged.counts[$0] == nil }
          }
        }
        if !wanted.counts.isEmpty, wanted.counts.allSatisfy({ merged.includes($1, of: $0) }), isUndone(),
          try confirm(last, position)
        {
          best = (last, position)
          break
        }
        wanted.add(work[last], times: -1)
      }
    }
    return best
  }
}
