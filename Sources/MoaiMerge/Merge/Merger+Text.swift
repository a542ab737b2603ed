import MoaiCRDT

extension Merger {
  mutating func mergeText(_ base: UTF8String, _ stored: UTF8String, _ written: UTF8String) -> UTF8String {
    // A last line without a line break must not look changed when a line is added after it. So every line gets one
    // here, and whether the text ends with one merges separately.
    let texts = Sides(base: base, stored: stored, written: written)
    let isClosed = texts.map { $0.count == 0 || $0.endsLine }
    let lineBreak = [base, stored, written].first(where: \.hasLineBreak)?.usesCRLF == true ? "\r\n" : "\n"
    let lines = texts.map { text in
      (text.count == 0 || text.endsLine ? text : UTF8String(text.string + lineBreak)).lines.map(StateValue.string)
    }
    let merged = UTF8String(joining: mergeSequences(lines, of: .lines).lazy.compactMap(\.text))
    if isClosed.base == isClosed.stored ? isClosed.written : isClosed.stored { return merged }
    let bytes = merged.string.utf8
    let hasAdded = bytes.reversed().starts(with: lineBreak.utf8.reversed())
    return UTF8String(bytes: bytes.dropLast(hasAdded ? lineBreak.utf8.count : 1))
  }

  /// Splits a hunk into the lines that were edited, and the blocks that were added or removed between them.
  ///
  /// Two lines are a pair only if nothing else could be: a wrong pair would put an edit into the wrong line.
  mutating func pairingLines(of hunk: Hunk, _ base: [StateValue], _ side: [StateValue]) -> [Hunk] {
    guard !hunk.isCoarse, !hunk.old.isEmpty, !hunk.new.isEmpty, hunk.old.count + hunk.new.count > 2 else {
      return [hunk]
    }
    func resemble(_ old: Int, _ new: Int) -> Bool {
      guard let left = base[old].text, let right = side[new].text else { return false }
      return left.resembles(right)
    }
    var pairs = Array(zip(hunk.old, hunk.new))
    if hunk.old.count != hunk.new.count || !pairs.allSatisfy(resemble) {
      let bytes = [base[hunk.old], side[hunk.new]].map { $0.reduce(0) { $0 + 16 + ($1.text?.count ?? 0) } }
      let cost = hunk.new.count * bytes[0] + hunk.old.count * bytes[1]
      guard cost <= pairingBudget else { return [hunk] }
      pairingBudget -= cost
      let candidates = hunk.old.map { old in hunk.new.filter { resemble(old, $0) } }
      var claims = [Int](repeating: 0, count: hunk.new.count)
      for new in candidates.joined() { claims[new - hunk.new.lowerBound] += 1 }
      pairs = zip(hunk.old, candidates).compactMap { old, found in
        found.count == 1 && claims[found[0] - hunk.new.lowerBound] == 1 ? (old, found[0]) : nil
      }
      guard zip(pairs, pairs.dropFirst()).allSatisfy({ $0.1 < $1.1 }) else { return [hunk] }
    }
    var pieces: [Hunk] = []
    var rest = hunk
    for (old, new) in pairs {
      pieces.append(Hunk(old: rest.old.lowerBound..<old, new: rest.new.lowerBound..<new))
      pieces.append(Hunk(old: old..<old + 1, new: new..<new + 1))
      rest = Hunk(old: old + 1..<rest.old.upperBound, new: new + 1..<rest.new.upperBound)
    }
    return (pieces + [rest]).filter { !$0.old.isEmpty || !$0.new.isEmpty }
  }

  /// Merges one line by words. Returns nil if the sides changed words that overlap or touch.
  mutating func mergeWords(_ line: Sides<UTF8String>) -> UTF8String? {
    let words = line.map(\.words)
    var edits =
      diff.hunks(from: words.base, to: words.stored).map { (old: $0.old, new: words.stored[$0.new]) }
      + diff.hunks(from: words.base, to: words.written).map { (old: $0.old, new: words.written[$0.new]) }
    edits.sort { $0.old.lowerBound < $1.old.lowerBound }
    var merged: [UTF8String] = []
    var done = 0
    for (index, edit) in edits.enumerated() {
      if index > 0, edit.old.lowerBound <= done {
        guard edit == edits[index - 1], sameChange != .refuse else { return nil }
        continue
      }
      merged += words.base[done..<edit.old.lowerBound] + edit.new
      done = edit.old.upperBound
    }
    return UTF8String(joining: merged + words.base[done...])
  }
}

extension UTF8String {
  fileprivate var usesCRLF: Bool {
    withBytes { bytes in bytes[..<bytes.endOfLine(at: 0)].suffix(2).elementsEqual("\r\n".utf8) }
  }
}
