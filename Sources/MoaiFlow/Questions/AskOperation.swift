import MoaiCRDT

/// Asks a person a question, and optionally waits for the answer. A retry with the same ID waits for the same question.
struct AskOperation: LocalOperation {
  private let question: Question
  private let writes: [[WriteRequest]]
  private let author: AgentID
  private let via: AgentID?
  private let id: CommandID
  private let hash: UInt64
  private var past = PastValues()
  /// One for each choice, or none if all writes are plain.
  private var changes: [PendingChange?] = []
  /// Set once the question is in the journal.
  private var waiting: ReadOperation<QuestionStatus>?

  static let hasWritten = true
  var agent: AgentID? { author }

  /// - Parameter writes: one list per choice, in the same order.
  init(
    _ question: Question, onAnswer writes: [[WriteRequest]], by author: AgentID, via: AgentID?, id: CommandID
  ) {
    (self.question, self.author, self.via, self.id) = (question, author, via, id)
    self.writes = writes.allSatisfy(\.isEmpty) ? [] : writes
    var writer = ByteWriter()
    question.encode(into: &writer)
    for one in self.writes { writer.fixed64(Request(author: author, body: .write(one)).hash()) }
    hash = writer.bytes.stableHash
  }

  /// Prepares the changes of the choices that have a document write or a check. Call it before the first step.
  mutating func prepareChanges(in swarm: Swarm) async throws(SwarmError) {
    guard writes.contains(where: \.needsSnapshots), try await !swarm.hasOutcome(id, by: author, hash: hash) else {
      return
    }
    for (choice, writes) in zip(question.choices, writes) {
      let field = AskOperation.field(of: choice)
      changes.append(writes.needsSnapshots ? try await swarm.pendingChange(of: writes, by: author, field: field) : nil)
    }
  }

  private static func field(of choice: String) -> String {
    "\(JSONPointer.root.appending("on_answer").appending(choice))"
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    QuestionStatus
  > {
    if let step = try waiting?.step(event, in: &swarm) { return step }
    switch event {
    case .applied(let aftermath): return try wait(for: aftermath.outcome, in: &swarm)
    case .failed(let error): throw error
    case .begun, .read, .woken, .timedOut, .abandoned: break
    }
    if let stopped = swarm.stopped { throw stopped }
    if let first = swarm.core.outcome(of: id, by: author, requestHash: hash) { return try wait(for: first, in: &swarm) }
    try checkPerson(in: swarm)
    var planned: [[KeyWrite]] = []
    for (choice, writes) in zip(question.choices, writes) {
      let plain = writes.needsSnapshots ? [] : writes
      planned.append(try swarm.plan(plain, &past, in: AskOperation.field(of: choice), isDeferred: true))
    }
    guard past.isComplete else { return .read }
    let command = Command.question(.ask(question, writes: planned), swarm.epoch)
    let entry = Entry(author: author, via: via, id: id, requestHash: hash, command: command)
    return .append(changes.isEmpty ? entry : entry.planned(as: .submission(command, changes)))
  }

  /// Rejects an addressee that could never answer (rule §9.11).
  private func checkPerson(in swarm: SwarmMachine) throws(SwarmError) {
    guard let person = question.person else { return }
    guard person != author else {
      throw .invalid(
        field: "/person", "cannot be the agent that asks the question; name another person, or omit the field")
    }
    guard swarm.core.roster.isPerson(person) else {
      throw .invalid(
        field: "/person",
        "\(person) is a registered agent, which cannot answer; name a person, or register it with the capability 'person'"
      )
    }
  }

  mutating func read(_ journal: ReplayableJournal) async throws(SwarmError) { try await past.read(journal) }

  private mutating func wait(
    for outcome: Outcome, in swarm: inout SwarmMachine
  ) throws(SwarmError) -> OperationStep<QuestionStatus> {
    switch outcome.result {
    case .question(.asked(let question)):
      waiting = question.waitingForEnd
      return try waiting?.step(.begun, in: &swarm) ?? .read
    case .refused(let refusal): throw .refused(refusal)
    default: preconditionFailure("a question is answered with its id")
    }
  }
}

extension QuestionID {
  var waitingForEnd: ReadOperation<QuestionStatus> {
    ReadOperation(
      pendingOn: { swarm in swarm.core.questions[self].flatMap { $0.end == nil ? .question(self) : nil } },
      { swarm throws(SwarmError) in
        guard let status = swarm.core.questions.status(of: self) else { throw .refused(.question(.unknown(self))) }
        return status
      })
  }
}
