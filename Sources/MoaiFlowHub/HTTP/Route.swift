import HTTPTypes
import MoaiCRDT
import MoaiFlow
import Synchronization

/// One endpoint of the HTTP API. Routing, the 405 responses and the OpenAPI document are all derived from ``all``.
final class Route: Sendable {
  typealias Handler = @Sendable (HubRequest, HubContext) async throws -> HubResponse

  let method: HTTPRequest.Method
  /// Segments in braces are named parameters: `/v1/swarms/{swarm}/state/{state_key}`.
  let path: String
  /// A few words for the OpenAPI document.
  let summary: String
  let permission: Permission
  let keyRule: KeyRule
  /// The allowed query parameters.
  let query: Set<String>
  /// Whether the route evaluates `If-Match` and `If-None-Match`.
  let isConditional: Bool
  let handler: Handler
  /// The names of the path parameters, in order.
  let segments: [String]
  /// Runs when the route is first used, because making the schemas of all routes would delay a hub's first response.
  private let makeSchemas: @Sendable () -> Schemas
  private let madeSchemas = AtomicLazyReference<Schemas>()

  /// The allowed fields of the body. Nil if the route takes no body.
  var takes: [JSONSchema.Field]? { schemas.takes }
  var answers: ResponseSchema { schemas.answers }
  /// The names of the fields in ``takes``.
  var names: Set<UTF8String> { schemas.names }
  /// Whether the body can hold the largest value of a key.
  var takesValue: Bool { schemas.takesValue }

  private var schemas: Schemas { madeSchemas.load() ?? madeSchemas.storeIfNil(makeSchemas()) }

  init(
    _ method: HTTPRequest.Method, _ path: String, _ summary: String, needs permission: Permission,
    keys keyRule: KeyRule = .denied,
    query: Set<String> = [], isConditional: Bool = false,
    takes: @autoclosure @escaping @Sendable () -> [JSONSchema.Field]? = nil,
    answers: @autoclosure @escaping @Sendable () -> ResponseSchema,
    _ handler: @escaping Handler
  ) {
    self.method = method
    self.path = path
    self.summary = summary
    self.permission = permission
    // A caller could use such a route by leaving its token out.
    self.keyRule = permission == .none ? .unaffected : keyRule
    self.query = query
    self.isConditional = isConditional
    self.handler = handler
    makeSchemas = { Schemas(path: path, takes: takes(), answers: answers()) }
    segments = path.split(separator: "/").compactMap {
      $0.hasPrefix("{") ? String($0.dropFirst().dropLast()) : nil
    }
  }

  static let all: [Route] =
    pageRoutes + systemRoutes + tokenRoutes + logRoutes + operatorRoutes + swarmRoutes + stateRoutes + changesRoutes
    + historyRoutes + documentRoutes
    + memoryRoutes + replicaRoutes + agentRoutes + expiryReportingTaskRoutes + reservationRoutes + questionRoutes
    + messageRoutes
    + proposalRoutes + overviewRoutes + runRoutes
    + syncRoutes + copyRoutes + resolveRoutes + mcpRoutes

  /// The path prefix of a swarm's routes.
  static let swarm = "/v1/swarms/{swarm}"
}

/// A route's request and response schemas, and what follows from them.
private final class Schemas: Sendable {
  let takes: [JSONSchema.Field]?
  let answers: ResponseSchema
  let names: Set<UTF8String>
  let takesValue: Bool

  init(path: String, takes: [JSONSchema.Field]?, answers: ResponseSchema) {
    self.takes = takes
    self.answers = answers
    names = Set((takes ?? []).map { UTF8String($0.name) })
    takesValue = path == "/v1/merge" || path.hasSuffix("/edits") || path.contains("/state/{state_key}")
  }
}
