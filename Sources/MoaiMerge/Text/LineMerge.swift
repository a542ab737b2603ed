import MoaiCRDT

/// Merges a text by lines, and a line that both sides changed by words.
struct LineMerge {
  /// A short line with one collision is reported whole, because a word alone would say too little.
  private static let shortLineBytes = 80

  private let table: LineTable
  private let options: TextOptions
  private let sequence: SequenceMerge<Int>
  let plain: PlainMerge

  init(_ lines: Sides<[Int]>, in table: LineTable, options: TextOptions) {
    self.table = table
    self.options = options
    let sides = [lines.stored, lines.written]
    let diffs = sides.map { options.budget.diff.hunks(from: lines.base, to: $0) }
    plain = PlainMerge(lines, stored: diffs[0], written: diffs[1])
    let hunks = zip(diffs, sides).map { diff, side in
      diff.flatMap { table.pairingLines(of: $0, lines.base, side, budget: options.budget) }
    }
    sequence = SequenceMerge(
      lines, stored: hunks[0], written: hunks[1],
      options: .init(
        areLines: true, sameChange: options.sameChange, countsRepeats: options.countsRepeats,
        isRewind: options.isRewind, isDistinctive: table.hasWord, changesNumber: { _, _ in false },
        leaning: { table.leaning(of: $0, at: $1, in: lines.base, format: options.format) }))
  }

  /// See ``SequenceMerge/hasOverlap``.
  var hasOverlap: Bool { sequence.hasOverlap }

  /// The merged lines, with the stored side of each conflict.
  var result: [Int] { sequence.result() }

  /// The changed lines of the base.
  var changes: [Range<Int>] { sequence.steps.map(\.ranges.base) }

  /// The three versions and the result without some lines that no side has changed. Nil if there is a conflict.
  func versions(without omitted: [Range<Int>]) -> (sides: Sides<[Int]>, result: [Int])? {
    guard !sequence.hasConflict else { return nil }
    var sides = Sides<[Int]>(repeating: [])
    var result: [Int] = []
    var omitted = omitted[...]
    var done = 0
    func copyBase(upTo end: Int) {
      while done < end {
        let gap = omitted.first.flatMap { $0.lowerBound < end ? omitted.removeFirst() : nil } ?? end..<end
        let lines = sequence.sides.base[done..<gap.lowerBound]
        result += lines
        sides.append(Sides(repeating: lines))
        done = gap.upperBound
      }
    }
    for step in sequence.steps {
      copyBase(upTo: step.ranges.base.lowerBound)
      result += step.elements
      sides.append(sequence.sides.map(with: step.ranges) { $0[$1] })
      done = step.ranges.base.upperBound
    }
    copyBase(upTo: sequence.sides.base.count)
    return (sides, result)
  }

  /// - Parameter violations: the changes at their lines become conflicts, too.
  func draft(refusing violations: [Violation] = []) -> Draft {
    let steps = sequence.steps
    let groups = ConflictGroups(sequence, violations: violations, isDistinctive: table.hasWord)
    var draft = Draft()
    var numbers: [Int: Int] = [:]
    var text: [UInt8] = []
    var done = 0
    for (index, step) in steps.enumerated() {
      table.append(sequence.sides.base[done..<step.ranges.base.lowerBound], to: &text)
      done = step.ranges.base.upperBound
      guard let group = groups[index] else {
        table.append(step.elements, to: &text)
        if let duplicate = step.duplicate { draft.duplicates.append(duplicate) }
        continue
      }
      draft.add(exchange(&text, with: []))
      if group.isOneStep, step.conflict == .changed, addWords(of: step.ranges, to: &draft) { continue }
      if numbers[group.first] == nil {
        numbers[group.first] = draft.conflicts.count
        draft.conflicts.append(.init(reason: group.reason, storedLines: step.ranges.stored))
      }
      let number = numbers[group.first] ?? 0
      // A contested move is reported where the stored text has the line.
      if step.move != nil, draft.conflicts[number].storedLines.isEmpty, !step.ranges.stored.isEmpty {
        draft.conflicts[number].storedLines = step.ranges.stored
      }
      draft.add(texts(of: step.ranges), to: number)
      draft.dispute(step.ranges)
    }
    table.append(sequence.sides.base[done...], to: &text)
    draft.add(text)
    return draft
  }

  /// A draft with one conflict from the first change to the last. Either side of it is a text that an author wrote.
  func wholeConflict(_ reason: MergeConflict.Reason) -> Draft {
    var draft = Draft()
    guard let first = sequence.steps.first, let last = sequence.steps.last else { return self.draft() }
    let ranges = first.ranges.map(with: last.ranges) { $0.lowerBound..<$1.upperBound }
    draft.conflicts = [.init(reason: reason, storedLines: ranges.stored)]
    draft.add(table.bytes(of: sequence.sides.base[..<ranges.base.lowerBound]))
    draft.add(texts(of: ranges), to: 0)
    draft.add(table.bytes(of: sequence.sides.base[ranges.base.upperBound...]))
    draft.dispute(ranges)
    draft.isWholeConflict = true
    return draft
  }

