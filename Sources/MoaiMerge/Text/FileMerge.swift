package import MoaiCRDT

/// Merges a file for version control. It always gives a text, and it never guesses: the rule `lines` applies.
package struct FileMerge {
  /// The text that replaces a conflict.
  package enum Style {
    /// Both versions between git's conflict markers.
    case markers
    /// Our block and then theirs, each whole.
    case bothBlocks
  }

  package let text: [UInt8]
  package let conflictCount: Int

  /// A file's content, or nil if it is binary, is not UTF-8, or has more than 16 MiB.
  package static func text(of bytes: [UInt8]) -> UTF8String? {
    guard bytes.count <= JSONLimits.default.bytes, !bytes.contains(0) else { return nil }
    return String(validating: bytes, as: UTF8.self).map { UTF8String($0) }
  }

  /// - Parameters:
  ///   - base: nil if both sides added the file.
  ///   - rules: rules for the value of a JSON file.
  package init(
    base: UTF8String?, ours: UTF8String, theirs: UTF8String, format: DocumentFormat, style: Style,
    rules: MergeRules = MergeRules()
  ) {
    let strings = Sides(base: base ?? "", stored: ours, written: theirs)
    let texts = strings.map { Array($0.string.utf8) }
    var conventions = TextConventions(texts)
    let draft: Draft
    if format == .json || base == nil && style == .markers {
      let outcomes = MergeConflict.Side.allCases.map { side in
        DocumentMerge(prefer: side).merge(
          base: format == .json ? .string(strings.base) : .none, stored: .string(ours), written: .string(theirs),
          rules: rules.refusingGuesses, format: format)
      }
      let results = zip(outcomes, [ours, theirs]).map { Array(($0.value?.text ?? $1).string.utf8) }
      conventions = TextConventions(Sides(base: results[0], stored: results[0], written: results[1]))
      draft = Draft(differencesOf: conventions.texts, undecided: outcomes[0].dropped)
    } else {
      let budget = MergeBudget(forBytes: max(ours.count, theirs.count))
      draft = TextMerge(texts, options: TextOptions(format: format, refusesGuesses: true, budget: budget)).draft
    }
    func marker(_ text: String) -> [UInt8] { text.utf8 + conventions.lineBreak }
    let rendered = draft.render { _, choice in
      guard style == .markers else { return choice.diverge ? choice.stored + choice.written : choice.changed }
      return marker("<<<<<<< ours") + choice.stored + marker("=======") + choice.written + marker(">>>>>>> theirs")
    }
    text = conventions.finishing(rendered.text)
    conflictCount = draft.conflicts.count
  }
}

extension Draft {
  /// A conflict wherever the two sides differ.
  ///
  /// - Parameter undecided: conflicts that need a place even if the sides are equal, as when both added 1 to a number.
  fileprivate init(differencesOf texts: Sides<[UInt8]>, undecided: [MergeConflict]) {
    self.init()
    let table = LineTable(expectingBytes: texts.stored.count)
    let lines = texts.map(table.lines)
    var diff = SequenceDiff()
    var hunks = diff.hunks(from: lines.stored, to: lines.written)
    if hunks.isEmpty, let conflict = undecided.first {
      let line = (conflict.line ?? 1) - 1
      let range = (line..<line + 1).clamped(to: lines.stored.indices)
      hunks = [Hunk(old: range, new: range)]
    }
    var done = 0
    for hunk in hunks {
      add(table.bytes(of: lines.stored[done..<hunk.old.lowerBound]))
      let choice = Sides(base: [], stored: lines.stored[hunk.old], written: lines.written[hunk.new])
      add(choice.map(table.bytes), to: conflicts.count)
      conflicts.append(Conflict(reason: .changed, storedLines: hunk.old))
      done = hunk.old.upperBound
    }
    add(table.bytes(of: lines.stored[done...]))
  }
}
