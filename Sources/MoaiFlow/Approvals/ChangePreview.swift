import MoaiCRDT

/// Shows what the writes of a proposal, or of one answer to a question, would do now.
public struct ChangePreview: Sendable, Hashable {
  /// The difference between a key's stored value and its value after the writes.
  public struct KeyDiff: Sendable, Hashable {
    public let key: StateKey
    public let diff: [DocumentChange]
    /// One for each step of ``diff``.
    public let places: [Place]
  }

  /// Where a step is, in terms that a reader recognizes.
  public struct Place: Sendable, Hashable {
    /// The step's path, with the list items that have an ID named by it.
    public let path: DocumentPath
    /// In a Markdown text, the heading above the step.
    public let section: String?
  }

  fileprivate struct Step: Sendable {
    let change: DocumentChange
    let idPath: DocumentPath?
    let section: String?

    static let form = JSONRecord<Step>(
      .all(of: \.change, DocumentChange.form), .optional("id_path", \.idPath, .path),
      .optional("section", \.section, .string)
    ) { Step(change: $0, idPath: $1, section: $2) }
  }

  /// The answer that makes the writes. Nil for a proposal.
  public internal(set) var choice: String?
  /// For ``QuestionDesk/answer(_:_:changeHash:id:)``. Nil for plain writes.
  public internal(set) var hash: String?
  public let applies: Bool
  /// Why the writes would not apply.
  public internal(set) var reason: String?
  /// Whether a policy excludes the author, so that the writes need the rights of the person who answers.
  public internal(set) var needsPerson = false
  /// The keys that would change. It can be empty if the writes would not apply.
  public let keys: [KeyDiff]

  private static let keyForm = JSONRecord<KeyDiff>(
    .field("state_key", \.key, .key), .field("diff", \.steps, .list(Step.form.form))
  ) { key, steps in
    let places = steps.map { Place(path: $0.idPath ?? $0.change.path, section: $0.section) }
    return KeyDiff(key: key, diff: steps.map(\.change), places: places)
  }

  private static let form = JSONRecord<ChangePreview>(
    .field("applies", \.applies, .flag), .field("keys", \.keys, .list(keyForm.form))
  ) { ChangePreview(applies: $0, keys: $1) }
  .adding(\.choice) { .optional("choice", $0, .string) }
  .adding(\.hash) { .optional("hash", $0, .string) }
  .adding(\.reason) { .optional("reason", $0, .string) }
  .adding(\.needsPerson) { .mark("needs_person", $0) }

  package static let list = JSONRecord<[ChangePreview]>(.field("changes", { @Sendable in $0 }, .list(form.form))) { $0 }
}

extension ChangePreview.KeyDiff {
  init(of key: StateKey, from old: StateValue?, to new: StateValue?) {
    let diff = DocumentPatch.steps(from: old, to: new)
    var outline: (path: DocumentPath, sections: TextSections)?
    // Steps apply in ascending order, so their indexes and lines are those of the new value.
    let places = diff.map { step in
      let (part, path) = (new?[path: step.path], step.path.namingItems(in: new))
      guard let line = step.line, let text = part?.text else { return ChangePreview.Place(path: path, section: nil) }
      if outline?.path != step.path { outline = (step.path, TextSections(text)) }
      // Removed lines belong to the section before their place.
      let index = step.new?.text?.count ?? 0 == 0 ? line - 2 : line - 1
      return ChangePreview.Place(path: path, section: index < 0 ? nil : outline?.sections.section(at: index)?.heading)
    }
    self.init(key: key, diff: diff, places: places)
  }

  fileprivate var steps: [ChangePreview.Step] {
    zip(diff, places).map {
      ChangePreview.Step(change: $0, idPath: $1.path == $0.path ? nil : $1.path, section: $1.section)
    }
  }
}
