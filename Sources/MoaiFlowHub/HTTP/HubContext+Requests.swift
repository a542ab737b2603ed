import HTTPTypes
import Logging
import MoaiFlow
import NIOCore

// `HubRouter` calls `admit`, `caller` and then, through `serve`, `answer`.
extension HubContext {
  /// Rejects a request with a foreign origin, another hub's ID or an empty path segment.
  func admit(_ request: RequestHead) throws(Problem) {
    try checkOrigin(of: request)
    if let wanted = request.headers.value(of: .hubID), wanted != id {
      throw Problem(.misdirectedRequest, "misdirected", "the request is addressed to a different hub")
    }
    try HubContext.checkSegments(of: request.path)
  }

  /// Rejects a web page that may not use the hub.
  func checkOrigin(of request: RequestHead) throws(Problem) {
    if access.isOpen {
      try OriginGuard(configuration).check(request.headers, authority: request.authority)
    } else if request.path == "/mcp" {
      try OriginGuard(configuration).checkOrigin(of: request.headers, authority: request.authority)
    }
  }

  /// Authenticates and authorizes the caller. The router calls this before it reads the body.
  func caller(of request: RequestHead, for route: Route) async throws(Problem) -> Caller {
    noteRequest()
    var headers = request.headers
    if let origin = CORSPolicy(configuration).allowedOrigin(of: headers),
      !OriginGuard.isOwn(origin, authority: request.authority)
    {
      // The dashboard's cookie never authorizes a page from another origin.
      headers[.cookie] = nil
    }
    var caller: Caller
    do throws(Problem) { caller = try await access.caller(of: headers, now: now()) } catch {
      // The dashboard's cookie can outlive its token, and its user must still be able to sign in again.
      guard route.permission == .none, error.status == .unauthorized, request.headers[.authorization] == nil else {
        // The token may have been created at another hub since this hub was cut off.
        throw error.status == .unauthorized && contact?.isCurrent == false ? Problem(SwarmError.notCurrent) : error
      }
      caller = .stranger
    }
    if case .anybody = caller, let refusal = request.client.peer.refusal {
      guard route.permission == .none else { throw refusal }
      caller = .stranger
    }
    if case .signed = caller {
      // These describe the hub to its operator, and a signed token belongs to a customer.
      if route.path == "/metrics" {
        throw Problem(.forbidden, "forbidden", "a signed token may not read the hub's metrics; use a stored token")
      }
      if route.path == "/readyz" { caller = .stranger }
    }
    try caller.require(route)
    if route.method != .get, !route.isConditional {
      // If the condition were ignored, the client would assume that it held.
      for name in [HTTPField.Name.ifMatch, .ifNoneMatch] where request.headers[name] != nil {
        throw Problem(.badRequest, "malformed", "this request cannot have the header \(name); leave it out")
      }
    }
    return caller
  }

  /// Runs a route's handler once the body has arrived.
  func answer(
    _ request: RequestHead, of caller: Caller, by route: Route, _ segments: PathParameters, _ body: ByteBuffer,
    parsedSwarm: SwarmName?, tooLong: MCPMessage?
  ) async throws -> HubResponse {
    if body.readableBytes > 0, route.takes == nil {
      throw Problem(
        .unprocessableContent, "invalid",
        "\(route.method.rawValue) \(route.path) cannot have a body; send the fields in the query")
    }
    let parsed = HubRequest(
      method: request.method, path: request.path, segments: segments,
      query: try QueryItems(request.query, allowing: route.query), headers: request.headers, caller: caller,
      body: body, fields: route.names, client: request.client, parsedSwarm: parsedSwarm, tooLong: tooLong)
    if route.segments.contains("swarm") {
      let swarm = try parsed.swarmInPath()
      try caller.require(swarm)
      // `swarm(of:)` checks again, because the swarm may be closed now, or be replaced before the handler runs.
      if case .signed = caller, let open = swarms.open(swarm) { try caller.admitted(to: open) }
      // A write counts as a heartbeat by itself.
      if route.method == .get, let agent = caller.token?.agent { await swarms.open(swarm)?.hearReader(agent) }
    }
    func run() async throws -> HubResponse {
      guard let contact else { return try await route.handler(parsed, self) }
      return try await answerInCluster(parsed, by: route, contact)
    }
    func handle() async throws -> HubResponse {
      guard let scope = try parsed.handlerScope() else { return try await run() }
      return try await HandlerScope.$current.withValue(scope, operation: run)
    }
    var answer =
      if let rules = AgentRules(for: parsed) { try await rules.handle(parsed, for: route, at: self, handle) } else {
        try await handle()
      }
    if route.method == .get {
      answer = try Preconditions(request.headers).judge(answer)
      // Caches may store the response but must revalidate it, because the state keeps changing.
      if !answer.headers.contains(.cacheControl) { answer.headers[.cacheControl] = "no-cache" }
    }
    return answer
  }

  /// Converts an error to a problem document, and logs internal errors.
  func problem(for error: any Error, at path: String) -> Problem {
    let problem = Problem(any: error)
    if problem.code == "internal" {
      logger.error("a request failed", metadata: ["path": "\(path)", "error": "\(error)"])
    }
    return problem
  }

  /// Rejects a path with `//` or a trailing slash.
  private static func checkSegments(of path: String) throws(Problem) {
    guard path.utf8.count > 1 else { return }
    let slash = UInt8(ascii: "/")
    var last: UInt8 = 0
    for byte in path.utf8 {
      if byte == slash, last == slash { throw emptySegment(path) }
      last = byte
    }
    if last == slash { throw emptySegment(path) }
  }

  private static func emptySegment(_ path: String) -> Problem {
    Problem(.notFound, "not_found", "\(path) has an empty segment")
  }
}
