package import MoaiCRDT

/// What agents ask of people, for anybody to see.
public struct QuestionReader: Sendable {
  public let connection: any SwarmConnection

  package init(connection: any SwarmConnection) { self.connection = connection }

  /// A page of the questions, oldest first; `limit` at most 1,000. `open`: only those that are, or are not; nil: all.
  public func list(
    open: Bool? = nil, after: QuestionID? = nil, limit: Int = 100
  ) async throws(SwarmError) -> QuestionPage {
    guard 1...1_000 ~= limit else { throw .invalid(field: "/limit", "must be between 1 and 1000, not \(limit)") }
    return try await connection.run(ListQuestions(open: open, after: after, limit: limit))
  }

  /// A question. With `waiting` the answer comes when it has ended, at the latest then.
  ///
  /// - Throws: `.refused(.question(.unknown))`: there is none, or it ended long ago.
  public func status(
    of question: QuestionID, waiting limit: Duration = .zero
  ) async throws(SwarmError) -> QuestionStatus {
    try await connection.run(LookAtQuestion(id: question, patience: limit))
  }
}

/// Puts questions to people, and answers for one (rules §9.11, §9.12).
public struct QuestionDesk: Sendable {
  public let connection: any SwarmConnection
  public let agent: AgentID
  /// The host that acts for the agent.
  public let via: AgentID?

  package init(connection: any SwarmConnection, agent: AgentID, via: AgentID? = nil) {
    (self.connection, self.agent, self.via) = (connection, agent, via)
  }

  /// Asks, and goes on; or waits for the answer.
  ///
  /// - Parameter writes: what is written with an answer, by its choice: in the asker's name, and in the same entry.
  @discardableResult
  public func ask(
    _ question: Question, onAnswer writes: [String: [WriteRequest]] = [:], waiting limit: Duration = .zero,
    id: CommandID? = nil
  ) async throws(SwarmError) -> QuestionStatus {
    let byChoice = Dictionary(uniqueKeysWithValues: writes.map { (UTF8String($0.key), $0.value) })
    return try await ask(question, byChoice: byChoice, waiting: limit, id: id)
  }

  /// The same where choices may differ only in their Unicode form: a dictionary by `String` holds one of them (rule §1.2).
  package func ask(
    _ question: Question, byChoice writes: [UTF8String: [WriteRequest]], waiting limit: Duration, id: CommandID?
  ) async throws(SwarmError) -> QuestionStatus {
    try question.check()
    if let other = writes.keys.sorted().first(where: { question.choices.index(of: $0.string) == nil }) {
      let field = JSONPointer.root.appending("on_answer").appending(other.string)
      throw .invalid(field: "\(field)", "must be one of the choices")
    }
    return try await connection.run(
      Ask(question: question, writes: writes, agent: agent, via: via, patience: limit, id: id))
  }

  /// Answers a question that is open. The first answer counts.
  ///
  /// - Throws: `.refused(.question(.notAsked))` for an agent, and for a person who is not meant.
  @discardableResult
  public func answer(
    _ question: QuestionID, _ answer: String, id: CommandID? = nil
  ) async throws(SwarmError) -> QuestionStatus {
    try await end(.answer(question, answer), question, id)
  }

  /// Takes back a question of this agent.
  @discardableResult
  public func withdraw(_ question: QuestionID, id: CommandID? = nil) async throws(SwarmError) -> QuestionStatus {
    try await end(.withdraw(question), question, id)
  }

  private func end(
    _ command: QuestionCommand, _ question: QuestionID, _ id: CommandID?
  ) async throws(SwarmError) -> QuestionStatus {
    try command.check()
    return try await connection.run(
      EndQuestion(command: command, question: question, agent: agent, via: via, id: id))
  }
}

extension Swarm {
  /// What agents ask of people.
  public nonisolated var questions: QuestionReader { QuestionReader(connection: self) }
}

extension SwarmMember {
  public var questions: QuestionDesk { QuestionDesk(connection: tasks.connection, agent: agent, via: tasks.via) }
}

// MARK: - How they are asked for

