import MoaiCRDT

/// Merges two versions of a typed text by characters (rule §3.13).
///
/// Insertions never conflict, unless the other side has moved their passage. Two removals combine. A replacement conflicts
/// with another replacement in the same word, and with a removal there of characters that it keeps.
struct CharacterMerge {
  private struct Change {
    let side: MergeConflict.Side
    let splice: TextSplice
    /// The range of the base with the rest of its first and last word.
    let words: Range<Int>
    /// See ``TextDiff/Change/isCoarse``.
    let isCoarse: Bool

    init(_ splice: TextSplice, of side: MergeConflict.Side, in base: UTF8String, isCoarse: Bool = false) {
      self.side = side
      self.splice = splice
      self.isCoarse = isCoarse
      words = base.withBytes { $0.words(around: splice.range) }
    }

    /// Whether the other change only removes characters that this one removes too.
    func includes(_ other: Change, diff: inout SequenceDiff) -> Bool {
      let range = other.splice.range
      guard other.splice.new.count == 0, range.clamped(to: splice.range) == range else { return false }
      if range == splice.range { return true }
      // A replacement can keep characters between its first and its last difference.
      let old = Array(splice.old.string.unicodeScalars)
      var offsets = [splice.offset]
      for scalar in old { offsets.append(offsets[offsets.count - 1] + scalar.utf8.count) }
      return diff.hunks(from: old, to: Array(splice.new.string.unicodeScalars)).contains { hunk in
        !hunk.isCoarse && offsets[hunk.old.lowerBound] <= range.lowerBound
          && range.upperBound <= offsets[hunk.old.upperBound]
      }
    }
  }

  /// The most pairs of changes that one group compares.
  private static let pairLimit = 10_000
  /// The bytes on each side of an insertion that identify its place.
  private static let contextBytes = 12

  private let base: UTF8String
  private let texts: Sides<UTF8String>
  private let budget: MergeBudget
  private let start: TypedRun.Start
  /// The changes of both sides, in the order of their words.
  private let changes: [Change]

  /// - Parameter run: the written side's change, if it is known exactly.
  init(_ texts: Sides<UTF8String>, run: TypedRun?, budget: MergeBudget) {
    base = texts.base
    self.texts = texts
    self.budget = budget
    start = run?.start ?? .new
    let stored = CharacterMerge.changes(from: texts.base, to: texts.stored, of: .stored, budget: budget)
    // A client may send a whole rewrite as one replacement, which is therefore compared again.
    let exact = run.flatMap { $0.splice.replacesSeveralWords ? nil : $0.splice }
    let written =
      exact.map { [Change($0, of: .written, in: texts.base)] }
      ?? CharacterMerge.changes(from: texts.base, to: texts.written, of: .written, budget: budget)
    changes = (stored + written).sorted { $0.words.lowerBound < $1.words.lowerBound }
  }

  /// - Parameter decide: gets each conflict with its lines in the stored text, and returns the side to use.
  func result(_ decide: (MergeConflict.Reason, Sides<UTF8String>, Range<Int>) -> MergeConflict.Side) -> UTF8String {
    base.withBytes { bytes in
      var result: [UInt8] = []
      var done = 0
      var line = 0
      var rest = changes[...]
      while let first = rest.first {
        var end = first.words.upperBound
        var count = 0
        for change in rest {
          guard change.words.lowerBound <= end else { break }
          end = max(end, change.words.upperBound)
          count += 1
        }
        let group = rest.prefix(count)
        rest = rest.dropFirst(count)
        let range = first.words.lowerBound..<end
        let unchanged = bytes.part(done..<range.lowerBound)
        result += unchanged
        line += unchanged.lineBreakCount
        let texts = Sides(base: nil, stored: MergeConflict.Side.stored, written: .written).map { side in
          UTF8String(bytes: combining(group.filter { $0.side == side }, over: range, of: bytes))
        }
        if let reason = conflict(in: group) {
          result += texts[decide(reason, texts, line..<line + max(1, texts.stored.lineCount))].string.utf8
        } else {
          // A replacement that both sides made counts once.
          let distinct = group.filter { own in
            own.side == .stored || !group.contains { $0.side == .stored && isSame($0, own) }
          }
          result += combining(distinct, over: range, of: bytes)
        }
        line += texts.stored.withBytes(\.lineBreakCount)
        done = end
      }
      return UTF8String(bytes: result + bytes.part(done..<bytes.count))
    }
  }

