import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// One operation of the interface: what the router, the 405 answers and the OpenAPI document are made from.
final class Route: Sendable {
  typealias Handler = @Sendable (HubRequest, HubContext) async throws -> HubResponse

  let method: HTTPRequest.Method
  /// Segments in braces are taken by name: `/v1/swarms/{swarm}/state/{state_key}`.
  let path: String
  /// In a few words, for the document.
  let summary: String
  let permission: Permission
  /// Query parameters that it takes.
  let query: Set<String>
  /// Whether it heeds `If-Match` and `If-None-Match`.
  let isConditional: Bool
  let handler: Handler
  /// The fields that its body may have; nil: it has no body.
  let takes: [JSONSchema.Field]?
  let answers: ResponseSchema
  /// The names of those fields.
  let names: Set<UTF8String>
  /// The names of the segments that the path takes, in order.
  let segments: [String]
  /// Whether the fast path may serve it: it responds with JSON only, and its body cannot ask it to wait.
  let isFastPathEligible: Bool

  init(
    _ method: HTTPRequest.Method, _ path: String, _ summary: String, needs permission: Permission,
    query: Set<String> = [], isConditional: Bool = false, takes: [JSONSchema.Field]? = nil, answers: ResponseSchema,
    _ handler: @escaping Handler
  ) {
    self.method = method
    self.path = path
    self.summary = summary
    self.permission = permission
    self.query = query
    self.isConditional = isConditional
    self.handler = handler
    self.takes = takes
    self.answers = answers
    names = Set((takes ?? []).map { UTF8String($0.name) })
    segments = path.split(separator: "/").compactMap {
      $0.hasPrefix("{") ? String($0.dropFirst().dropLast()) : nil
    }
    isFastPathEligible =
      answers.fields != nil && answers.types.isEmpty && names.isDisjoint(with: ["wait_ms", "timeout_ms"])
      && path != "/mcp"
  }

  /// Everything that the hub answers.
  static let all: [Route] =
    pageRoutes + systemRoutes + tokenRoutes + operatorRoutes + swarmRoutes + stateRoutes + changesRoutes + historyRoutes
    + memoryRoutes + replicaRoutes + agentRoutes + taskRoutes + reservationRoutes + questionRoutes + messageRoutes
    + proposalRoutes
    + syncRoutes + resolveRoutes + mcpRoutes

  /// Below one swarm.
  static let swarm = "/v1/swarms/{swarm}"
}
