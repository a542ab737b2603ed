import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  /// Completes many tasks in one request. Each completion is its own entry, and succeeds or fails by itself.
  static let batchCompletion = Route(
    .post, "\(swarm)/tasks/complete", "Complete several tasks; each completion succeeds or fails by itself",
    needs: .write,
    takes: [.list("completions", of: JSONSchema.closed(TaskCommand.completionFields)).required, .author],
    answers: [
      .list(
        "results",
        [
          .text("id").required, .text("state", of: [TaskState.completed.rawValue]), .number("revision"),
          .list("keys", KeyResult.answered),
          .record(
            "error", [.number("status").required, .text("code").required, .text("detail").required, .text("field")]),
        ]
      ).required
    ]
  ) { request, hub in
    let batch = try CompletionBatch(request)
    let swarm = try await hub.swarm(of: request)
    let results = await swarm.perform(each: batch.requests)
    return try batch.response(to: results, endedAt: await swarm.endRevisions(of: batch.tasks))
  }
}

private struct CompletionBatch {
  private static let fieldNames = Set(TaskCommand.completionFields.map { UTF8String($0.name) })

  private(set) var tasks: [TaskID] = []
  private(set) var requests: [Request] = []

  /// Parses the whole body first, so that a malformed request completes nothing.
  init(_ request: HubRequest) throws {
    let body = try request.object()
    let author = try request.author(in: body)
    let id = try request.commandID(of: author.agent)
    guard let items = try body.elements("completions", atMost: ListLimit.completions), !items.isEmpty else {
      throw Problem.invalid("/completions", "must have at least one completion")
    }
    // The form is part of a request's hash. With the form of the single route, either route can retry a completion.
    let formPrefix = String(request.form.dropLast("complete".count))
    for (index, (json, place)) in items.enumerated() {
      let item = try WireObject(json, at: place, allowing: CompletionBatch.fieldNames)
      let token = try item.lease("token")
      tasks.append(token.task)
      requests.append(
        Request(
          author: author.agent, via: author.via, id: id?.attempt(index), form: "\(formPrefix)\(token.task)/complete",
          body: .task(try .complete(item, under: token), writes: try item.writes())))
    }
  }

  /// - Parameter ends: the revision at which each task ended. A duplicate's own entry comes later than that.
  /// - Throws: the first error that is not the fault of one completion, so that the client retries the request.
  func response(to results: [Result<Outcome, SwarmError>], endedAt ends: [Revision?]) throws(Problem) -> HubResponse {
    var items: [StateValue] = []
    items.reserveCapacity(results.count)
    for (index, result) in results.enumerated() {
      var item = WireFields()
      item.add("id", text: tasks[index].description)
      do throws(Problem) {
        let outcome = try result.mapError { Problem($0) }.get()
        guard case .task(.completed(_, let keys)) = try outcome.applied() else { throw .mismatch }
        item.add("keys", .array(keys.map(\.json)))
        item.add("revision", integer: ends[index] ?? outcome.revision)
        item.add("state", text: TaskState.completed.rawValue)
      } catch {
        guard error.status.kind == .clientError else { throw error }
        item.add("error", error.summary)
      }
      items.append(item.json)
    }
    return .json(["results": .array(items)])
  }
}

extension Problem {
  /// The fields that every problem can have.
  fileprivate var summary: StateValue {
    var fields = WireFields()
    fields.add("code", text: code)
    fields.add("detail", text: detail)
    fields.add("field", field.map { StateValue($0) })
    fields.add("status", integer: status.code)
    return fields.json
  }
}

extension TaskCommand {
  static let completionFields: [JSONSchema.Field] = [
    .text("token").required, .anything("result"), .list("writes", of: JSONSchema.write),
    .list("messages", of: JSONSchema.message),
  ]

  /// Reads a completion without its writes, which the swarm must plan first.
  static func complete(_ body: WireObject, under token: LeaseToken) throws -> TaskCommand {
    let messages = try (body.elements("messages", atMost: ListLimit.messages) ?? []).map {
      try OutgoingMessage(json: $0.value, at: $0.place)
    }
    return .complete(token, result: body.object["result"], writes: [], messages: messages)
  }
}

extension WireObject {
  /// The requests in the `writes` field, if there is one.
  func writes() throws -> [WriteRequest] {
    try (elements("writes", atMost: ListLimit.writes) ?? []).map { try WriteRequest(json: $0.value, at: $0.place) }
  }
}
