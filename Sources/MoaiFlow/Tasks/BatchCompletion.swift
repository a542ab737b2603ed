import MoaiCRDT

/// One task of a batch completion, with the writes and messages that take effect with it.
public struct CompletionRequest: Sendable, Hashable {
  public var token: LeaseToken
  public var result: StateValue?
  public var writes: [WriteRequest]
  public var messages: [OutgoingMessage]

  public init(
    _ token: LeaseToken, result: StateValue? = nil, writes: [WriteRequest] = [], messages: [OutgoingMessage] = []
  ) {
    self.token = token
    self.result = result
    self.writes = writes
    self.messages = messages
  }

  fileprivate var command: TaskCommand { .complete(token, result: result, writes: [], messages: messages) }

  fileprivate var json: StateValue {
    var fields = WireFields(["token": StateValue(token.description), "result": result])
    if !writes.isEmpty { fields.add("writes", .array(writes.map(\.json))) }
    if !messages.isEmpty { fields.add("messages", .array(messages.map(\.json))) }
    return fields.json
  }
}

/// A completion that succeeded.
public struct CompletionReceipt: Sendable, Hashable {
  /// The entry that completed the task.
  public let revision: Revision
  /// The results of its writes.
  public let keys: [KeyResult]
}

extension TaskAllocator {
  /// Completes 1 to 1,000 tasks in one request. Each completion succeeds or fails by itself.
  ///
  /// - Returns: one result for each completion, in the same order.
  /// - Throws: an error that is not the fault of one completion. Some tasks may then be completed, and it is safe to
  ///   repeat the whole call.
  public func complete(
    _ completions: [CompletionRequest], id: CommandID? = nil
  ) async throws(SwarmError) -> [Result<CompletionReceipt, SwarmError>] {
    try await complete(completions, id: id, formPrefix: nil)
  }

  /// - Parameter formPrefix: the HTTP method and path before a task's ID. See ``Request/form``.
  package func complete(
    _ completions: [CompletionRequest], id: CommandID?, formPrefix: String?
  ) async throws(SwarmError) -> [Result<CompletionReceipt, SwarmError>] {
    guard 1...ListLimit.completions ~= completions.count else {
      throw .invalid(field: "/completions", "must have at least one completion, and at most \(ListLimit.completions)")
    }
    let requests = completions.enumerated().map { index, completion in
      Request(
        author: agent, via: via, id: id?.attempt(index),
        form: formPrefix.map { "\($0)\(completion.token.task)/complete" },
        body: .task(completion.command, writes: completion.writes))
    }
    let operation = SwarmOperation<[Result<CompletionReceipt, SwarmError>]>(
      runLocally: { swarm throws(SwarmError) in try await swarm.complete(completions.map(\.token.task), by: requests) },
      request: {
        let fields = WireFields(["completions": .array(completions.map(\.json))])
        return RemoteRequest.post("tasks", "complete", by: agent, fields).with(id)
      }, decode: { .init(value: try $0.list("results", CompletionReceipt.result)) }, timeout: .zero,
      isCancellable: false)
    return try await connection.run(operation)
  }
}

extension Swarm {
  fileprivate nonisolated func complete(
    _ tasks: [TaskID], by requests: [Request]
  ) async throws(SwarmError) -> [Result<CompletionReceipt, SwarmError>] {
    let outcomes = await perform(each: requests)
    // The entry of a duplicate comes later than the one that completed the task.
    let ends = await endRevisions(of: tasks)
    var results: [Result<CompletionReceipt, SwarmError>] = []
    for (outcome, end) in zip(outcomes, ends) {
      do throws(SwarmError) {
        let outcome = try outcome.get()
        guard case .task(.completed(_, let keys)) = try outcome.accepted() else { mismatch() }
        results.append(.success(CompletionReceipt(revision: end ?? outcome.revision, keys: keys)))
      } catch {
        switch error {
        case .refused, .invalid, .futureRevision, .trimmed, .engine(.invalid): results.append(.failure(error))
        default: throw error
        }
      }
    }
    return results
  }
}

extension CompletionReceipt {
  fileprivate static func result(_ item: WireObject) throws(WireError) -> Result<CompletionReceipt, SwarmError> {
    guard let error = try item.optionalObject("error") else {
      let keys = try item.list("keys") { fields throws(WireError) in try KeyResult(answer: fields) }
      return .success(CompletionReceipt(revision: try item.integer("revision"), keys: keys))
    }
    let detail = try error.text("detail").string
    switch try error.text("code") {
    case "trimmed" where error.optional("state_key") == nil: return .failure(.trimmed(detail))
    case "future_revision" where error.optional("head") != nil:
      return .failure(.futureRevision(try error.integer("revision"), head: try error.integer("head")))
    default:
      if let refusal = try? Refusal(answer: error) { return .failure(.refused(refusal)) }
      let field = error.optional("field")?.stringValue ?? ""
      return .failure(.invalid(field: field, String(detail.trimmingPrefix("\(field): "))))
    }
  }
}
