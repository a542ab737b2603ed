import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore

/// Keeps agents from acting as the user: those with an `agent` token, and those that the runner has started.
struct AgentRules {
  private static let header = HTTPField.Name(AttemptRights.header)
  private static let runnerKeys = WriteRights.Restriction(
    prefix: "runner/", reason: "only the runner may change keys that start with runner/")
  private static let budgetKeys = ["runner/budget/", "runner/task-budget/"].map {
    WriteRights.Restriction(prefix: $0, reason: "an agent token may not change a budget; use a host or admin token")
  }

  private let rights: String?
  private let hasAgentToken: Bool

  /// Nil if no rule applies to the caller.
  init?(for request: HubRequest) {
    rights = AgentRules.header.flatMap { request.headers[$0] }
    hasAgentToken = request.caller.token?.role == .agent && request.method != .get
    guard rights != nil || hasAgentToken else { return nil }
  }

  private var writeRights: WriteRights { WriteRights(rights == nil ? AgentRules.budgetKeys : [AgentRules.runnerKeys]) }

  /// Checks a request, and handles it with the caller's rights to write keys.
  @inline(never)  // Keeps the caller's async frame small.
  func handle(
    _ request: HubRequest, for route: Route, at hub: HubContext, _ handler: () async throws -> HubResponse
  ) async throws -> HubResponse {
    try await check(request, for: route, at: hub)
    return try await WriteRights.$current.withValue(writeRights, operation: handler)
  }

  private func check(_ request: HubRequest, for route: Route, at hub: HubContext) async throws {
    guard route.permission != .none else { return }
    let call = Call(request: request, route: route, hub: hub)
    if let rights {
      guard let rights = AttemptRights(rights) else {
        throw Problem(.badRequest, "malformed", "the header \(AttemptRights.header) is invalid")
      }
      try await check(call, within: rights)
    }
    guard route.permission == .write, route.method != .get else { return }
    let kept = try await call.settledWrite()
    if rights != nil, let kept, kept.agent.description != call.body["agent_id"]?.stringValue {
      throw forbidden("an agent that the runner started may settle only its own conflicts")
    }
    // Discarding a kept write changes no key, so the swarm would allow it.
    if let denial = writeRights.denial(of: kept?.writes.map(\.key) ?? []) { throw denial }
    let isRegistration =
      call.resource == ["agents", "*"] && call.body["capabilities"]?.arrayValue?.contains("person") == true
    guard isRegistration || call.resource == ["questions", "*", "answer"] else { return }
    let name =
      isRegistration ? call.pathAgent : call.body["agent_id"]?.stringValue ?? request.caller.token?.agent?.description
    let registered = try await call.swarm.agents.status(of: name ?? "")?.profile.capabilities.contains("person")
    // A name that is registered as an agent is no person, whatever its login claims.
    guard registered ?? (rights == nil && request.caller.isPerson) else {
      throw forbidden(
        "an agent may not act as a person; use a host or admin token, or have an admin register this name with the capability person, or sign its login with \"person\": true"
      )
    }
  }

  private func check(_ call: Call, within rights: AttemptRights) async throws {
    let request = call.request
    let isMCP = call.route.path == "/mcp"
    let swarm =
      isMCP
      ? try request.mcpSwarmName()
      : call.route.segments.contains("swarm") ? try request.swarmInPath() : nil
    let refusal = forbidden("an agent that the runner started may not do this; to reach the user, ask a question")
    guard swarm ?? rights.swarm == rights.swarm, call.route.permission != .administer else { throw refusal }
    guard isMCP || call.route.permission == .write else { return }
    let named = try request.query.name("agent_id") { text throws(NameError) in try AgentID(text) }
    let authors = [named?.description, isMCP ? nil : call.body["agent_id"]?.stringValue, call.pathAgent].compactMap(
      \.self)
    guard Set(authors) == [rights.agent.description] else {
      throw forbidden("this agent may act only as \(rights.agent)")
    }
    switch call.resource {
    case _ where isMCP: break
    case ["tasks"], ["tasks", "plan"]:
      let count = try await call.swarm.countOfTasks(by: rights.agent) + (call.body["tasks"]?.arrayValue?.count ?? 1)
      guard count <= rights.followUps else {
        let rule =
          rights.followUps == 0
          ? "a follow-up task cannot add tasks" : "a task can add at most \(rights.followUps) follow-up tasks"
        throw forbidden("\(rule); mention the remaining work in your summary")
      }
    case ["tasks", "*"], ["tasks", "*", "cancel"]:
      let tasks = try await call.swarm.tasks
      guard let id = try await tasks.id(of: try request.segment(call.route.segments[1])),
        try await tasks.status(of: id)?.record.author == rights.agent
      else {
        throw forbidden("an agent may change only the tasks that it added; leave a note on this task instead")
      }
    case ["messages"]:
      if let body = call.body["body"], body["run"] != nil, body["stop"] ?? body["text"] != nil {
        throw forbidden("an agent that the runner started cannot stop a run or send it instructions")
      }
    case ["tasks", "*", "notes"], ["questions"], ["questions", "*", "withdraw"]: break
    case let other:
      guard
        ["state", "batch", "conflicts", "sync", "memory", "agents", "proposals", "reservations"].contains(other.first)
      else {
        throw refusal
      }
    }
  }

  private func forbidden(_ detail: String) -> Problem { Problem(.forbidden, "forbidden", detail) }
}

/// The parts of a request that the rules examine.
private struct Call {
  let request: HubRequest
  let route: Route
  let hub: HubContext

  var swarm: Swarm { get async throws { try await hub.swarms.swarm(try request.swarmInPath()) } }
  var body: StateValue { (try? request.json()) ?? .null }
  /// The route's path below the swarm, with `*` for each parameter.
  var resource: [Substring] { route.path.split(separator: "/").dropFirst(3).map { $0.first == "{" ? "*" : $0 } }
  var pathAgent: String? {
    resource.first == "agents" ? route.segments.dropFirst().first.flatMap { try? request.segment($0) } : nil
  }

  /// The kept write that the request settles, if any.
  func settledWrite() async throws -> KeptWrite? {
    resource == ["conflicts", "*", "settle"] ? try await swarm.state.conflict(try request.conflictID()) : nil
  }
}