  /// The reason why neighbouring changes cannot be combined.
  private func conflict(in group: ArraySlice<Change>) -> MergeConflict.Reason? {
    let stored = group.filter { $0.side == .stored }
    let written = group.filter { $0.side == .written }
    guard !stored.isEmpty, !written.isEmpty else { return nil }
    if start == .continuedAfterConflict { return .changed }
    if group.contains(where: \.isCoarse) || stored.count * written.count > CharacterMerge.pairLimit {
      return .tooComplex
    }
    for own in written where own.splice.old.count > 0 {
      for other in stored where other.splice.old.count > 0 && own.words.overlaps(other.words) && !isSame(own, other) {
        if own.splice.replaces && other.splice.replaces { return .changed }
        if own.splice.replaces && !own.includes(other, diff: &budget.diff)
          || other.splice.replaces && !other.includes(own, diff: &budget.diff)
        {
          return .removed
        }
      }
    }
    if written.contains(where: { own in stored.contains { hasMoved(own, by: $0) || hasMoved($0, by: own) } }) {
      return .changed
    }
    // The diff shows an insertion where the stored side has removed the run's text and typed it again.
    if start == .contested, stored.contains(where: { $0.splice.old.count == 0 }) { return .changed }
    return nil
  }

  /// Whether a change removes the text around an insertion, and its side has that text elsewhere.
  private func hasMoved(_ insertion: Change, by other: Change) -> Bool {
    let place = insertion.splice.offset
    guard insertion.splice.old.count == 0, other.splice.range.dropFirst().contains(place) else { return false }
    guard budget.spend(base.count / 256) else { return true }
    let around = (place - Self.contextBytes..<place + Self.contextBytes).clamped(to: 0..<base.count)
    let removed = around.clamped(to: other.splice.range)
    let context = base.withBytes { Array($0[removed.count < Self.contextBytes ? around : removed]) }
    let counts = [base, texts[other.side]].map { $0.withBytes { $0.starts(of: context, limit: .max).count } }
    return counts[1] >= counts[0]
  }

  /// Whether two changes have the same effect, however far their splices reach.
  private func isSame(_ first: Change, _ second: Change) -> Bool {
    guard first.splice.replaces, second.splice.replaces, first.words == second.words else { return false }
    return base.withBytes {
      combining([first], over: first.words, of: $0) == combining([second], over: first.words, of: $0)
    }
  }

  /// A range of the base with some changes. An insertion inside a removed range follows that range's new text.
  private func combining(_ changes: [Change], over range: Range<Int>, of bytes: Bytes) -> [UInt8] {
    let first: MergeConflict.Side = start == .new ? .stored : .written
    func rank(_ change: Change) -> (Int, Int, Int) {
      (change.splice.offset, change.splice.old.count == 0 ? 0 : 1, change.side == first ? 0 : 1)
    }
    var result: [UInt8] = []
    var done = range.lowerBound
    for splice in changes.sorted(by: { rank($0) < rank($1) }).map(\.splice) {
      if done < splice.offset { result += bytes.part(done..<splice.offset) }
      result += splice.new.string.utf8
      done = max(done, splice.range.upperBound)
    }
    return result + bytes.part(done..<range.upperBound)
  }

  // MARK: Finding the changes

  private static func changes(
    from base: UTF8String, to new: UTF8String, of side: MergeConflict.Side, budget: MergeBudget
  )
    -> [Change]
  {
    guard base != new else { return [] }
    let whole = TextSplice(from: base, to: new, takesWords: true)
    guard !whole.replaces || budget.spend((whole.old.count + whole.new.count) / 16) else {
      return [Change(whole, of: side, in: base, isCoarse: true)]
    }
    var diff = TextDiff()
    diff.sequences = budget.diff
    defer { budget.diff = diff.sequences }
    return diff.changes(from: base, to: new, takesWords: false).map {
      Change($0.splice, of: side, in: base, isCoarse: $0.isCoarse)
    }
  }
}

extension TextSplice {
  fileprivate var replacesSeveralWords: Bool {
    replaces && old.string.unicodeScalars.count > 1 && old.withBytes { $0.words(around: 0..<0).count < $0.count }
  }
}
