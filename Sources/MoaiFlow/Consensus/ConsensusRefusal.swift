import MoaiCRDT

/// Why a command about proposals changed nothing.
@nonexhaustive
public enum ConsensusRefusal: Error, Sendable, Hashable {
  case unknown(ProposalID)
  /// The agent has no vote on it.
  case notInElectorate(ProposalID, AgentID)
  case decided(ProposalID, Decision)
  /// Its time is over, or, for whoever says so, is not.
  case overdue(ProposalID)
  case notDue(ProposalID)
  /// A member is not registered or has failed; nil: nobody is there.
  case unreachable(AgentID?)
  /// Votes are signed, and a member has no key.
  case noKey(AgentID)
  /// Nobody's vote has any weight.
  case weightless
  /// So many members cannot outvote so many that lie.
  case tooFew(members: Int, needed: Int)
  /// So many agents are more than may vote on one proposal.
  case tooManyElectors(Int, limit: Int)
  /// So many proposals are open.
  case tooMany(limit: Int)
  /// A counter's value is not settled by a fallback: that would invent one.
  case counterFallback(StateKey)
}

extension ConsensusRefusal: FacetRefusal, CustomStringConvertible {
  static let tag: UInt8 = 17
  static let codes: [String: RefusalStatus] = [
    "unknown_proposal": .notFound, "not_in_electorate": .notAllowed, "voting_over": .conflict, "not_due": .conflict,
    "electorate_unreachable": .invalid, "no_public_key": .conflict, "no_weight": .conflict,
    "too_many_proposals": .conflict, "no_fallback": .invalid,
  ]

  var refusal: Refusal { .consensus(self) }

  public var description: String {
    switch self {
    case .unknown(let proposal): "proposal \(proposal) does not exist, or was decided and is no longer kept"
    case .notInElectorate(let proposal, let agent): "\(agent) is not an eligible voter on proposal \(proposal)"
    case .decided(let proposal, let decision): "proposal \(proposal) is decided: \(decision.rawValue)"
    case .overdue(let proposal): "the voting deadline of proposal \(proposal) has passed"
    case .notDue(let proposal): "the voting deadline of proposal \(proposal) has not passed yet"
    case .unreachable(nil): "no agent that can vote is registered; register one first"
    case .unreachable(let agent?): "agent \(agent) cannot vote: it is not registered, or has failed"
    case .noKey(let agent): "agent \(agent) cannot sign votes: it is registered without a public key"
    case .weightless: "the eligible voters have a total weight of 0; give at least one voter a positive weight"
    case .tooFew(let members, let needed): "only \(members) agents would vote, but \(needed) are needed"
    case .tooManyElectors(let count, let limit):
      "\(count) agents would vote, but at most \(limit) can; name the agents that should vote"
    case .tooMany(let limit):
      """
      the limit on open proposals has been reached (\(limit) proposals or \(ProposalTable.byteLimit >> 20) MiB); \
      wait until one is decided
      """
    case .counterFallback(let key):
      "\(key) is a counter, so it cannot have a fallback: a value that was never approved would be added to the counter"
    }
  }

  var code: String {
    switch self {
    case .unknown: "unknown_proposal"
    case .notInElectorate: "not_in_electorate"
    case .decided, .overdue: "voting_over"
    case .notDue: "not_due"
    case .unreachable, .tooFew, .tooManyElectors: "electorate_unreachable"
    case .noKey: "no_public_key"
    case .weightless: "no_weight"
    case .tooMany: "too_many_proposals"
    case .counterFallback: "no_fallback"
    }
  }
}

// MARK: - Binary form

