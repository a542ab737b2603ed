import MoaiCRDT

/// A copy's consecutive edits at one place of a text.
package struct TypedRun: Sendable, Hashable {
  /// How the run relates to its author's earlier typing.
  package enum Start: UInt8, Sendable {
    case new
    /// An insertion comes before concurrent ones at the same place, so that the typing stays in one piece.
    case continued
    /// It adds to typing that has met a conflict, so it conflicts too.
    case continuedAfterConflict
    /// Another agent has removed some of the text that it removes.
    case contested
  }

  package let path: DocumentPath
  package let splice: TextSplice
  package var start: Start

  package init(path: DocumentPath, splice: TextSplice, start: Start) {
    self.path = path
    self.splice = splice
    self.start = start
  }
}

extension Merger {
  /// Merges a copy's edit of a string with the rule ``MergeRule/text``. Nil for any other part.
  mutating func mergeTypedText(_ values: Sides<StateValue?>) -> UTF8String? {
    guard countsRepeats, rule == .text, let stored = values.stored?.text, let written = values.written?.text,
      let base = values.base?.isNull == false ? values.base?.text : ""
    else { return nil }
    let run = run.flatMap { [$0.splice].applied(to: base) == written ? $0 : nil }
    let merge = CharacterMerge(Sides(base: base, stored: stored, written: written), run: run, budget: budget)
    return merge.result { reason, texts, lines in
      conflict(reason, .string(texts.base), .string(texts.stored), .string(texts.written), at: .lines(lines))
    }
  }
}
