import MoaiCRDT

extension SwarmOperation {
  static func proposal(_ id: ProposalID, timeout: Duration) -> Self where Value == ProposalStatus? {
    let read = ReadOperation<ProposalStatus?>(
      pendingOn: { swarm in swarm.core.proposals[id].flatMap { $0.end == nil ? .decision(id) : nil } },
      { swarm in
        swarm.core.proposals[id].map { ProposalStatus(id: id, record: $0, horizon: swarm.core.horizon.revision) }
      })
    return Self(read, timeout: timeout, clock: .continuous, request: .get("proposals", "\(id)")) {
      try ProposalStatus(answer: $0)
    }
    .polling { $0 != nil && $0?.decision == nil }.nilIfNotFound()
  }

  static func proposals(open: Bool?, after: ProposalID?, limit: Int) -> Self where Value == ProposalPage {
    let query = [("open", open.map { "\($0)" }), ("after", after?.description), ("limit", "\(limit)")]
    let read = ReadOperation<ProposalPage> { swarm throws(SwarmError) in
      swarm.core.proposals.page(
        open: open, after: after, limit: try Swarm.checked(limit), at: swarm.core.revision,
        horizon: swarm.core.horizon.revision)
    }
    return Self(read, request: .get("proposals", query: query)) { try ProposalPage(answer: $0) }
  }

  /// Opens a proposal, or votes on one.
  package static func consensus(
    _ command: ConsensusCommand, writes: [WriteRequest], by agent: AgentID, via: AgentID?, id: CommandID?
  ) -> Self where Value == Outcome {
    Self(Request(author: agent, via: via, id: id, body: .consensus(command, writes: writes))) { () throws(SwarmError) in
      switch command {
      case .propose(let specification, _, _):
        var fields = WireFields(["on_approval": writes.isEmpty ? .none : .array(writes.map(\.json))])
        for field in specification.json.objectValue?.fields ?? [] { fields.add(field.name, field.value) }
        return .post("proposals", by: agent, fields)
      case .vote(let proposal, let choice, let signature):
        let fields = WireFields(["vote": StateValue(choice.rawValue), "signature": signature.map { .base64($0) }])
        return .post("proposals", "\(proposal)", "votes", by: agent, fields)
      case .detailedVote(let proposal, let choice, let option, let reason):
        let fields = WireFields([
          "vote": StateValue(choice.rawValue), "option": option.map { StateValue($0) },
          "reason": reason.map { StateValue($0) },
        ])
        return .post("proposals", "\(proposal)", "votes", by: agent, fields)
      case .settle, .decide:
        throw .denied("a client cannot decide a proposal; the swarm decides it from the votes, or at its deadline")
      }
    } decode: { fields in
      guard case .propose = command else {
        return Outcome(revision: try fields.integer("revision"), consensus: try ConsensusOutcome(vote: fields))
      }
      let proposal = try ProposalStatus(answer: fields).id
      return Outcome(revision: proposal.revision, consensus: .proposed(proposal))
    }
  }
}
