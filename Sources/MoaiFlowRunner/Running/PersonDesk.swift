import MoaiFlow

/// Asks a person a question, and waits for the answer.
struct PersonDesk: Sendable {
  let connection: any SwarmConnection
  let agent: AgentID
  let stop: StopSignal
  let progress: RunProgress

  init(for worker: Worker, stop: StopSignal, progress: RunProgress) {
    (connection, agent, self.stop, self.progress) = (worker.connection, worker.agent, stop, progress)
  }

  /// - Parameter isObsolete: checked every second. If it returns true, the question is withdrawn.
  /// - Returns: nil if the question was not answered.
  func ask(_ text: String, choices: [String], unless isObsolete: () async throws -> Bool = { false }) async throws
    -> String?
  {
    let question = Question(text, choices: choices, timeout: RunnerLimits.approvalTimeout)
    let desk = QuestionDesk(connection: connection, agent: agent)
    var status = try await retryingHub(stop) { try await desk.ask(question, id: $0) }
    let id = status.id
    let way = progress.acceptsTypedAnswers ? "Type your answer here, or run" : "Answer with"
    progress.note("\(text) \(way): moai-flow answer \(id.revision) yes", tone: .warning)
    progress.setOpen(true, question: id)
    defer { progress.setOpen(false, question: id) }
    while status.state == .open {
      if try await isObsolete() || stop.isRaised {
        _ = try? await desk.withdraw(id)
        try stop.throwIfRaised()
        return nil
      }
      status = try await retryingHub(stop) { _ in
        try await QuestionReader(connection: connection).status(of: id, waiting: .seconds(1))
      }
    }
    return status.state == .answered ? status.end?.answer : nil
  }
}

extension String {
  /// Whether a free-text answer means only "yes", or only "no".
  func means(_ word: String) -> Bool {
    [word, String(word.prefix(1))].contains(lowercased().filter { !$0.isWhitespace && !$0.isPunctuation })
  }
}
