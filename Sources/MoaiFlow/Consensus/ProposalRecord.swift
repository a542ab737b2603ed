import MoaiCRDT

/// What the journal knows of a proposal.
public struct ProposalRecord: Sendable, Hashable {
  public internal(set) var specification: ProposalSpecification
  /// What is written on approval, in the form that applies without history.
  package private(set) var writes: [KeyWrite]
  /// The change that is planned and made on approval. A proposal with a change has no ``writes``.
  private(set) var change: PendingChange?
  /// The value that it proposes for its subject, where it has a fallback.
  public private(set) var proposed: StateValue?
  public let author: AgentID
  /// Journal time, in milliseconds since 1970; so are all instants here.
  public let openedAt: Int64
  /// Who votes, by name, with the weights and keys that they had when it was opened (rule §8.1).
  public internal(set) var electorate: [Elector]
  /// Those that have voted.
  public internal(set) var votes: [AgentID: Vote] = [:]
  /// Agents that signed two different votes: these count as none.
  public internal(set) var equivocations: [Equivocation] = []
  public internal(set) var tally: Tally
  /// The votes for each of the specification's options, counted as in ``tally``.
  public internal(set) var optionVotes: [Int64]
  /// Nil: it is open.
  public internal(set) var end: ProposalEnd?
  /// The last entry that changed it.
  public internal(set) var revision: Revision
  /// About what it takes in memory, in bytes, without its electorate.
  private(set) var weight = 0

  /// When its time is over.
  public var deadline: Int64 { Deadlines.after(openedAt, specification.timeoutMilliseconds) }

  init(
    _ specification: ProposalSpecification, writes: [KeyWrite], change: PendingChange? = nil, proposed: StateValue?,
    by author: AgentID, electorate: [Elector], at revision: Revision, _ time: Int64
  ) {
    // Who votes stands in the electorate.
    var specification = specification
    if specification.electorate != nil { specification.admitsLateVoters = false }
    specification.electorate = nil
    optionVotes = specification.options.map { _ in 0 }
    self.specification = specification
    self.writes = writes
    self.change = change
    self.proposed = proposed
    self.author = author
    self.electorate = electorate
    self.revision = revision
    openedAt = time
    tally = Tally(missing: 0)
    tally.missing = electorate.reduce(0) { $0 + weight(of: $1) }
    weight = measuredWeight
  }

  private var measuredWeight: Int {
    var writer = ByteWriter()
    writer.keyWrites(writes)
    return specification.body.encodedSize + writer.bytes.count + (proposed?.encodedSize ?? change?.bytes ?? 0) + 256
  }

  /// A settled proposal without the values of keys that it has read or written (rule §6.7).
  var erased: ProposalRecord {
    var record = self
    record.writes = []
    record.change = change?.erased
    record.proposed = proposed.map { _ in .null }
    if let end { record.end?.verdict = end.verdict.redacted }
    record.weight = record.measuredWeight
    return record
  }

  /// Whether it is open, or its fallback waits for others about the same.
  var isUnsettled: Bool {
    guard let verdict = end?.verdict else { return true }
    return verdict.decision == .timeout && verdict.isApplied == nil && specification.fallback != nil
  }

  /// The decision for a task that waits for the proposal. An approval whose change did not apply is a rejection.
  var decisionForTasks: Decision? {
    change != nil && end?.verdict.isApplied == false ? .rejected : end?.verdict.decision
  }

  /// How much a member's vote counts.
  func weight(of elector: Elector) -> Int64 {
    if case .weighted = specification.rule { elector.weight } else { 1 }
  }

  /// O(log n).
  func elector(_ agent: AgentID) -> Elector? {
    let index = electorate.partitioningIndex { $0.agent >= agent }
    return index < electorate.count && electorate[index].agent == agent ? electorate[index] : nil
  }

  /// Whether the agent has contradicted itself.
  private func hasEquivocated(_ agent: AgentID) -> Bool { equivocations.contains { $0.agent == agent } }

