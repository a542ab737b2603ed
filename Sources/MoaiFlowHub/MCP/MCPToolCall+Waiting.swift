import MoaiCRDT
import MoaiFlow

extension MCPToolCall {
  /// The events that end a wait for something else. Changed keys and departed agents can wait for the next catch-up.
  private static let urgent: Set<AgentConcerns.Kind> = [
    .message, .voteWanted, .decision, .outcome, .answer, .reservation,
  ]

  /// Sends a request that may wait, and ends the wait early if something urgent concerns the agent (rule §5.8).
  ///
  /// The request waits in the swarm's own queue, like that of any other client. It is sent up to three times under one
  /// idempotency key, so it takes effect once. The response's `heard` lists the urgent events, even if the request
  /// found something too, because a freed reservation is reported only once.
  ///
  /// - Parameters:
  ///   - awaited: the kind of event that ends the wait normally.
  ///   - isPending: whether a response lacks what the request waits for.
  func sendInterruptibly(
    awaiting awaited: AgentConcerns.Kind, isPending: (StateObject) -> Bool
  ) async throws -> StateObject {
    let wait = Duration.milliseconds(tool.wait(arguments))
    guard wait > .zero, let start = try? await backend.swarm.status().cursor else { return try await send() }
    var immediate = self
    immediate.arguments = arguments.removing(tool.waitArgument)
    var response = try await immediate.send()
    guard isPending(response) else { return response }

    let request = Task { try await send() }
    // An answer may belong to another question, whereas any task or message is what its request waits for.
    let interruptions = MCPToolCall.urgent.subtracting(awaited == .answer ? [] : [awaited])
    let watcher = Task {
      let kinds = await watch(for: interruptions, since: start, timeout: wait)
      if !kinds.isEmpty { request.cancel() }
      return kinds
    }
    let result = await withTaskCancellationHandler {
      await request.result
    } onCancel: {
      request.cancel()
    }
    watcher.cancel()
    let kinds = await watcher.value
    response = try result.get()
    // The interruption may have overtaken a task or message from the same entry.
    if !kinds.isEmpty, isPending(response), !Task.isCancelled { response = try await immediate.send() }
    let heard = kinds.filter { $0 != awaited || isPending(response) }
    return heard.isEmpty ? response : response.setting("heard", to: .array(heard.map { StateValue($0.rawValue) }))
  }

  /// Waits for events of some kinds. After cancellation, it returns those that have already happened.
  private func watch(
    for wanted: Set<AgentConcerns.Kind>, since start: Cursor, timeout: Duration
  ) async -> [AgentConcerns.Kind] {
    let presence = AgentPresence(connection: backend.swarm, agent: agent)
    var cursor = start
    while let concerns = try? await presence.concerns(since: cursor, waiting: timeout), !concerns.kinds.isEmpty {
      let kinds = concerns.kinds.filter(wanted.contains)
      if !kinds.isEmpty { return kinds }
      cursor = concerns.cursor
      if Task.isCancelled { break }
    }
    return (try? await presence.concerns(since: cursor).kinds.filter(wanted.contains)) ?? []
  }

  mutating func waitForEvents() async throws -> StateObject {
    diffSource = .list("events", since: sinceRevision)
    return try await send()
  }

  mutating func ask() async throws -> StateObject {
    await prepareAnswerChanges()
    return try await sendInterruptibly(awaiting: .answer) { $0["state"] == "open" }
  }
}
