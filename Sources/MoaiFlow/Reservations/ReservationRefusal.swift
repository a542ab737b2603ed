import MoaiCRDT

/// Why a command about reservations changed nothing.
@nonexhaustive
public enum ReservationRefusal: Error, Sendable, Hashable {
  /// Somebody else has it, or waits for it since longer.
  case taken(Taken)
  /// The token's reservation is over, or another agent's.
  case lost(LeaseToken)
  case tooMany(limit: Int)
  /// Only people take away what an agent has.
  case notPerson(AgentID)

  /// Who stands in the way.
  public struct Taken: Sendable, Hashable {
    /// The name or the pattern that both want.
    public let what: String
    public let agent: AgentID
    /// What for, in that agent's words.
    public let purpose: String
    /// Milliseconds since 1970 of journal time.
    public let since: Int64
    /// Nil: until the agent gives it back, fails or leaves.
    public let until: Int64?
    /// What that agent calls it; nil: it is not known, or the agent only waits for it.
    public internal(set) var held: String?

    /// As outcomes of entries are kept, in a form without what the other agent calls it.
    var stored: Self {
      var stored = self
      stored.held = nil
      return stored
    }
  }
}

extension ReservationRefusal: FacetRefusal, CustomStringConvertible {
  static let tag: UInt8 = 19
  static let codes: [String: RefusalStatus] = [
    "reserved": .conflict, "reservation_lost": .conflict, "too_many_reservations": .conflict,
    "not_a_person": .notAllowed,
  ]

  var refusal: Refusal { .reservation(self) }

  public var description: String {
    switch self {
    case .taken(let taken):
      "\(StateValue(taken.what).line) is reserved by \(taken.agent)"
        + (taken.held.map { $0 == taken.what ? "" : ", who holds \(StateValue($0).line)" } ?? "")
        + " since \(Timestamp(milliseconds: taken.since).rfc3339)"
        + (taken.until.map { ", until \(Timestamp(milliseconds: $0).rfc3339)" } ?? "")
        + (taken.purpose.isEmpty ? "" : ", for \(StateValue(taken.purpose).line)")
        + "; wait for it, ask \(taken.agent), or work on something else"
    case .lost(let token):
      "reservation \(token) has ended or belongs to another agent; reserve again before you continue"
    case .tooMany(let limit): "there are \(limit) reservations, which is the limit; release some"
    case .notPerson(let agent):
      """
      \(agent) cannot revoke a reservation: only a person can, and a registered agent counts as a person only if it \
      has the capability 'person'
      """
    }
  }

  var code: String {
    switch self {
    case .taken: "reserved"
    case .lost: "reservation_lost"
    case .tooMany: "too_many_reservations"
    case .notPerson: "not_a_person"
    }
  }
}

// MARK: - Binary form

extension ReservationRefusal {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .taken(let taken):
      writer.byte(1)
      taken.encode(into: &writer)
    case .lost(let token):
      writer.byte(2)
      writer.lease(token)
    case .tooMany(let limit):
      writer.byte(3)
      writer.count(limit)
    case .notPerson(let agent):
      writer.byte(4)
      writer.string(agent.name.string)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("refusal.reservation") {
    case 1: self = .taken(try Taken(from: &reader))
    case 2: self = .lost(try reader.lease("refusal.token"))
    case 3: self = .tooMany(limit: Int(clamping: try reader.varint("refusal.limit")))
    case 4: self = .notPerson(try reader.agent("refusal.agent"))
    case let tag: throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.reservation")
    }
  }
}

extension ReservationRefusal.Taken {
  func encode(into writer: inout ByteWriter) {
    writer.string(what)
    writer.string(agent.name.string)
    writer.string(purpose)
    writer.signed(since)
    writer.optional(until)
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    what = try reader.string("refusal.what", limit: FilePattern.byteLimit)
    agent = try reader.agent("refusal.agent")
    // A task's label is limited in characters, and a character may have any number of bytes.
    purpose = try reader.string("refusal.purpose")
    since = try reader.signed("refusal.since")
    until = try reader.optionalSigned("refusal.until")
  }
}

// MARK: - JSON

extension ReservationRefusal.Taken {
  static let form = JSONRecord<Self>(
    .field("what", \.what, .string), .field("agent_id", \.agent, .author), .field("purpose", \.purpose, .string),
    .field("since", \.since, .instant), .nullable("until", \.until, .instant), .optional("held", \.held, .string)
  ) { Self(what: $0, agent: $1, purpose: $2, since: $3, until: $4, held: $5) }
}

extension ReservationRefusal {
  init?(code: String, _ fields: WireObject) throws(WireError) {
    switch code {
    case "reserved": self = .taken(try Taken.form.read(fields))
    case "reservation_lost": self = .lost(try JSONForm.lease.read(try fields.required("token"), fields.place))
    case "too_many_reservations": self = .tooMany(limit: try fields.count("limit"))
    case "not_a_person": self = .notPerson(try fields.agent())
    default: return nil
    }
  }

  var members: WireFields {
    var members = WireFields()
    switch self {
    case .taken(let taken): members.add(Taken.form.fields(of: taken))
    case .lost(let token): members.add("token", text: token.description)
    case .tooMany(let limit): members.add("limit", integer: limit)
    case .notPerson(let agent): members.add("agent_id", .string(agent.name))
    }
    return members
  }
}
