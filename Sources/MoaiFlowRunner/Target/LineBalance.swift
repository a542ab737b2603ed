/// The lines that a series of changes adds to each file, less those that it removes.
///
/// A squash merge keeps this balance, although it keeps no commit, and may move lines or change their context.
package struct LineBalance: Equatable, Sendable {
  struct Line: Hashable {
    let file: String
    let text: String
  }

  /// Starts a line that stands for a file's mode. No real line contains a line feed.
  static let modePrefix = "\nmode "

  private(set) var counts: [Line: Int] = [:]

  package init() {}

  /// - Parameter count: negative for a removed line.
  package mutating func add(_ count: Int, of text: String, to file: String) {
    add(count, of: Line(file: file, text: text))
  }

  mutating func add(_ count: Int, of line: Line) {
    let sum = counts[line, default: 0] + count
    counts[line] = sum == 0 ? nil : sum
  }

  /// Finds the longest beginning of `work` that `base` included at some point. Later changes to `base` do not matter.
  ///
  /// - Parameters:
  ///   - work: the change of each commit on one branch, oldest first.
  ///   - base: the same for the branch into which the work may have been merged.
  ///   - confirm: merges the commits at two positions, to rule out a coincidence.
  /// - Complexity: the size of `work`, for each change of `base` that shares a line with it.
  package static func lastMerged(
    of work: [LineBalance], into base: [LineBalance], confirm: (Int, Int) throws -> Presence
  ) rethrows -> (work: Int, base: Int)? {
    let lines = Set(work.flatMap(\.counts.keys))
    var merged = LineBalance()
    var best: (work: Int, base: Int)?
    for (position, change) in base.enumerated() where best?.work != work.count - 1 {
      let shared = change.counts.filter { lines.contains($0.key) }
      guard !shared.isEmpty else { continue }
      for (line, count) in shared { merged.add(count, of: line) }
      let matches = merged.closestBeginnings(of: work)
      for last in matches.reversed() where last > best?.work ?? -1 {
        // Later matches may only reorder lines, so they need a clean merge.
        let presence = try confirm(last, position)
        if presence == .present || presence == .unclear && last == matches.first { best = (last, position) }
      }
    }
    return best
  }

  /// The positions at which the sum of `work` is a part of this balance, and the largest such part.
  private func closestBeginnings(of work: [LineBalance]) -> [Int] {
    var sum = LineBalance()
    var missing: Set<Line> = []
    var size = 0
    var positions: [Int: [Int]] = [:]
    for (position, change) in work.enumerated() {
      for (line, count) in change.counts {
        let wanted = sum.counts[line, default: 0] + count
        size += abs(wanted) - abs(wanted - count)
        sum.add(count, of: line)
        if counts[line, default: 0] * wanted.signum() >= abs(wanted) {
          missing.remove(line)
        } else {
          missing.insert(line)
        }
      }
      if missing.isEmpty, size > 0 { positions[size, default: []].append(position) }
    }
    return positions.max { $0.key < $1.key }?.value ?? []
  }
}

/// Whether a commit already has a change, according to a merge of the two.
package enum Presence: Sendable {
  /// The merge changes nothing.
  case present
  /// The merge is clean, and changes something.
  case absent
  /// The merge has conflicts.
  case unclear
}
