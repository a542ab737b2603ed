import HTTPTypes
import Hummingbird
import Logging
import MoaiFlow
import NIOCore
import NIOHTTP1

/// Makes Hummingbird's router of the routes: every GET has its HEAD, every path says to OPTIONS what it has and answers 405 to
/// what it has not, and every failure is a problem document.
struct HubRouter {
  /// Those that the registry of methods calls common; of others ``ProblemMiddleware`` knows.
  private static let methods: [HTTPRequest.Method] = [.get, .head, .put, .post, .delete, .patch, .trace]

  let hub: HubContext

  /// Answers each request in a task of its own, whose memory is free when that is done. A task keeps what its deepest calls needed, and that of
  /// a connection may have a stream to write for hours.
  func responder() -> CallbackResponder<HubRequestContext> {
    let responder = router().buildResponder()
    return CallbackResponder { request, context in
      let task = Task { try await responder.respond(to: request, context: context) }
      return try await withTaskCancellationHandler {
        try await task.value
      } onCancel: {
        task.cancel()
      }
    }
  }

  private func router() -> Router<HubRequestContext> {
    let router = Router(context: HubRequestContext.self)
    if hub.configuration.traces { router.add(middleware: TracingMiddleware()) }
    router.add(middleware: RequestMetrics(meters: hub.meters))
    router.add(middleware: RequestLog(logger: hub.logger))
    router.add(middleware: ProblemMiddleware(hub: hub))
    for (path, routes) in Dictionary(grouping: Route.all, by: \.path).sorted(by: { $0.key < $1.key }) {
      let known = Route.methods(of: routes)
      for route in routes {
        let methods: [HTTPRequest.Method] = route.method == .get ? [.get, .head] : [route.method]
        for method in methods {
          router.on(RouterPath(path), method: method) { request, context in
            let response = try await self.answer(request, context, route)
            return method == .head ? response.withoutContent : response
          }
        }
      }
      router.on(RouterPath(path), method: .options) { _, _ in Response.options(known) }
      for method in HubRouter.methods where !known.contains(method) {
        router.on(RouterPath(path), method: method) { _, _ -> Response in
          throw Problem.methodNotAllowed(method, at: path, which: known)
        }
      }
    }
    return router
  }

  private func answer(
    _ request: Request, _ context: HubRequestContext, _ route: Route
  ) async throws -> Response {
    let arrived = RequestHead(request, context)
    let caller = try hub.caller(of: arrived, for: route)
    let (body, tooLong) =
      route.path == "/mcp"
      ? try await MCPMessage.collect(request.body, hub.configuration) : (try await collect(request.body), nil)
    let segments = PathSegments(route.segments, route.segments.map { (context.parameters[$0[...]] ?? "").utf8 })
    return try await hub.answer(arrived, of: caller, by: route, segments, body, tooLong: tooLong).response
  }

  /// The whole body. One that is too long is read on for a while, so that its sender gets the answer.
  private func collect(_ body: RequestBody) async throws -> ByteBuffer {
    var collected = ByteBuffer()
    var count = 0
    for try await part in body {
      count += part.readableBytes
      if count <= hub.configuration.bodyBytes {
        if collected.readableBytes == 0 { collected = part } else { collected.writeImmutableBuffer(part) }
      } else if count > hub.configuration.discardedBytes {
        throw tooLong(closing: true)
      }
    }
    if count > hub.configuration.bodyBytes { throw tooLong(closing: false) }
    return collected
  }

  private func tooLong(closing: Bool) -> Problem {
    var problem = Problem(
      .contentTooLarge, "too_large", "the body has more than \(hub.configuration.bodyBytes) bytes")
    problem.closesConnection = closing
    return problem
  }
}

/// Refuses what no route should see, and turns what is thrown into a problem document.
struct ProblemMiddleware: RouterMiddleware {
  let hub: HubContext

  func handle(
    _ request: Request, context: HubRequestContext, next: (Request, HubRequestContext) async throws -> Response
  ) async throws -> Response {
    do {
      try hub.admit(RequestHead(request, context))
      return try await next(request, context)
    } catch let error as HTTPError where error.status == .notFound {
      return unrouted(request)
    } catch let error as any HTTPResponseError {
      return Problem(error.status, "refused", "the request was not understood").response
    } catch is CancellationError {
      throw CancellationError()
    } catch {
      return hub.problem(for: error, at: request.uri.path).response
    }
  }

  /// The answer to what the router has no place for: a path that is none, or a method that it has not heard of.
  private func unrouted(_ request: Request) -> Response {
    let path = request.uri.path
    if request.method == .options, path == "*" || path == "/*" {
      return .options([.get, .head, .put, .post, .patch, .delete, .options])
    }
    let routes = Route.all.filter { $0.fits(path) }
    guard let template = routes.first?.path else {
      let hint = isBelowKey(path) ? "; a / within a key is written %2F" : ""
      return Problem(.notFound, "not_found", "there is no \(path) here\(hint)").response
    }
    let known = Route.methods(of: routes.filter { $0.path == template })
    return Problem.methodNotAllowed(request.method, at: template, which: known).response
  }

  /// Whether a path goes on behind `state/{state_key}`, as it does where a key has a slash.
  private func isBelowKey(_ path: String) -> Bool {
    let parts = path.split(separator: "/")
    return parts.count > 5 && parts[0] == "v1" && parts[1] == "swarms" && parts[3] == "state"
  }
}

extension RequestHead {
  convenience init(_ request: Request, _ context: HubRequestContext) {
    self.init(
      method: request.method, path: request.uri.path, query: request.uri.query, headers: request.headers,
      authority: request.head.authority, channel: context.channel)
  }
}

extension Problem {
  fileprivate static func methodNotAllowed(
    _ method: HTTPRequest.Method, at path: String, which known: [HTTPRequest.Method]
  ) -> Problem {
    var problem = Problem(.methodNotAllowed, "method_not_allowed", "\(path) does not support \(method.rawValue)")
    problem.allow = known
    return problem
  }
}

extension Response {
  /// What a path can be asked (RFC 9110, section 9.3.7).
  fileprivate static func options(_ methods: [HTTPRequest.Method]) -> Response {
    Response(status: .noContent, headers: [.allow: methods.map(\.rawValue).joined(separator: ", ")])
  }

  /// The same head, the length of the body included where it is known (RFC 9110, section 9.3.2).
  fileprivate var withoutContent: Response {
    if body.contentLength != nil { return Response(status: status, headers: headers) }
    return Response(status: status, headers: headers, body: ResponseBody { writer in try await writer.finish(nil) })
  }
}
