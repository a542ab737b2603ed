import MoaiCRDT

/// The result of a document write, in addition to its ``KeyResult``.
public struct DocumentResult: Sendable, Hashable {
  /// The base for your next write. It names the value that you sent, not the merged value. Nil after edits without a
  /// base, because you have not seen the value.
  public internal(set) var base: DocumentBase?
  /// True if the stored value has changes that you have not seen.
  public internal(set) var isMerged = false
  /// Up to 20 of your changes that the value already had.
  public internal(set) var duplicates: [DuplicateChange] = []
  /// Up to 20 of the conflicts that a preference or a settlement decided, with their values shortened.
  public internal(set) var dropped: [MergeConflict] = []
  /// The number of those conflicts.
  public internal(set) var droppedCount = 0
  /// Up to 20 of the stored value's parts that rest on a guess, with long values shortened. Read them again.
  public internal(set) var combined: [CombinedChange] = []
  /// The number of those parts.
  public internal(set) var combinedCount = 0
}

extension KeyResult {
  /// Set for a document write.
  public var document: DocumentResult? { documentResult?.value }
}

extension DocumentResult {
  /// The most conflicts in a result or a refusal, which the swarm must remember for retries.
  static let conflictLimit = 20

  /// Its fields are among those of a key's result, where `merged` marks a document write.
  package static let form = JSONRecord<DocumentResult>(.field("merged", \.isMerged, .flag)) {
    DocumentResult(isMerged: $0)
  }
  .adding(\.base) { .optional("base", $0, .base) }
  .adding(\.duplicates) { .some("duplicates", $0, DuplicateChange.form.form) }
  .adding(\.dropped) { .some("dropped", $0, MergeConflict.form.form) }
  .adding(\.droppedCountIfAny) { .optional("dropped_count", $0, .count) }
  .adding(\.combined) { .some("combined", $0, CombinedChange.form.form) }
  .adding(\.combinedCountIfAny) { .optional("combined_count", $0, .count) }

  /// The same fields in a response that need not be about a document.
  package static let optionalFields = form.answered.map { JSONSchema.Field(name: $0.name, schema: $0.schema) }

  private var droppedCountIfAny: Int? {
    get { droppedCount > 0 ? droppedCount : nil }
    set { droppedCount = newValue ?? 0 }
  }

  private var combinedCountIfAny: Int? {
    get { combinedCount > 0 ? combinedCount : nil }
    set { combinedCount = newValue ?? 0 }
  }

  static func boxed(in fields: WireObject) throws(WireError) -> Boxed<DocumentResult>? {
    fields.optional("merged") == nil ? nil : .value(try form.read(fields))
  }

  func encode(into writer: inout ByteWriter) {
    if case .token(let token)? = base?.kind { writer.maybe(token) { $0.encode(into: &$1) } } else { writer.bool(false) }
    writer.byte((isMerged ? 1 : 0) | (combined.isEmpty ? 0 : 2))
    writer.list(duplicates) { $0.encode(into: &$1) }
    writer.list(dropped) { $0.encode(into: &$1) }
    writer.count(droppedCount)
    guard !combined.isEmpty else { return }
    writer.list(combined) { $0.encode(into: &$1) }
    writer.count(combinedCount)
  }

  static func decode(from reader: inout ByteReader) throws(DecodingFailure) -> DocumentResult {
    var result = DocumentResult()
    result.base = try reader.maybe("document.base", DocumentBase.Token.init(from:)).map { DocumentBase(.token($0)) }
    let flags = try reader.byte("document.merged")
    guard flags < 4 else { throw reader.failure(.malformed("\(flags) has unknown flags"), "document.merged") }
    result.isMerged = flags & 1 != 0
    result.duplicates = try reader.list("document.duplicates", DuplicateChange.init(from:))
    result.dropped = try reader.list("document.dropped", MergeConflict.init(from:))
    result.droppedCount = try reader.position("document.dropped_count")
    guard flags & 2 != 0 else { return result }
    result.combined = try reader.combinedChanges("document.combined")
    result.combinedCount = try reader.position("document.combined_count")
    return result
  }
}

extension ByteReader {
  /// A list that a flag has announced, and that is therefore not empty.
  mutating func combinedChanges(_ field: String) throws(DecodingFailure) -> [CombinedChange] {
    let changes = try list(field, CombinedChange.init(from:))
    guard !changes.isEmpty else { throw failure(.notCanonical("the list is empty"), field) }
    return changes
  }
}
