import MoaiCRDT

/// Why a command about messages changed nothing.
@nonexhaustive
public enum MessageRefusal: Error, Sendable, Hashable {
  /// No agent of that name is registered.
  case unknownRecipient(AgentID)
  /// So many messages, or so many bytes of them, wait for that agent that no more are taken.
  case mailboxFull(AgentID)
  /// No link leads to that agent, or from it: it has failed, or is not registered.
  case unreachable(AgentID)
}

extension MessageRefusal: FacetRefusal, CustomStringConvertible {
  static let tag: UInt8 = 15
  static let codes: [String: RefusalStatus] = [
    "unknown_agent": .notFound, "mailbox_full": .conflict, "unreachable_agent": .conflict,
  ]

  var refusal: Refusal { .message(self) }

  public var description: String {
    switch self {
    case .unknownRecipient(let agent):
      "agent \(agent) is not registered, so nothing was sent; list the agents to check the name"
    case .unreachable(let agent):
      """
      agent \(agent) is not reachable in the topology, so nothing was sent: it is offline or not registered; send \
      the message without routing
      """
    case .mailboxFull(let agent):
      """
      the mailbox of \(agent) is full (the limit is \(TableLimits().mailbox) messages or \
      \(MailTable.mailboxBytes >> 20) MiB), so nothing was sent; send again after \(agent) has read some messages
      """
    }
  }

  var code: String {
    switch self {
    case .unknownRecipient: "unknown_agent"
    case .mailboxFull: "mailbox_full"
    case .unreachable: "unreachable_agent"
    }
  }

  package var agent: AgentID {
    switch self {
    case .unknownRecipient(let agent), .mailboxFull(let agent), .unreachable(let agent): agent
    }
  }
}

// MARK: - Binary form

extension MessageRefusal {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .unknownRecipient: writer.byte(1)
    case .mailboxFull: writer.byte(2)
    case .unreachable: writer.byte(3)
    }
    writer.string(agent.name.string)
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let tag = try reader.byte("refusal.message")
    let agent = try reader.agent("refusal.agent")
    switch tag {
    case 1: self = .unknownRecipient(agent)
    case 2: self = .mailboxFull(agent)
    case 3: self = .unreachable(agent)
    default: throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.message")
    }
  }
}

// MARK: - JSON

extension MessageRefusal {
  init?(code: String, _ fields: WireObject) throws(WireError) {
    switch code {
    case "unknown_agent" where fields.optional("to") != nil: self = .unknownRecipient(try fields.agent("to"))
    case "mailbox_full": self = .mailboxFull(try fields.agent("to"))
    case "unreachable_agent": self = .unreachable(try fields.agent("to"))
    default: return nil
    }
  }

  var members: WireFields {
    var members = WireFields()
    members.add("to", .string(agent.name))
    return members
  }
}
