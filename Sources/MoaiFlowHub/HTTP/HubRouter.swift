import HTTPTypes
import MoaiFlow
import NIOCore

/// Serves a request: finds its route, checks its caller, reads its body and sends the response.
///
/// Every GET route also serves HEAD. Every known path responds to OPTIONS, and with 405 to other methods. Every failure
/// becomes a problem document.
struct HubRouter {
  private typealias Match = (resource: RouteTable.Resource, parameters: PathParameters)

  let hub: HubContext
  let workers: RequestWorkers

  func serve(_ exchange: Exchange) async {
    var exchange = exchange
    let head = exchange.head
    let method = RequestMeters.label(of: head.method)
    let measurement = RequestMeasurement(under: hub.meters.active(method))
    let entry = RequestLogEntry(of: head.headers, orElse: hub.newRequestID(), hub.logger)
    let match = RouteTable.hub.match(head.path)
    let template = match?.resource.template
    let span = hub.configuration.traces ? RequestSpan(head, route: template) : nil
    let response =
      if let span { await span.record { await respond(to: &exchange, match) } } else {
        await respond(to: &exchange, match)
      }
    entry.end(head.method, template ?? "none", response.status)
    measurement.answered(hub.meters.of(template ?? "Unknown", method, response.status))
    send(response, in: exchange, requestID: entry.id) {
      measurement.end()
      span?.end()
    }
  }

  /// - Parameter willEnd: called before the client can see the end of the response.
  @inline(never)  // Keeps the caller's async frame small.
  private func send(
    _ response: HubResponse, in exchange: Exchange, requestID: String, willEnd: @escaping @Sendable () -> Void
  ) {
    var response = response
    var stream: (body: ResponseBody, isEventStream: Bool)?
    switch response.body {
    case .stream(let body):
      stream = (body, true)
      response.headers[.cacheControl] = "no-store"
      response.headers[.vary] = "Accept"
      response.headers[.accelBuffering] = "no"
    case .file(let body, _): stream = (body, false)
    case .json, .text, .none: break
    }
    CORSPolicy(hub.configuration).addHeaders(to: &response.headers, for: exchange.head.headers)
    let framing = exchange.head.framing
    let bytes = framing.encode(response, requestID: requestID, date: hub.date.text(at: hub.now()))
    if let stream, !framing.omitsBody {
      return workers.startTask {
        await exchange.stream(stream.body, after: bytes, isEventStream: stream.isEventStream, willEnd: willEnd)
      }
    }
    response.memory?.didEncode(bytes)
    exchange.send(bytes, closing: response.closesConnection, willSend: willEnd)
    response.memory?.didWrite()
  }

  private func respond(to exchange: inout Exchange, _ match: Match?) async -> HubResponse {
    do { return try await route(&exchange, match) } catch is CancellationError {
      return HubResponse(Problem(SwarmError.closed))
    } catch {
      let response = HubResponse(hub.problem(for: error, at: exchange.head.path))
      if exchange.head.framing.isLast, !response.closesConnection { await discardBody(of: &exchange) }
      return response
    }
  }

  /// Reads the rest of a refused body, so that a response with `Connection: close` does not interrupt the upload.
  private func discardBody(of exchange: inout Exchange) async {
    var count = 0
    while count <= hub.configuration.discardedBytes, let part = try? await exchange.readBody() {
      count += part.readableBytes
    }
  }

  private func route(_ exchange: inout Exchange, _ match: Match?) async throws -> HubResponse {
    let head = exchange.head
    // A preflight request succeeds on any path, so that the page can read the error of the request that follows.
    if let headers = CORSPolicy(hub.configuration).preflightHeaders(for: head) {
      try hub.checkOrigin(of: head)
      return HubResponse(status: .noContent, headers: headers, body: .none)
    }
    try hub.admit(head)
    guard let (resource, parameters) = match else {
      guard head.method == .options, ["*", "/*"].contains(head.path) else { throw Problem.unknownPath(head.path) }
      return .options([.get, .head, .put, .post, .patch, .delete, .options])
    }
    if head.method == .options { return .options(resource.methods) }
    guard let route = resource.route(for: head.method == .head ? .get : head.method) else {
      throw Problem.methodNotAllowed(head.method, on: resource)
    }
    let caller = try await hub.caller(of: head, for: route)
    // An MCP client gets its error as a JSON-RPC response, which needs the ID from the body.
    let isMCP = route.path == "/mcp"
    let limit = route.takesValue ? hub.configuration.valueBodyBytes : hub.configuration.bodyBytes
    if let length = head.headers.value(of: .contentLength).flatMap({ Int($0) }),
      length > max(limit, isMCP ? MCPMessage.longestBody : 0)
    {
      throw self.tooLong(limit, closing: length > hub.configuration.discardedBytes)
    }
    var share = BodyBudget.Share(of: hub.bodies)
    defer { share.release() }
    let (body, tooLong) =
      isMCP
      ? try await MCPMessage.collect(from: &exchange, hub.configuration, &share)
      : (try await collect(from: &exchange, limit: limit, &share), nil)
    // A client can delay its body until its token has been revoked.
    if caller.token != nil, case .ends = hub.access.streamAccess(caller, now: hub.now()) {
      throw Problem.unauthorized("the token was revoked or expired while the request was being sent")
    }
    return try await hub.serve(head, of: caller, by: route, parameters, body, tooLong: tooLong)
  }

  /// Reads the whole body. An oversized body is drained up to a limit, so that the client receives the error response.
  private func collect(from exchange: inout Exchange, limit: Int, _ share: inout BodyBudget.Share)
    async throws -> ByteBuffer
  {
    var collected = ByteBuffer()
    var count = 0
    while let part = try await exchange.readBody() {
      count += part.readableBytes
      if count <= limit {
        try share.grow(to: count)
        if collected.readableBytes == 0 { collected = part } else { collected.writeImmutableBuffer(part) }
      } else if count > hub.configuration.discardedBytes {
        throw tooLong(limit, closing: true)
      }
    }
    if count > limit { throw tooLong(limit, closing: false) }
    return collected
  }

  private func tooLong(_ limit: Int, closing: Bool) -> Problem {
    var problem = Problem(
      .contentTooLarge, "too_large", "the body has more than \(limit) bytes")
    problem.closesConnection = closing
    return problem
  }
}

extension Problem {
  static func unknownPath(_ path: String) -> Problem {
    let parts = path.split(separator: "/")
    let isBelowKey = parts.count > 5 && parts[0] == "v1" && parts[1] == "swarms" && parts[3] == "state"
    return Problem(
      .notFound, "not_found", "there is no \(path) here\(isBelowKey ? "; a / within a key is written %2F" : "")")
  }

  static func methodNotAllowed(_ method: HTTPRequest.Method, on resource: RouteTable.Resource) -> Problem {
    var problem = Problem(
      .methodNotAllowed, "method_not_allowed", "\(resource.template) does not support \(method.rawValue)")
    problem.allow = resource.methods
    return problem
  }
}

extension HubResponse {
  /// The response to OPTIONS (RFC 9110, section 9.3.7).
  fileprivate static func options(_ methods: [HTTPRequest.Method]) -> HubResponse {
    HubResponse(status: .noContent, headers: [.allow: methods.map(\.rawValue).joined(separator: ", ")], body: .none)
  }
}
