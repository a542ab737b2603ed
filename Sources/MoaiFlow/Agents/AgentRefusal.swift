import MoaiCRDT

/// Why a command about agents changed nothing.
@nonexhaustive
public enum AgentRefusal: Error, Sendable, Hashable {
  /// No such agent is registered.
  case unknown(AgentID)
  /// So many agents are registered that no more are taken.
  case tooMany(limit: Int)
}

extension AgentRefusal: FacetRefusal, CustomStringConvertible {
  static let tag: UInt8 = 11
  static let codes: [String: RefusalStatus] = ["unknown_agent": .notFound, "too_many_agents": .conflict]

  var refusal: Refusal { .agent(self) }

  public var description: String {
    switch self {
    case .unknown(let agent): "agent \(agent) is not registered; register it first"
    case .tooMany(let limit):
      "the limit of \(limit) registered agents has been reached; unregister agents that are no longer running"
    }
  }

  var code: String {
    switch self {
    case .unknown: "unknown_agent"
    case .tooMany: "too_many_agents"
    }
  }
}

// MARK: - Binary form

extension AgentRefusal {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .unknown(let agent):
      writer.byte(1)
      writer.string(agent.name.string)
    case .tooMany(let limit):
      writer.byte(2)
      writer.count(limit)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("refusal.agent") {
    case 1: self = .unknown(try reader.member("refusal.agent"))
    case 2: self = .tooMany(limit: Int(clamping: try reader.varint("refusal.limit")))
    case let tag: throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.agent")
    }
  }
}

// MARK: - JSON

extension AgentRefusal {
  init?(code: String, _ fields: WireObject) throws(WireError) {
    switch code {
    case "unknown_agent" where fields.optional("to") == nil: self = .unknown(try fields.agent())
    case "too_many_agents": self = .tooMany(limit: try fields.count("limit"))
    default: return nil
    }
  }

  var members: WireFields {
    var members = WireFields()
    switch self {
    case .unknown(let agent): members.add("agent_id", .string(agent.name))
    case .tooMany(let limit): members.add("limit", integer: limit)
    }
    return members
  }
}
