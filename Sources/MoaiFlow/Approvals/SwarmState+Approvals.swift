import MoaiCRDT

/// The outcome of the writes of a decision or an answer.
struct Execution {
  /// Nil if there were no writes.
  var isApplied: Bool?
  var reason: VerdictReason?
  var keys: [KeyResult] = []
  var changes: [StateChange] = []

  init(isApplied: Bool? = nil, reason: VerdictReason? = nil) {
    self.isApplied = isApplied
    self.reason = reason
  }

  init(_ result: Result<(keys: [KeyResult], changes: [StateChange]), StateRefusal>) {
    switch result {
    case .success(let written):
      isApplied = true
      keys = written.keys
      changes = written.changes
    case .failure(let refusal):
      isApplied = false
      reason = .refused(refusal)
    }
  }
}

/// A change that waits for approval, and its author.
struct AuthoredChange: Sendable {
  let change: PendingChange
  let author: AgentID
}

extension SwarmState {
  /// The change that a command would approve now. Its entry needs an ``ApprovalPlan``.
  func approval(by command: Command, of author: AgentID) -> AuthoredChange? {
    switch command {
    case .consensus(let command, _):
      guard let id = command.proposal, let record = proposals[id], record.end == nil, let change = record.change,
        decision(by: command, of: author, on: id, record) == .approved
      else { return nil }
      return AuthoredChange(change: change, author: record.author)
    case .question(.answer(let id, let answer), _): return questions[id]?.change(for: answer)
    case .question(.settle(let id), _): return questions[id].flatMap { $0.change(for: $0.question.fallback) }
    default: return nil
    }
  }

  func approval(by entry: Entry) -> AuthoredChange? { entry.command.flatMap { approval(by: $0, of: entry.author) } }

  private func decision(by command: ConsensusCommand, of author: AgentID, on id: ProposalID, _ record: ProposalRecord)
    -> Decision?
  {
    switch command {
    case .propose: return nil
    case .settle: return record.decidingTally.late(by: record.specification.rule)
    case .decide(_, let decision): return decision
    case .vote(_, let choice, _), .detailedVote(_, let choice, _, _):
      var trial = proposals
      let vote = Vote(choice: choice, signature: nil, revision: revision)
      return try? trial.vote(vote, by: author, on: id, roster, time).decision
    }
  }

  /// Makes the writes of an approved change, all or none.
  ///
  /// - Throws: if the entry has no current plan for the change. The swarm then plans it, and appends the entry again.
  mutating func carryOut(
    _ change: PendingChange, by plan: ApprovalPlan?, in transaction: inout Transaction, expired: Set<Int>
  ) throws(StateRefusal) -> Execution {
    guard let plan, plan.change == change.hash else { throw .notValidated(change.keys[0]) }
    switch plan.result {
    case .refused(let reason): return Execution(isApplied: false, reason: .told(UTF8String(reason)))
    case .writes(let writes, let verdicts):
      let decided = DecidedWrites(author: plan.author, writes: writes)
      let result = carryOut(decided, verdicts: verdicts, in: &transaction, expired: expired)
      guard case .failure(let refusal) = result, Outcome.Result.refused(.state(refusal)).isOvertaken else {
        return Execution(result)
      }
      // The writes are rolled back, and the entry's refusal must not do that again.
      transaction = transaction.next(by: transaction.author, transaction.authorName)
      throw refusal
    }
  }
}
