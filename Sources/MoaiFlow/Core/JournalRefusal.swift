import MoaiCRDT

/// Why a command about the journal changed nothing.
@nonexhaustive
public enum JournalRefusal: Error, Sendable, Hashable {
  /// The horizon cannot move beyond what was there before the entry.
  case notThere(Revision, head: Revision)
  /// Another entry is between.
  case notFirst(after: Revision)
  /// The command was applied or refused before, and is not run again. Its response was trimmed with the history before
  /// `horizon` (rule §4.11).
  case answerTrimmed(horizon: Revision)
}

extension JournalRefusal: FacetRefusal, CustomStringConvertible {
  static let tag: UInt8 = 7
  static let codes: [String: RefusalStatus] = [
    "future_revision": .malformed, "not_first": .malformed, "already_applied": .gone,
  ]

  var refusal: Refusal { .journal(self) }

  public var description: String {
    switch self {
    case .notThere(let revision, let head):
      "cannot trim history to revision \(revision): the journal ends at revision \(head)"
    case .notFirst(let revision): "this is not the first entry after revision \(revision)"
    case .answerTrimmed(let horizon):
      """
      this command was already applied or refused, and was not repeated, but its response was trimmed with the history before \
      revision \(horizon); read the keys that the command wrote to see the result
      """
    }
  }

  var code: String {
    switch self {
    case .notThere: "future_revision"
    case .notFirst: "not_first"
    case .answerTrimmed: "already_applied"
    }
  }
}

// MARK: - Binary form

extension JournalRefusal {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .notThere(let revision, let head):
      writer.byte(1)
      writer.varint(UInt64(revision))
      writer.varint(UInt64(head))
    case .notFirst(let after):
      writer.byte(2)
      writer.varint(UInt64(after))
    case .answerTrimmed(let horizon):
      writer.byte(3)
      writer.varint(UInt64(horizon))
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("refusal.journal") {
    case 1:
      let revision = try reader.revision("refusal.horizon")
      self = .notThere(revision, head: try reader.revision("refusal.head"))
    case 2: self = .notFirst(after: try reader.revision("refusal.after"))
    case 3: self = .answerTrimmed(horizon: try reader.revision("refusal.horizon"))
    case let tag: throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.journal")
    }
  }
}

// MARK: - JSON

extension JournalRefusal {
  /// What names a key is about shared state.
  init?(code: String, _ fields: WireObject) throws(WireError) {
    guard fields.optional("state_key") == nil else { return nil }
    switch code {
    case "future_revision": self = .notThere(try fields.integer("revision"), head: try fields.integer("head"))
    case "not_first": self = .notFirst(after: try fields.integer("after"))
    case "already_applied": self = .answerTrimmed(horizon: try fields.integer("horizon"))
    default: return nil
    }
  }

  var members: WireFields {
    var members = WireFields()
    switch self {
    case .notThere(let revision, let head):
      members.add("revision", .int(revision))
      members.add("head", .int(head))
    case .notFirst(let after): members.add("after", .int(after))
    case .answerTrimmed(let horizon): members.add("horizon", .int(horizon))
    }
    return members
  }
}
