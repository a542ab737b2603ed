import MoaiCRDT

extension SwarmState {
  /// Applies what is asked about questions. What an answer writes is all or nothing, and leaves the answer as it is.
  mutating func apply(
    _ command: QuestionCommand, of epoch: Epoch, by author: AgentID, in transaction: inout Transaction,
    expired: Set<Int>
  ) throws(QuestionRefusal) -> (QuestionOutcome, [StateChange]) {
    switch command {
    case .ask(let question, let writes):
      let id = QuestionID(epoch: epoch, revision: revision)
      try questions.insert(id, .init(question, writes: writes, by: author, at: revision, time))
      deadlines.set(.settleQuestion(id), at: questions[id]?.deadline)
      return (.asked(id), [])
    case .answer(let id, let answer):
      let record = try openQuestion(id)
      guard time < record.deadline else { throw .over(id) }
      guard mayAnswer(record, author) else { throw .notAsked(id, author) }
      guard record.question.mayBeAnswered(answer) else { throw .noSuchChoice(id) }
      return (.ended(id), end(id, record, .answered, answer, by: author, in: &transaction, expired: expired))
    case .withdraw(let id):
      let record = try openQuestion(id)
      guard record.author == author || author == .operator else { throw .notAsker(id, author) }
      return (.ended(id), end(id, record, .withdrawn, nil, by: nil, in: &transaction, expired: expired))
    case .settle(let id):
      let record = try openQuestion(id)
      guard time >= record.deadline else { throw .notDue(id) }
      let answer = record.question.fallback
      return (.ended(id), end(id, record, .expired, answer, by: nil, in: &transaction, expired: expired))
    }
  }

  private func openQuestion(_ id: QuestionID) throws(QuestionRefusal) -> QuestionTable.Record {
    guard let record = questions[id] else { throw .unknown(id) }
    guard record.end == nil else { throw .over(id) }
    return record
  }

  private func mayAnswer(_ record: QuestionTable.Record, _ author: AgentID) -> Bool {
    author != record.author && record.question.person ?? author == author && roster.isPerson(author)
  }

  private mutating func end(
    _ id: QuestionID, _ record: QuestionTable.Record, _ state: Question.State, _ answer: String?,
    by person: AgentID?, in transaction: inout Transaction, expired: Set<Int>
  ) -> [StateChange] {
    var (isApplied, reason): (Bool?, VerdictReason?) = (nil, nil)
    var changes: [StateChange] = []
    let choice = answer.flatMap { record.question.choices.index(of: $0) }
    if let choice, record.writes.indices.contains(choice), !record.writes[choice].isEmpty {
      let decided = DecidedWrites(author: record.author, writes: record.writes[choice])
      switch carryOut(decided, in: &transaction, expired: expired) {
      case .success(let written): (isApplied, changes) = (true, written.changes)
      case .failure(let refusal): (isApplied, reason) = (false, .refused(refusal))
      }
    }
    let end = Question.End(
      state: state, answer: answer, person: person, time: time, isApplied: isApplied, reason: reason)
    questions.end(id, end, at: revision)
    deadlines.set(.settleQuestion(id), at: nil)
    return changes
  }
}

extension AgentTable {
  /// People do not register as agents do, or say by a capability that they are people.
  func isPerson(_ author: AgentID) -> Bool { self[author]?.profile.capabilities.contains("person") ?? true }
}
