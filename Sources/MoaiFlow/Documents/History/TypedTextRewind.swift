import MoaiCRDT

/// Rewinds the typed texts of one document by their exact steps (rule §6.6). A merge would have to guess them.
struct TypedTextRewind {
  struct Result {
    let stored: UTF8String
    let rewound: UTF8String
    /// Whether later edits would leave words that nobody wrote, so that the text must stay.
    let isGarbled: Bool
  }

  /// What one entry did to the document.
  struct Step {
    let revision: Revision
    let patch: DocumentPatch
    /// By the path of each typed text that it changed, with list items named by their IDs.
    let splices: [DocumentPath: [TextSplice]]
    /// For a rewind, the entries that it covered.
    let covered: [Revision]?
  }

  fileprivate struct Text {
    var lineage: TextLineage
    var current: UTF8String
  }

  /// The most texts of one document. Further ones are merged.
  private static let limit = 256

  /// - Parameter write: nil if the entry did not patch the document.
  static func splices(
    of write: PatchWrite?, _ patch: DocumentPatch, from old: StateValue?, to new: StateValue?, rules: MergeRules
  ) -> [DocumentPath: [TextSplice]] {
    // An edit can bring its own rule.
    let isTyped = write?.patch.hasTextChanges == true
    guard isTyped || !rules.typedPaths.isEmpty else { return [:] }
    var splices: [DocumentPath: [TextSplice]] = [:]
    for step in (write?.patch ?? patch).exactSteps(on: old, isTyped: rules.isTyped) ?? [] {
      guard let splice = step.splice, isTyped || rules.isTyped(step.path) else { continue }
      splices[step.path.namingItems(in: new), default: []].append(splice)
    }
    return splices
  }

  /// - Parameter origin: the document before the first step.
  /// - Returns: the texts that it could follow through all steps.
  static func results(from origin: StateValue?, _ steps: [Step], reverting covered: Set<Revision>)
    -> [DocumentPath: Result]
  {
    let paths = Set(steps.flatMap(\.splices.keys)).sorted { $0.description < $1.description }.prefix(limit)
    var texts = Dictionary(
      uniqueKeysWithValues: paths.map { path in
        let text = origin?[path: path]?.text ?? ""
        return (path, Text(lineage: TextLineage(text), current: text))
      })
    var value = origin
    for step in steps where !texts.isEmpty {
      value = try? step.patch.applied(to: value)
      for path in paths {
        let new = value?[path: path]?.text ?? ""
        if texts[path]?.follow(step, at: path, to: new, in: value) == false { texts[path] = nil }
      }
    }
    return texts.filter { value?[path: $0.key]?.text != nil }.compactMapValues { text in
      guard text.lineage.text == text.current else { return nil }
      let (rewound, isGarbled) = text.lineage.reverting(Array(covered))
      return Result(stored: text.current, rewound: rewound, isGarbled: isGarbled)
    }
  }
}

extension TypedTextRewind.Text {
  /// Returns false if the path may name another text now.
  fileprivate mutating func follow(
    _ step: TypedTextRewind.Step, at path: DocumentPath, to new: UTF8String, in document: StateValue?
  ) -> Bool {
    defer { current = new }
    if let covered = step.covered, lineage.applyRewind(step.revision, of: covered, giving: new) { return true }
    var splices = step.splices[path] ?? []
    if splices.isEmpty, new == current { return true }
    if splices.isEmpty || splices.reduce(current.count, { $0 + $1.growth }) != new.count {
      guard current.count == 0 || !path.namesItemByPosition(in: document) else { return false }
      splices = [TextSplice(from: current, to: new, takesWords: true)]
    }
    for splice in splices { lineage.apply(splice, of: step.revision) }
    return true
  }
}

extension DocumentPath {
  /// The same path, with each list item that has an ID named by it.
  func namingItems(in document: StateValue?) -> DocumentPath {
    var (part, path) = (document, DocumentPath.root)
    for segment in segments {
      let item = part?[path: DocumentPath(segments: [segment])]
      if part?.arrayValue != nil, let item, let index = Int(segment.string) {
        path = path.appending(ListSelector.segment(of: item, at: index))
      } else {
        path = path.appending(segment)
      }
      part = item
    }
    return path
  }

  fileprivate func namesItemByPosition(in document: StateValue?) -> Bool {
    segments.indices.contains { Int(segments[$0].string) != nil && document?[path: prefix($0)]?.objectValue == nil }
  }
}

extension StateValue {
  /// The value with an existing part replaced.
  func replacing(at segments: ArraySlice<UTF8String>, with new: StateValue) -> StateValue {
    guard let segment = segments.first else { return new }
    guard let step = step(to: segment), let part = self[step: step]?.replacing(at: segments.dropFirst(), with: new)
    else { return self }
    if case .index(let index) = step, var items = arrayValue {
      items[index] = part
      return .array(items)
    }
    return objectValue.map { .object($0.setting(segment, to: part)) } ?? self
  }
}
