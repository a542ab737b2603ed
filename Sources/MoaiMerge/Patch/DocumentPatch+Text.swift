package import MoaiCRDT

// Converts between the two forms of a text's changes. The journal and copies use parts of lines, so that an edit
// costs what it changes. Programs see whole lines. Each conversion needs the old value.
extension DocumentPatch {
  /// The unchanged bytes from which a text's changes are stored as parts of lines. Whole lines can be shown without
  /// the value, so short ones stay whole.
  private static let keptBytes = 128
  /// The size from which a string without a line break changes by a text step.
  private static let shortStringBytes = 64

  /// Whether it changes a part of a line.
  package var hasTextChanges: Bool {
    switch self {
    case .text: true
    case .replace, .lines: false
    case .fields(let changes): changes.contains(where: \.patch.hasTextChanges)
    case .items(let changes):
      changes.contains { if case .edit(_, let patch) = $0 { patch.hasTextChanges } else { false } }
    }
  }

  /// The patch without the unchanged parts of long lines.
  package func compacted(on old: StateValue?) -> DocumentPatch {
    convertingTexts(of: old) { patch, text, _ in
      let compact = DocumentPatch.text(patch.textChanges(in: text, takesWords: false))
      return patch.approximateSize - compact.approximateSize >= 2 * DocumentPatch.keptBytes ? compact : patch
    }
  }

  /// The patch as the steps of the copy protocol, with one text step for each range of changed lines.
  ///
  /// - Parameter isTyped: whether the string at a path has the rule ``MergeRule/text``.
  package func textSteps(on old: StateValue?, isTyped: (DocumentPath) -> Bool) -> [DocumentChange]? {
    steps(on: old, isTyped: isTyped) { $0.textChanges(in: $1, takesWords: $2) }
  }

  /// The same with one text step for each changed word, so that concurrent typing between them keeps its place.
  package func exactSteps(on old: StateValue?, isTyped: (DocumentPath) -> Bool) -> [DocumentChange]? {
    var diff = TextDiff()
    return steps(on: old, isTyped: isTyped) { patch, text, takesWords in
      var typed: [TextChange]?
      if case .text(let changes) = patch, changes.count == 1 { typed = changes }
      if let typed, !typed[0].splice.replaces { return typed }
      let new = (try? patch.applied(to: .string(text)))?.text ?? text
      let splices = diff.splices(from: text, to: new, takesWords: takesWords)
      if let typed, splices.count == 1, typed[0].splice.old.count < DocumentPatch.shortStringBytes { return typed }
      // Steps have no line numbers.
      return splices.map { TextChange(splice: $0, lines: 0..<0, newLineCount: 0) }
    }
  }

  private func steps(
    on old: StateValue?, isTyped: (DocumentPath) -> Bool,
    _ changes: (DocumentPatch, _ text: UTF8String, _ takesWords: Bool) -> [TextChange]
  ) -> [DocumentChange]? {
    convertingTexts(of: old) { patch, text, path in
      // An exact step stays exact, even if only the edit that made it had the rule.
      let takesWords = patch.hasTextChanges || isTyped(path)
      guard takesWords || text.count >= DocumentPatch.shortStringBytes || text.hasLineBreak else {
        return .replace(old: .string(text), new: try? patch.applied(to: .string(text)))
      }
      return .text(changes(patch, text, takesWords))
    }.allChanges
  }

  /// The patch with whole lines, or whole strings if they have no line break.
  package func inWholeLines(on old: StateValue?) -> DocumentPatch {
    guard hasTextChanges else { return self }
    return convertingTexts(of: old) { patch, text, _ in
      guard case .text = patch, let new = try? patch.applied(to: .string(text)) else { return patch }
      return DocumentPatch(from: .string(text), to: new)
    }
  }

