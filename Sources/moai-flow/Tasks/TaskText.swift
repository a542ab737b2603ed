import MoaiCRDT
import MoaiFlow

extension TaskStatus {
  var summary: TaskSummary { TaskSummary(id, record) }

  /// The number on a terminal, and the ID in a pipe.
  var shownID: String { Terminal.isInteractive ? summary.reference : id.description }
}

extension TaskState {
  /// The state in everyday words. Piped output and JSON use the raw value.
  var words: String {
    switch self {
    case .leased: "in progress"
    case .dead: "failed"
    default: rawValue
    }
  }

  var shown: String { Terminal.isInteractive ? words : rawValue }
}

extension TaskSummary {
  /// Such as `task 9 "Stripe webhook"`.
  var phrase: String { "task \(reference) \(StateValue(title).line)" }

  /// What is wrong with a root cause of a block, such as `task 9 "Stripe webhook", which failed: "no API key"`.
  var causePhrase: String {
    switch state {
    case .dead: "\(phrase), which failed" + (reason.map { ": \(StateValue($0).line)" } ?? "")
    case .cancelled: "\(phrase), which was cancelled"
    default: "\(phrase): \(reason ?? state.words)"
    }
  }

  /// The command that removes this root cause.
  var remedy: String {
    state.isFinal
      ? "moai-flow tasks retry \(reference)" : "moai-flow tasks change \(reference) --after '' --approval ''"
  }
}

extension SwarmTarget {
  /// Finds a task by its ID, number or name.
  func taskID(_ reference: String) async throws -> TaskID {
    guard let id = try await tasks.id(of: reference) else {
      if let message = try await tasks.expiryMessage(for: reference) { throw Failure(.usage, message) }
      throw Failure(.usage, "there is no task \(StateValue(reference).line); 'moai-flow tasks list' shows the tasks")
    }
    return id
  }

  func task(_ reference: String) async throws -> TaskStatus {
    let id = try await taskID(reference)
    guard let status = try await tasks.status(of: id) else { throw try await absence(of: id) }
    return status
  }

  /// The error for a task that the swarm does not have.
  func absence(of id: TaskID) async throws -> Failure {
    Failure(.no, try await tasks.expiryMessage(for: id.description) ?? TaskRefusal.unknown(id).description)
  }

  /// Runs `body` on a task. If that is refused, the error names the task by its number, and says what blocks it.
  func withTask<Result>(_ reference: String, _ body: (TaskID) async throws -> Result) async throws -> Result {
    let id = try await taskID(reference)
    do { return try await body(id) } catch SwarmError.refused(.task(let refusal)) {
      if case .unknown(let missing) = refusal { throw try await absence(of: missing) }
      if case .wrongState(id, let state) = refusal, state == .blocked || state == .waiting,
        let cause = try await tasks.blockers(of: id).first
      {
        let message = await tasks.shortening("task \(id) is blocked by")
        throw Failure(.no, "\(message) \(cause.causePhrase); run '\(cause.remedy)'")
      }
      throw Failure(.no, TaskID(reference) == nil ? await tasks.shortening(refusal.description) : refusal.description)
    }
  }
}
