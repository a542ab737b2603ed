import MoaiCRDT

/// How one text merges.
struct TextOptions {
  var format: DocumentFormat
  var sameChange = DocumentMerge.SameChange.standard
  /// See ``Merger/countsRepeats``.
  var countsRepeats = false
  /// See ``Merger/isRewind``.
  var isRewind = false
  /// Set by the rule ``MergeRule/lines``.
  var refusesGuesses = false
  var budget = MergeBudget()
}

/// Merges a text: it proposes a merge by lines, then one by outline, and takes the best that passes the check.
///
/// The conflicts of the chosen ``draft`` do not depend on how they are settled, so a settlement finds them again.
final class TextMerge {
  /// How often the conflicts of a merge by lines grow to cover violations, before they become one conflict.
  private static let widenings = 2
  /// The most lines for which the merge tries an outline and more than one widening. This bounds its time.
  private static let thoroughLineLimit = 50_000

  let conventions: TextConventions
  private let table: LineTable
  private let reader: OutlineReader
  private let options: TextOptions
  private var lines: Sides<[Int]>
  private lazy var outlines = lines.map(reader.outline)
  private lazy var words = OutlineWords(table, base: outlines.base, budget: options.budget)
  private(set) var draft = Draft()
  /// The guesses of a draft without conflicts.
  private var verdict = TextCheck.Verdict()

  /// - Parameter earlier: returns the author's earlier write from the same base. It is called only if that can matter.
  init(_ texts: Sides<[UInt8]>, options: TextOptions, earlier: () -> [UInt8]? = { nil }) {
    conventions = TextConventions(texts)
    table = LineTable(expectingBytes: texts.stored.count)
    reader = OutlineReader(table, format: options.format)
    self.options = options
    lines = conventions.texts.map(table.lines)
    guard lines.base != lines.stored, lines.base != lines.written else {
      draft.add(conventions.texts.changed)
      return
    }
    var byLines = LineMerge(lines, in: table, options: options)
    var repeated: [Range<Int>] = []
    if byLines.hasOverlap, let text = earlier(),
      let advanced = options.budget.diff.advance(
        lines.base, by: table.lines(of: conventions.closing(text)), repeatedIn: lines.written)
    {
      lines.base = advanced.base
      byLines = LineMerge(lines, in: table, options: options)
      repeated = lines.stored.starts(of: Array(advanced.repeated), limit: 1).map { $0..<$0 + advanced.repeated.count }
    }
    choose(byLines)
    draft.duplicates = repeated + draft.duplicates
  }

  /// The merged text and its guesses.
  ///
  /// - Parameter sides: the winner of each conflict of the draft.
  func result(choosing sides: [MergeConflict.Side]) -> (text: [UInt8], combined: [CombinedLines]) {
    let rendered = draft.render { $1[sides[$0]] }
    let guesses = draft.conflicts.isEmpty ? verdict.guesses : check(rendered, of: draft).guesses
    let merged = guesses.isEmpty ? [] : table.lines(of: rendered.text)
    let combined = guesses.map {
      CombinedLines(
        reason: $0.reason, line: $0.lines.lowerBound + 1, text: table.bytes(of: merged[$0.lines].prefix(200)))
    }
    return (conventions.finishing(rendered.text), combined)
  }

  private func choose(_ byLines: LineMerge) {
    draft = byLines.draft()
    let first = draft.conflicts.isEmpty ? check(draft) : nil
    verdict = first ?? verdict
    let isLawful = first?.violations.isEmpty == true
    if isLawful, verdict.guesses.isEmpty, !verdict.isMisnumbered { return }
    let isThorough = lines.all.allSatisfy { $0.count <= TextMerge.thoroughLineLimit }
    var byOutline = isThorough ? OutlineWriter.draft(of: outlines, reader: reader, words: words, options: options) : nil
    if let clean = byOutline, clean.conflicts.isEmpty {
      let second = check(clean)
      if second.violations.isEmpty,
        !isLawful || second.guesses.count < verdict.guesses.count
          || verdict.isMisnumbered && second.guesses.count == verdict.guesses.count
      {
        draft = clean
        verdict = second
        return
      }
      byOutline = nil
    }
    if isLawful { return }
    widen(byLines, covering: (first ?? check(draft)).violations, times: isThorough ? TextMerge.widenings : 0)
    if let byOutline, byOutline.disputedBytes < draft.disputedBytes, check(byOutline).violations.isEmpty {
      draft = byOutline
    }
  }

  /// Grows the conflicts of the merge by lines until the rest of it is lawful, whichever side wins them.
  private func widen(_ byLines: LineMerge, covering found: [Violation], times: Int) {
    var all: [Violation] = []
    var open = found
    for _ in 0..<times where !open.isEmpty && open.contains(where: { !$0.lines.isEmpty }) {
      all += open
      draft = byLines.draft(refusing: all)
      if !draft.conflicts.isEmpty { open = check(draft).violations }
    }
    if let violation = open.first { draft = byLines.wholeConflict(draft.conflicts.first?.reason ?? violation.reason) }
  }

  /// Checks a draft with each side as the winner of all its conflicts.
  private func check(_ draft: Draft) -> TextCheck.Verdict {
    var verdict = check(draft.render { $1.stored }, of: draft)
    if !draft.conflicts.isEmpty, verdict.violations.isEmpty { verdict = check(draft.render { $1.written }, of: draft) }
    return verdict
  }

  private func check(_ rendered: (text: [UInt8], settled: [Range<Int>]), of draft: Draft) -> TextCheck.Verdict {
    let merged = table.lines(of: rendered.text)
    var settled: [[Range<Int>]] = []
    if !rendered.settled.isEmpty {
      var ends: [Int] = []
      for line in merged { ends.append((ends.last ?? 0) + table.length(of: line)) }
      let own = rendered.settled.filter { !$0.isEmpty }.map { bytes in
        ends.partitioningIndex { $0 > bytes.lowerBound }..<ends.partitioningIndex { $0 >= bytes.upperBound } + 1
      }
      settled = draft.disputed.all + [own]
    }
    let versions = outlines
    return TextCheck.verdict(
      on: reader.outline(of: merged), of: versions, settled: settled, words: words, options: options)
  }
}

/// Lines of a merged text that rest on a guess.
struct CombinedLines {
  let reason: CombinedChange.Reason
  /// Counted from 1.
  let line: Int
  let text: [UInt8]
}