  /// Counts a vote, in place of what its agent said before. Where votes are signed, a second one that says something else
  /// proves that its agent lies: neither counts.
  ///
  /// - Returns: false if that changes nothing.
  mutating func take(_ vote: Vote, of elector: Elector) -> Bool {
    let agent = elector.agent
    let old = votes[agent]
    if old?.choice == vote.choice && old?.option == vote.option && old?.reason == vote.reason || hasEquivocated(agent) {
      return false
    }
    let weight = weight(of: elector)
    if case .byzantine = specification.rule, let old {
      votes[agent] = nil
      equivocations.append(Equivocation(agent: agent, first: old, second: vote))
      tally.move(weight, from: old.choice, to: nil)
    } else {
      votes[agent] = vote
      tally.move(weight, from: old?.choice, to: vote.choice)
    }
    count(-weight, for: old)
    count(weight, for: vote)
    revision = vote.revision
    return true
  }

  /// Whether it waits for this agent's vote.
  func wantsVote(of agent: AgentID) -> Bool {
    end == nil && votes[agent] == nil && (elector(agent) != nil || admits(agent)) && !hasEquivocated(agent)
  }
}

/// One who may vote.
public struct Elector: Sendable, Hashable {
  public let agent: AgentID
  public let weight: Int64
  /// An Ed25519 key.
  public let publicKey: [UInt8]?

  package init(agent: AgentID, weight: Int64, publicKey: [UInt8]?) {
    self.agent = agent
    self.weight = weight
    self.publicKey = publicKey
  }
}

public struct Vote: Sendable, Hashable {
  public let choice: Choice
  public let signature: [UInt8]?
  /// The entry that it came with.
  public let revision: Revision

  /// The option that it is for, if the proposal has options.
  public let option: String?
  public let reason: String?

  static let reasonBytes = 1_000

  package init(choice: Choice, signature: [UInt8]?, revision: Revision, option: String? = nil, reason: String? = nil) {
    (self.option, self.reason) = (option, reason)
    self.choice = choice
    self.signature = signature
    self.revision = revision
  }
}

/// The proof that an agent has signed two different votes on one proposal.
public struct Equivocation: Sendable, Hashable {
  public let agent: AgentID
  public let first: Vote
  public let second: Vote

  package init(agent: AgentID, first: Vote, second: Vote) {
    self.agent = agent
    self.first = first
    self.second = second
  }
}

/// How a proposal was decided.
public struct ProposalEnd: Sendable, Hashable {
  public let revision: Revision
  public let time: Int64
  public internal(set) var verdict: Verdict

  package init(revision: Revision, time: Int64, verdict: Verdict) {
    self.revision = revision
    self.time = time
    self.verdict = verdict
  }
}

// MARK: - Checkpoints

extension ProposalID {
  /// In a checkpoint, in the order of proposals.
  var bytes: [UInt8] { .bigEndian(revision) + .bigEndian(epoch.rawValue) }

  init(bytes: [UInt8]) throws(DecodingFailure) {
    let task = try TaskID(bytes: bytes)
    guard task.index == 0 else {
      throw ByteReader(bytes).failure(.malformed("one entry opens one proposal"), "proposals.id")
    }
    self.init(epoch: task.epoch, revision: task.revision)
  }
}

extension Vote {
  fileprivate func encode(into writer: inout ByteWriter) {
    writer.byte(choice.tag)
    // 0: nothing follows. 1: a signature. 2: an option and a reason.
    if option != nil || reason != nil {
      writer.byte(2)
      writer.voteDetails(option: option, reason: reason)
    } else {
      writer.bool(signature != nil)
      if let signature { writer.blob(signature) }
    }
    writer.varint(UInt64(revision))
  }

  fileprivate init(from reader: inout ByteReader) throws(DecodingFailure) {
    choice = try reader.choice("vote.choice")
    let form = try reader.byte("vote.signature")
    guard form <= 2 else { throw reader.failure(.malformed("\(form) is not a form of vote"), "vote.signature") }
    signature = form == 1 ? try reader.blob("vote.signature", limit: ConsensusCommand.signatureBytes) : nil
    (option, reason) = form == 2 ? try reader.voteDetails() : (nil, nil)
    revision = try reader.revision("vote.revision")
  }
}

