import HTTPTypes
import MoaiFlow

// The consistency of requests to a hub in a cluster (rules §10.2, §10.3). A single hub is always current, and skips all
// of this.
extension HubContext {
  private enum Consistency: String {
    /// At most the staleness limit old, and at least as new as the request's `Moai-Cursor`.
    case session
    case linearizable
    case stale
  }

  /// Whether the hub can serve anything: its tokens or at least one of its swarms must be current.
  func isServing() async -> Bool {
    guard let contact, !contact.isCurrent else { return true }
    guard contact.allowsTokens else { return false }
    for swarm in await swarms.running where await swarm.excessiveStaleness == nil { return true }
    return false
  }

  /// Runs a route's handler only if the hub is current, and tells the client the position that it has now seen.
  @inline(never)  // Keeps the caller's async frame small.
  func answerInCluster(_ request: HubRequest, by route: Route, _ contact: ClusterContact) async throws -> HubResponse {
    // Operators need these most when the hub is cut off.
    guard route.permission != .none, route.path != "/metrics" else { return try await route.handler(request, self) }
    let name = try request.swarmName(in: route)
    do {
      var response = try await answer(request, by: route, in: name, contact)
      response.headers[.cursor] = await position(of: name)
      return response
    } catch is CancellationError {
      throw CancellationError()
    } catch {
      var problem = problem(for: error, at: request.path)
      problem.headers[.cursor] = await position(of: name)
      throw problem
    }
  }

  private func position(of name: SwarmName?) async -> String? {
    await name.flatMap(swarms.open)?.cursor.description
  }

  private func answer(
    _ request: HubRequest, by route: Route, in name: SwarmName?, _ contact: ClusterContact
  ) async throws -> HubResponse {
    let consistency = try consistency(of: request)
    let open = name.flatMap(swarms.open)
    if consistency == .stale, let open { return try await answerStale(request, by: route, from: open) }
    guard open == nil ? contact.isCurrent : contact.allowsTokens else { throw SwarmError.notCurrent }
    do {
      if let open {
        try await catchUp(open, with: request)
      } else if let name, request.headers[.cursor] != nil, let opened = try? await swarms.swarm(name) {
        // The opening may have begun before the client's last write.
        try await catchUp(opened, with: request)
      }
      if consistency == .linearizable, let name { try await swarms.swarm(name).catchUpWithJournal() }
      return try await route.handler(request, self)
    } catch  where Problem(any: error).code == "unknown_swarm" {
      // Another hub may have deleted the swarm, and created a new one with its name.
      if await open?.hasGone() == true { return try await answer(request, by: route, in: name, contact) }
      try await contact.confirm()
      throw error
    }
  }

  private func consistency(of request: HubRequest) throws(Problem) -> Consistency {
    guard let text = request.headers[.consistency] else { return .session }
    guard let consistency = Consistency(rawValue: text) else {
      throw .invalid("/Moai-Consistency", "must be session, linearizable or stale")
    }
    // Writes are always linearizable, and a stream cannot say that it is stale.
    return request.method == .get && !request.wantsEventStream ? consistency : .session
  }

  /// Waits until the swarm is current and has reached the position that the client has seen.
  private func catchUp(_ swarm: Swarm, with request: HubRequest) async throws {
    guard let text = request.headers[.cursor] else { return try await swarm.requireCurrent() }
    guard let seen = Cursor(text) else { throw Problem.invalid("/Moai-Cursor", "must be a cursor from a response") }
    try await swarm.catchUp(to: seen.epoch == swarm.epoch ? seen.revision : 0)
    // Either the client or this hub has not yet noticed that the swarm was replaced.
    if seen.epoch != swarm.epoch, await swarm.hasGone() { throw JournalError.noSuchSwarm(swarm.name) }
  }

  private func answerStale(
    _ request: HubRequest, by route: Route, from swarm: Swarm
  ) async throws -> HubResponse {
    let staleness = await swarm.excessiveStaleness.map { "\($0)" }
    do {
      var response = try await Swarm.$allowsStaleReads.withValue(staleness != nil) {
        try await route.handler(request, self)
      }
      response.headers[.stale] = staleness
      return response
    } catch {
      var problem = problem(for: error, at: request.path)
      problem.headers[.stale] = staleness
      throw problem
    }
  }
}

extension HubRequest {
  /// The swarm that a request is about, if any.
  fileprivate func swarmName(in route: Route) throws(Problem) -> SwarmName? {
    if route.segments.contains("swarm") { return try swarmInPath() }
    return route.path == "/mcp" ? try mcpSwarmName() : nil
  }

  /// The swarm of an MCP request: the one in the query, or else the token's, or else the default.
  func mcpSwarmName() throws(Problem) -> SwarmName {
    let name = try query.name("swarm", SwarmName.init) ?? caller.token?.swarm ?? .default
    try caller.require(name)
    return name
  }
}