private struct Ask: FacetErrand {
  let question: Question
  let writes: [UTF8String: [WriteRequest]]
  let agent: AgentID
  let via: AgentID?
  let patience: Duration
  let id: CommandID?

  func work(id: CommandID) -> AskOperation {
    AskOperation(
      question, onAnswer: question.choices.map { writes[UTF8String($0)] ?? [] }, by: agent, via: via, id: self.id ?? id)
  }

  var call: RemoteRequest {
    var body = Question.form.fields(of: question)
    body.add("agent_id", .string(agent.name))
    if patience > .zero { body.add("wait_ms", .int(patience.milliseconds)) }
    if !writes.isEmpty {
      var byChoice = StateObject.empty
      for (choice, writes) in writes {
        byChoice = byChoice.setting(choice, to: .array(writes.map(\.json)))
      }
      body.add("on_answer", .object(byChoice))
    }
    return .post("questions", id: id, body: body.json)
  }

  func answer(_ fields: WireObject) throws(WireError) -> QuestionStatus { try QuestionStatus.form.read(fields) }
}

private struct EndQuestion: FacetErrand {
  let command: QuestionCommand
  let question: QuestionID
  let agent: AgentID
  let via: AgentID?
  let id: CommandID?

  func work(id: CommandID) -> Work {
    Work(
      performance: CommandOperation(by: agent, via: via, id: self.id ?? id, { [command] in .question(command, $0) }) {
        outcome in
        if case .question(.ended(let id)) = outcome.result { id } else { nil }
      })
  }

  var call: RemoteRequest {
    var body = WireFields()
    body.add("agent_id", .string(agent.name))
    guard case .answer(_, let answer) = command else {
      return .post("questions", "\(question)", "withdraw", id: id, body: body.json)
    }
    body.add("answer", text: answer)
    return .post("questions", "\(question)", "answer", id: id, body: body.json)
  }

  func answer(_ fields: WireObject) throws(WireError) -> QuestionStatus { try QuestionStatus.form.read(fields) }

  struct Work: LocalOperation {
    var performance: CommandOperation<QuestionID>

    var agent: AgentID? { performance.agent }

    mutating func step(
      _ news: OperationEvent, in swarm: inout SwarmMachine
    ) throws(SwarmError) -> OperationStep<QuestionStatus> {
      switch try performance.step(news, in: &swarm) {
      case .done(let id):
        guard let status = swarm.core.questions.status(of: id) else { throw .refused(.question(.unknown(id))) }
        return .done(status)
      case .append(let entry, let readsBack): return .append(entry, readsBack: readsBack)
      case .find, .read, .wait: preconditionFailure("a command is done by one entry")
      }
    }
  }
}

private struct LookAtQuestion: FacetErrand {
  let id: QuestionID
  let patience: Duration

  func work(id: CommandID) -> Work { Work(waiting: QuestionWait(id: self.id)) }

  var call: RemoteRequest {
    .get("questions", "\(id)", query: [("wait_ms", patience > .zero ? "\(patience.milliseconds)" : nil)])
  }

  func answer(_ fields: WireObject) throws(WireError) -> QuestionStatus { try QuestionStatus.form.read(fields) }

  struct Work: LocalOperation {
    var waiting: QuestionWait

    mutating func step(
      _ news: OperationEvent, in swarm: inout SwarmMachine
    ) throws(SwarmError) -> OperationStep<QuestionStatus> { try waiting.step(news, in: &swarm) }
  }
}

private struct ListQuestions: FacetErrand {
  let open: Bool?
  let after: QuestionID?
  let limit: Int

  func work(id: CommandID) -> ReadOperation<QuestionPage> {
    ReadOperation { [self] core throws(SwarmError) in
      core.questions.page(open: open, after: after, limit: limit, at: core.revision)
    }
  }

  var call: RemoteRequest {
    .get(
      "questions", query: [("open", open.map { "\($0)" }), ("after", after?.description), ("limit", "\(limit)")])
  }

  func answer(_ fields: WireObject) throws(WireError) -> QuestionPage { try QuestionPage.form.read(fields) }
}
