import MoaiCRDT

extension DocumentPatch {
  /// The steps that turn one value into another. Unlike ``changes``, they never end early.
  package static func steps(from old: StateValue?, to new: StateValue?) -> [DocumentChange] {
    DocumentPatch(from: old, to: new).allChanges ?? DocumentPatch.replace(old: old, new: new).changes
  }

  /// The same with a text step for each changed word.
  package static func textSteps(from old: StateValue?, to new: StateValue?, isTyped: (DocumentPath) -> Bool)
    -> [DocumentChange]
  {
    DocumentPatch(from: old, to: new).exactSteps(on: old, isTyped: isTyped)
      ?? DocumentPatch.replace(old: old, new: new).changes
  }
}

extension [DocumentChange] {
  /// The value after the steps. See ``StepApplier`` for the rules and the cost.
  package func applied(to value: StateValue?) throws(DocumentPatch.Mismatch) -> StateValue? {
    var applier = StepApplier(valueBytes: ValueLimits.largestBytes)
    return try applier.apply(self, to: value)
  }

  /// The steps as programs see them, with whole lines in place of text steps. They must fit the value.
  package func inWholeLines(on old: StateValue?) -> [DocumentChange] {
    guard contains(where: { $0.offset != nil }) else { return self }
    var value = old
    return map { step in
      defer { if count > 1 { value = try? [step].applied(to: value) } }
      guard let splice = step.splice, let text = value?[path: step.path]?.text else { return step }
      return DocumentChange(linesOf: splice, in: text, at: step.path) ?? step
    }
  }
}

extension DocumentChange {
  /// The step that replaces the lines that a splice touches. Nil if the splice does not fit.
  fileprivate init?(linesOf splice: TextSplice, in text: UTF8String, at path: DocumentPath) {
    guard splice.range.upperBound <= text.count else { return nil }
    let (line, start, old) = text.withBytes { bytes in
      let start = bytes.startOfLine(at: splice.offset)
      let isWhole = [splice.old, splice.new].allSatisfy { $0.count == 0 ? start == splice.offset : $0.endsLine }
      let end = isWhole ? splice.range.upperBound : bytes.endOfLine(at: splice.range.upperBound)
      return (bytes.part(0..<start).lineBreakCount + 1, start, UTF8String(bytes: bytes.part(start..<end)))
    }
    guard let new = [splice.shifted(by: -start)].applied(to: old) else { return nil }
    let hasLines = text.hasLineBreak || new.hasLineBreak
    guard let whole = hasLines ? new : [splice].applied(to: text) else { return nil }
    self.init(
      path: path, index: nil, line: hasLines ? line : nil, old: .string(hasLines ? old : text), new: .string(whole))
  }

  /// Whether the step replaces and removes nothing.
  package var onlyInserts: Bool { old == .none || index != nil && old == [] || isInText && old == "" }
}
