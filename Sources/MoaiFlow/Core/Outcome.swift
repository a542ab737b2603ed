import MoaiCRDT

/// What came of a command. A caller gets it when its entry is durable and applied.
public struct Outcome: Sendable, Hashable {
  /// The revision of the entry; 0 for a refusal that needed no entry because it can never become acceptance again.
  package let revision: Revision
  /// Whether this is the first outcome, answered again to a repeated command id.
  package internal(set) var isRepeat: Bool
  package let result: Result

  // What is large and seldom is indirect: each outcome would be as large, and is copied several times on its way to the caller.
  package enum Result: Sendable, Hashable {
    case state(StateOutcome)
    case settings
    case journal
    indirect case replica(ReplicaOutcome)
    indirect case agent(AgentOutcome)
    indirect case task(TaskOutcome)
    indirect case message(MessageOutcome)
    indirect case consensus(ConsensusOutcome)
    indirect case reservation(ReservationOutcome)
    indirect case question(QuestionOutcome)
    indirect case refused(Refusal)
  }

  init(revision: Revision, isRepeat: Bool = false, result: Result) {
    self.revision = revision
    self.isRepeat = isRepeat
    self.result = result
  }
}

extension Outcome.Result {
  /// Every facet that has something to answer.
  static let facets: [any FacetOutcome.Type] = [
    StateOutcome.self, ReplicaOutcome.self, AgentOutcome.self, TaskOutcome.self, MessageOutcome.self,
    ConsensusOutcome.self, ReservationOutcome.self, QuestionOutcome.self,
  ]

  /// Nil: there is nothing to say but that it was applied, or it was refused.
  var facet: (any FacetOutcome)? {
    switch self {
    case .state(let outcome): outcome
    case .replica(let outcome): outcome
    case .agent(let outcome): outcome
    case .task(let outcome): outcome
    case .message(let outcome): outcome
    case .consensus(let outcome): outcome
    case .reservation(let outcome): outcome
    case .question(let outcome): outcome
    case .settings, .journal, .refused: nil
    }
  }

  /// Whether a key changed after the entry was planned, so that its writer plans again.
  package var isOvertaken: Bool {
    if case .refused(.state(.changedSincePlanned)) = self { true } else { lacksPlan }
  }

  /// Whether the journal rejected an entry because it had no current verdict or plan. Stored outcomes fix this code.
  var lacksPlan: Bool { if case .refused(.state(.notValidated)) = self { true } else { false } }

  var isReplicaRefusal: Bool { if case .refused(.replica) = self { true } else { false } }
}

extension Outcome {
  /// What came of the command, in a few words.
  package var summary: String {
    let words =
      if case .refused(let refusal) = result { "refused: \(refusal)" } else { result.facet?.summary ?? "applied" }
    return isRepeat ? "\(words) (a repeat of revision \(revision))" : words
  }

  package static let answered: [JSONSchema.Field] = [
    .revision, .flag("repeated"), .text("result", of: ["applied", "refused"]).required,
    .record("refusal", Refusal.answered), .list("keys", KeyResult.answered),
    .record("replica", ReplicaOutcome.answered), .object("agent"), .object("task"), .object("message"),
    .object("consensus"), .object("reservation"), .object("question"),
  ]

  /// `{result: "applied" | "refused", revision, keys?, refusal?, repeated?}`.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("revision", integer: revision)
    if isRepeat { fields.add("repeated", true) }
    if case .refused(let refusal) = result {
      fields.add("result", "refused")
      fields.add("refusal", refusal.json)
    } else {
      fields.add("result", "applied")
      if let facet = result.facet { fields.add(facet.name, facet.json) }
    }
    return fields.json
  }

  /// Feeds what the outcome says to the chain hash.
  func combine(into hash: inout StableHash) {
    hash.combine(UInt64(isRepeat ? 1 : 0))
    switch result {
    case .state(let outcome):
      hash.combine(UInt64(2))
      outcome.forEachKey { key in
        hash.combine(UInt64(key.revision))
        hash.combine(UInt64(bitPattern: key.version))
        hash.combine(UInt64(key.overwrote.count) << 1 | (key.changed ? 1 : 0))
      }
    case .settings: hash.combine(UInt64(3))
    case .journal: hash.combine(UInt64(4))
    default:
      var writer = ByteWriter()
      encode(into: &writer)
      hash.combine(bytes: writer.bytes)
    }
  }
}

// MARK: - Binary form

extension Outcome {
  private static let settingsTag: UInt8 = 2
  private static let journalTag: UInt8 = 6

  func encode(into writer: inout ByteWriter) {
    writer.signed(revision)
    switch result {
    case .settings: writer.byte(Outcome.settingsTag)
    case .journal: writer.byte(Outcome.journalTag)
    case .refused(let refusal): refusal.encode(into: &writer)
    default:
      guard let facet = result.facet else { return }
      writer.byte(type(of: facet).tag)
      facet.encode(into: &writer)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    revision = try reader.signed("outcome.revision")
    isRepeat = false
    let tag = try reader.byte("outcome")
    if let facet = Result.facets.first(where: { $0.tag == tag }) {
      result = try facet.init(from: &reader).result
    } else if let facet = Refusal.facets.first(where: { $0.tag == tag }) {
      result = .refused(try facet.init(from: &reader).refusal)
    } else if tag == Outcome.settingsTag {
      result = .settings
    } else if tag == Outcome.journalTag {
      result = .journal
    } else {
      throw reader.failure(.malformed("\(tag) is not an outcome"), "outcome")
    }
  }
}