extension ProposalRecord {
  func encoded() -> [UInt8] {
    var writer = ByteWriter(reservingCapacity: 256)
    writer.varint(UInt64(revision))
    specification.encode(into: &writer)
    writer.keyWrites(writes)
    writer.bool(proposed != nil)
    proposed?.encode(into: &writer)
    writer.string(author.name.string)
    writer.signed(openedAt)
    writer.count(electorate.count)
    for elector in electorate {
      writer.string(elector.agent.name.string)
      writer.varint(UInt64(elector.weight))
      writer.bool(elector.publicKey != nil)
      if let key = elector.publicKey { writer.blob(key) }
    }
    writer.count(votes.count)
    for agent in votes.keys.sorted() {
      writer.string(agent.name.string)
      votes[agent]?.encode(into: &writer)
    }
    writer.count(equivocations.count)
    for proof in equivocations {
      writer.string(proof.agent.name.string)
      proof.first.encode(into: &writer)
      proof.second.encode(into: &writer)
    }
    writer.bool(end != nil)
    if let end {
      writer.varint(UInt64(end.revision))
      writer.signed(end.time)
      end.verdict.encode(into: &writer)
    }
    if let change { writer.pendingChanges([change]) }
    return writer.bytes
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let revision = try reader.revision("proposal.revision")
    let specification = try ProposalSpecification(from: &reader)
    let writes = try reader.keyWrites("proposal.writes")
    let proposed = try reader.bool("proposal.proposed") ? try StateValue(from: &reader) : nil
    let author = try reader.agent("proposal.author")
    let openedAt = try reader.signed("proposal.opened_at")
    let limit = ProposalSpecification.electorateLimit
    var electorate: [Elector] = []
    for _ in 0..<(try reader.count("proposal.electorate", bytesPerElement: 4, limit: limit)) {
      let agent = try reader.agent("elector.agent")
      let weight = Int64(clamping: try reader.varint("elector.weight"))
      let key =
        try reader.bool("elector.public_key")
        ? try reader.blob("elector.public_key", limit: AgentProfile.Change.keyBytes) : nil
      guard AgentProfile.Change.weights ~= weight, electorate.last.map({ $0.agent < agent }) ?? true else {
        throw reader.failure(.malformed("\(agent) cannot be at this place in the electorate"), "proposal.electorate")
      }
      electorate.append(Elector(agent: agent, weight: weight, publicKey: key))
    }
    self.init(
      specification, writes: writes, proposed: proposed, by: author, electorate: electorate, at: revision, openedAt)
    for _ in 0..<(try reader.count("proposal.votes", bytesPerElement: 4, limit: electorate.count)) {
      let agent = try reader.agent("vote.agent")
      let vote = try Vote(from: &reader)
      guard let elector = elector(agent), votes.updateValue(vote, forKey: agent) == nil else {
        throw reader.failure(.malformed("\(agent) has no vote"), "proposal.votes")
      }
      tally.move(weight(of: elector), from: nil, to: vote.choice)
    }
    for _ in 0..<(try reader.count("proposal.equivocations", bytesPerElement: 7, limit: electorate.count)) {
      let agent = try reader.agent("equivocation.agent")
      let first = try Vote(from: &reader)
      let proof = Equivocation(agent: agent, first: first, second: try Vote(from: &reader))
      guard elector(agent) != nil, votes[agent] == nil, !hasEquivocated(agent) else {
        throw reader.failure(.malformed("\(agent) has no vote, or has one that counts"), "proposal.equivocations")
      }
      equivocations.append(proof)
    }
    for (agent, vote) in votes where vote.option != nil { count(elector(agent).map(weight(of:)) ?? 0, for: vote) }
    if try reader.bool("proposal.end") {
      let entry = try reader.revision("end.revision")
      let time = try reader.signed("end.time")
      end = ProposalEnd(revision: entry, time: time, verdict: try Verdict(from: &reader))
    }
    guard !reader.isAtEnd else { return }
    let changes = try reader.pendingChanges()
    guard changes.count == 1, proposed == nil else {
      throw reader.failure(.malformed("a proposal can have one change, and then no fallback"), "proposal.change")
    }
    change = changes[0]
    weight += change?.bytes ?? 0
  }
}