  /// The patch that makes one splice at a path of a value. Nil if the value has no text there.
  package init?(_ splice: TextSplice, at path: ArraySlice<UTF8String>, in value: StateValue?) {
    guard let segment = path.first else {
      guard let text = value?.text, splice.range.upperBound <= text.count else { return nil }
      self = .text([text.withBytes { TextChange(splice, in: $0) }])
      return
    }
    if let items = value?.arrayValue {
      guard case .index(let index)? = ListSelector(segment), index < items.count,
        let inner = DocumentPatch(splice, at: path.dropFirst(), in: items[index])
      else { return nil }
      self = .items([.edit(at: index, inner)])
    } else {
      guard let inner = DocumentPatch(splice, at: path.dropFirst(), in: value?.objectValue?[segment]) else {
        return nil
      }
      self = .fields([FieldChange(name: segment, patch: inner)])
    }
  }

  /// Replaces the patch of each string that stays a string.
  private func convertingTexts(
    of old: StateValue?, at path: DocumentPath = .root,
    _ convert: (DocumentPatch, UTF8String, DocumentPath) -> DocumentPatch
  ) -> DocumentPatch {
    switch (self, old) {
    case (.lines, .string(let text)), (.text, .string(let text)), (.replace(.string, .string), .string(let text)):
      return convert(self, text, path)
    case (.fields(let changes), .object(let object)):
      return .fields(
        changes.map { change in
          let patch = change.patch.convertingTexts(of: object[change.name], at: path.appending(change.name), convert)
          return FieldChange(name: change.name, patch: patch)
        })
    case (.items(let changes), .array(let items)):
      return .items(
        changes.map { change in
          guard case .edit(let index, let patch) = change, index < items.count else { return change }
          return .edit(
            at: index, patch.convertingTexts(of: items[index], at: path.appending(UTF8String("\(index)")), convert))
        })
    default: return self
    }
  }

  /// The changes of a patch that fits the text.
  private func textChanges(in text: UTF8String, takesWords: Bool) -> [TextChange] {
    switch self {
    case .text(let changes): return changes
    case .replace(_, .string(let new)):
      return [text.withBytes { TextChange(TextSplice(between: text, and: new, takesWords: takesWords), in: $0) }]
    case .lines(let changes):
      var offset = 0
      var line = 0
      return text.withBytes { bytes in
        changes.map { change in
          while line < change.line {
            offset = bytes.endOfLine(at: offset)
            line += 1
          }
          // The first and last lines of a change differ, so the splice touches all of them.
          let splice = TextSplice(between: change.old, and: change.new, takesWords: takesWords)
          return TextChange(
            splice: splice.shifted(by: offset), lines: line..<line + change.old.lineCount,
            newLineCount: change.new.lineCount)
        }
      }
    case .replace, .fields, .items: return []
    }
  }
}

extension DocumentPatch.TextChange {
  fileprivate init(_ splice: TextSplice, in text: Bytes) {
    let line = text.part(0..<splice.offset).lineBreakCount
    let startsLine = splice.offset == 0 || text[splice.offset - 1] == UTF8String.lineFeed
    // Unless it replaces whole lines, it also touches the line in which it ends.
    let open = startsLine && [splice.old, splice.new].allSatisfy { $0.count == 0 || $0.endsLine } ? 0 : 1
    self.init(
      splice: splice, lines: line..<line + splice.old.withBytes(\.lineBreakCount) + open,
      newLineCount: splice.new.withBytes(\.lineBreakCount) + open)
  }
}

extension TextSplice {
  /// The smallest splice. An insertion or removal that fits in several places cuts no word in two, if it can.
  fileprivate init(between old: UTF8String, and new: UTF8String, takesWords: Bool) {
    self.init(from: old, to: new, takesWords: takesWords)
    guard !replaces, offset < min(old.count, new.count) else { return }
    let aligned = TextSplice(from: old, to: new, keeping: .tokens)
    if !aligned.replaces { self = aligned }
  }
}
