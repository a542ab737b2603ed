extension LineBalance {
  /// How much of a commit a squash has, if it does not have exactly that commit.
  package enum Likeness: Sendable {
    /// The squash has the work, perhaps with small edits.
    case merged
    /// The squash has most of the work's lines. Only the user knows whether the rest is still wanted.
    case most
    /// The squash has a smaller part of the work, or only its title.
    case part
  }

  /// Matches commits one by one, for merges that a person has edited or that skip commits.
  ///
  /// - Parameters:
  ///   - work: the commits that ``lastMerged(of:into:confirm:)`` did not find.
  ///   - explained: the commits that it found. Their lines must not count for similar work too.
  ///   - isNamed: whether the message at a position of `base` names the commit at a position of `work`.
  /// - Returns: the best match for each position of `work` that has one.
  package static func editedMerges(
    of work: [LineBalance], into base: [LineBalance], besides explained: [LineBalance], isNamed: (Int, Int) -> Bool
  ) -> [Int: (likeness: Likeness, base: Int)] {
    let total = LineBalance(sumOf: work)
    var claimed = LineBalance(sumOf: explained)
    var matches: [Int: (likeness: Likeness, base: Int)] = [:]
    for (step, change) in base.enumerated() {
      var rest = change
      rest.remove(claimed)
      claimed.remove(change)
      let touched = Set(rest.counts.keys.map(\.file))
      var superseded: [Int] = []
      for (position, commit) in work.enumerated() where matches[position]?.likeness != .merged {
        // A squash lacks the lines that a later commit of the branch has replaced.
        let lines = commit.counts.filter { total.has($0, like: $1) || rest.has($0, like: $1) }
        if lines.isEmpty, !commit.counts.isEmpty { superseded.append(position) }
        guard let likeness = rest.likeness(to: lines, touching: touched, isNamed: isNamed(position, step)) else {
          continue
        }
        if matches[position]?.likeness != .most || likeness == .merged { matches[position] = (likeness, step) }
        guard likeness == .merged else { continue }
        rest.remove(commit)
        for earlier in superseded
        where work[earlier].counts.contains(where: { commit.has($0, like: -$1) || touched.contains($0.file) }) {
          matches[earlier] = (.merged, step)
        }
      }
    }
    return matches
  }

  private init(sumOf changes: [LineBalance]) {
    self.init()
    for change in changes { for (line, count) in change.counts { add(count, of: line) } }
  }

  private func has(_ line: Line, like count: Int) -> Bool { counts[line, default: 0].signum() == count.signum() }

  private mutating func remove(_ other: LineBalance) {
    for (line, count) in other.counts where has(line, like: count) {
      add(-count.signum() * min(abs(count), abs(counts[line, default: 0])), of: line)
    }
  }

  private func likeness(to lines: [Line: Int], touching touched: Set<String>, isNamed: Bool) -> Likeness? {
    var found = 0
    var size = 0
    var hasOneFile = false
    let files = Dictionary(grouping: lines) { $0.key.file }
    for lines in files.values {
      // Two different edits of a line remove the same text, and two different new files have the same mode.
      let added = lines.filter { $0.value > 0 && !$0.key.text.hasPrefix(LineBalance.modePrefix) }
      let telling = added.isEmpty ? lines : added
      let whole = telling.reduce(0) { $0 + $1.key.weight }
      let part = telling.reduce(0) { $0 + (has($1.key, like: $1.value) ? $1.key.weight : 0) }
      hasOneFile = hasOneFile || 5 * part > 4 * whole
      found += part
      size += whole
    }
    if files.keys.allSatisfy(touched.contains), isNamed || 5 * found > 4 * size { return .merged }
    if 5 * found > 4 * size { return .most }
    return hasOneFile || isNamed || 3 * found > 2 * size ? .part : nil
  }
}

extension LineBalance.Line {
  /// Indentation and closing brackets say little about whose work a line is.
  fileprivate var weight: Int { text.utf8.count { $0 > 0x20 } }
}