  private func texts(of ranges: Sides<Range<Int>>) -> Sides<[UInt8]> {
    sequence.sides.map(with: ranges) { table.bytes(of: $0[$1]) }
  }

  /// Merges a region by words, line by line if it has as many lines in each version. Returns false if that is unsafe.
  private func addWords(of region: Sides<Range<Int>>, to draft: inout Draft) -> Bool {
    guard !options.refusesGuesses else { return false }
    let isAligned = region.base.count == region.stored.count && region.base.count == region.written.count
    let spans = isAligned ? (0..<region.base.count).map { at in region.map { $0.dropFirst(at).prefix(1) } } : [region]
    if !isAligned, !sequence.sides.map(with: region, { $0[$1].allSatisfy(table.hasWord) }).all.allSatisfy(\.self) {
      return false
    }
    guard options.budget.spend(spans.count * MergeBudget.Cost.wordMerge) else { return false }
    let merges = spans.map { span -> WordMerge? in
      let lines = sequence.sides.map(with: span) { $0[$1] }
      let isSameChange = lines.base != lines.stored && lines.stored == lines.written
      guard lines.diverge || isSameChange && options.sameChange == .refuse else { return nil }
      return WordMerge(texts(of: span), refusesSameChange: options.sameChange == .refuse, budget: options.budget)
    }
    // Without a collision, lines that were wrapped again would merge, but the check could not follow them.
    guard !merges.contains(where: { $0?.hasCollision == true && $0?.isRewrite == true }),
      isAligned || merges[0]?.hasCollision == true
    else { return false }
    for (span, merge) in zip(spans, merges) {
      let texts = texts(of: span)
      guard let merge else {
        draft.add(texts.changed)
        continue
      }
      if merge.hasCollision { draft.dispute(span) }
      let isWhole = merge.hasCollision && merge.changeCount == 1 && texts.base.count <= LineMerge.shortLineBytes
      for piece in isWhole ? [.collision(texts)] : merge.pieces {
        switch piece {
        case .text(let text): draft.add(text)
        case .collision(let words):
          draft.add(words, to: draft.conflicts.count)
          draft.conflicts.append(.init(reason: .changed, storedLines: span.stored))
        }
      }
    }
    return true
  }
}

extension LineTable {
  /// Whether an insertion belongs to the line before it (-1), to the line after it (1), or to neither or both (0).
  ///
  /// A line belongs to a neighbour unless a blank line separates them. A comment or an annotation belongs to what follows.
  fileprivate func leaning(of run: ArraySlice<Int>, at index: Int, in base: [Int], format: DocumentFormat) -> Int {
    func marker(_ line: Int?) -> UInt8? { line.flatMap { withBytes(of: $0) { $0.trimmed.first } } }
    let before = index > 0 && marker(base[index - 1]) != nil && marker(run.first) != nil
    guard index < base.count, marker(base[index]) != nil, let last = marker(run.last) else { return before ? -1 : 0 }
    if format != .markdown, format != .text, "#@/".utf8.contains(last) { return 1 }
    return before ? 0 : 1
  }

  /// Splits a hunk into the lines that were edited, and the blocks that were added or removed between them.
  ///
  /// Two lines are a pair only if nothing else could be: a wrong pair would put an edit into the wrong line.
  fileprivate func pairingLines(of hunk: Hunk, _ base: [Int], _ side: [Int], budget: MergeBudget) -> [Hunk] {
    guard !hunk.isCoarse, !hunk.old.isEmpty, !hunk.new.isEmpty, hunk.old.count + hunk.new.count > 2 else {
      return [hunk]
    }
    // A line looks like an edit of another if their equal ends make up most of the shorter one.
    func resemble(_ old: Int, _ new: Int) -> Bool {
      withBytes(of: base[old]) { left in
        withBytes(of: side[new]) { right in
          let shared = left.sharedEnds(with: right)
          return 3 * (shared.head + shared.tail) > 2 * min(left.count, right.count) && left.hasWord && right.hasWord
        }
      }
    }
    var pairs = Array(zip(hunk.old, hunk.new))
    if hunk.old.count != hunk.new.count || !pairs.allSatisfy(resemble) {
      let bytes = [base[hunk.old], side[hunk.new]].map { $0.reduce(0) { $0 + 16 + length(of: $1) } }
      let cost = hunk.new.count * bytes[0] + hunk.old.count * bytes[1]
      guard cost <= budget.pairing else { return [hunk] }
      budget.pairing -= cost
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
}