extension ConsensusRefusal {
  func encode(into writer: inout ByteWriter) {
    switch self {
    case .unknown(let proposal):
      writer.byte(1)
      writer.proposal(proposal)
    case .notInElectorate(let proposal, let agent):
      writer.byte(2)
      writer.proposal(proposal)
      writer.string(agent.name.string)
    case .decided(let proposal, let decision):
      writer.byte(3)
      writer.proposal(proposal)
      writer.byte(decision.tag)
    case .overdue(let proposal):
      writer.byte(4)
      writer.proposal(proposal)
    case .notDue(let proposal):
      writer.byte(5)
      writer.proposal(proposal)
    case .unreachable(let agent):
      writer.byte(6)
      writer.string(agent?.name.string ?? "")
    case .tooFew(let members, let needed):
      writer.byte(7)
      writer.count(members)
      writer.count(needed)
    case .tooMany(let limit):
      writer.byte(8)
      writer.count(limit)
    case .counterFallback(let key):
      writer.byte(9)
      writer.string(key.name.string)
    case .tooManyElectors(let count, let limit):
      writer.byte(10)
      writer.count(count)
      writer.count(limit)
    case .noKey(let agent):
      writer.byte(11)
      writer.string(agent.name.string)
    case .weightless: writer.byte(12)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("refusal.consensus") {
    case 1: self = .unknown(try reader.proposal("refusal.proposal"))
    case 2:
      let proposal = try reader.proposal("refusal.proposal")
      self = .notInElectorate(proposal, try reader.agent("refusal.agent"))
    case 3:
      let proposal = try reader.proposal("refusal.proposal")
      self = .decided(proposal, try reader.decision("refusal.decision"))
    case 4: self = .overdue(try reader.proposal("refusal.proposal"))
    case 5: self = .notDue(try reader.proposal("refusal.proposal"))
    case 6:
      let name = try reader.string("refusal.agent", limit: 128)
      if name.isEmpty {
        self = .unreachable(nil)
      } else {
        do { self = .unreachable(try AgentID(author: name)) } catch {
          throw reader.failure(.malformed(error.problem), "refusal.agent")
        }
      }
    case 7:
      let members = Int(clamping: try reader.varint("refusal.members"))
      self = .tooFew(members: members, needed: Int(clamping: try reader.varint("refusal.needed")))
    case 8: self = .tooMany(limit: Int(clamping: try reader.varint("refusal.limit")))
    case 9: self = .counterFallback(try reader.key("refusal.key"))
    case 10:
      let count = Int(clamping: try reader.varint("refusal.electors"))
      self = .tooManyElectors(count, limit: Int(clamping: try reader.varint("refusal.limit")))
    case 11: self = .noKey(try reader.agent("refusal.agent"))
    case 12: self = .weightless
    case let tag: throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.consensus")
    }
  }
}

// MARK: - JSON

extension ConsensusRefusal {
  init?(code: String, _ fields: WireObject) throws(WireError) {
    switch code {
    case "unknown_proposal": self = .unknown(try fields.proposal("proposal"))
    case "not_in_electorate": self = .notInElectorate(try fields.proposal("proposal"), try fields.agent())
    case "voting_over":
      let proposal = try fields.proposal("proposal")
      let decision = try fields.choice("decision", of: Decision.self)
      self = decision.map { .decided(proposal, $0) } ?? .overdue(proposal)
    case "not_due": self = .notDue(try fields.proposal("proposal"))
    case "electorate_unreachable" where fields.optional("needed") != nil:
      self = .tooFew(members: try fields.count("members"), needed: try fields.count("needed"))
    case "electorate_unreachable" where fields.optional("limit") != nil:
      self = .tooManyElectors(try fields.count("members"), limit: try fields.count("limit"))
    case "electorate_unreachable": self = .unreachable(try fields.optionalAgent("agent_id"))
    case "no_public_key": self = .noKey(try fields.agent())
    case "no_weight": self = .weightless
    case "too_many_proposals": self = .tooMany(limit: try fields.count("limit"))
    case "no_fallback": self = .counterFallback(try fields.key())
    default: return nil
    }
  }

  var members: WireFields {
    var members = WireFields()
    switch self {
    case .unknown(let proposal), .overdue(let proposal), .notDue(let proposal):
      members.add("proposal", text: proposal.description)
    case .notInElectorate(let proposal, let agent):
      members.add("proposal", text: proposal.description)
      members.add("agent_id", .string(agent.name))
    case .decided(let proposal, let decision):
      members.add("proposal", text: proposal.description)
      members.add("decision", text: decision.rawValue)
    case .unreachable(let agent): members.add("agent_id", agent.map { .string($0.name) })
    case .noKey(let agent): members.add("agent_id", .string(agent.name))
    case .weightless: break
    case .tooFew(let count, let needed):
      members.add("members", integer: count)
      members.add("needed", integer: needed)
    case .tooManyElectors(let count, let limit):
      members.add("members", integer: count)
      members.add("limit", integer: limit)
    case .tooMany(let limit): members.add("limit", integer: limit)
    case .counterFallback(let key): members.add("state_key", .string(key.name))
    }
    return members
  }
}
