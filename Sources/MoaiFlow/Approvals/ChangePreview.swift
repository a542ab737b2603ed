import MoaiCRDT

/// Shows what the writes of a proposal, or of one answer to a question, would do now.
public struct ChangePreview: Sendable, Hashable {
  /// The difference between a key's stored value and its value after the writes.
  public struct KeyDiff: Sendable, Hashable {
    public let key: StateKey
    public let diff: [DocumentChange]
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
    .field("state_key", \.key, .key), .field("diff", \.diff, .list(DocumentChange.form.form))
  ) { KeyDiff(key: $0, diff: $1) }

  private static let form = JSONRecord<ChangePreview>(
    .field("applies", \.applies, .flag), .field("keys", \.keys, .list(keyForm.form))
  ) { ChangePreview(applies: $0, keys: $1) }
  .adding(\.choice) { .optional("choice", $0, .string) }
  .adding(\.hash) { .optional("hash", $0, .string) }
  .adding(\.reason) { .optional("reason", $0, .string) }
  .adding(\.needsPerson) { .mark("needs_person", $0) }

  package static let list = JSONRecord<[ChangePreview]>(.field("changes", \.self, .list(form.form))) { $0 }
}
