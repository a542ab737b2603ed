import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore
import Synchronization

/// Lets one tool call use the hub's routes in process, with the permissions of the request that carried it.
///
/// Clients retry a whole tool call, so each write in it needs an idempotency key that is the same in every attempt. The
/// key depends only on the client's key and on ``Request/step``. A tool must give each of its writes a different step.
final class MCPBackend: Sendable {
  /// A request to one of the hub's routes.
  struct Request: Sendable {
    let method: HTTPRequest.Method
    /// Not percent-encoded.
    let path: [String]
    var isBelowSwarm = true
    var query: [String: String] = [:]
    var body: StateValue?
    var step = ""
    /// See ``HubRequest/derivedFrom``.
    var derivedFrom: UInt64?
  }

  /// The codes after which a client should retry, possibly at another hub.
  static let transientCodes: Set = ["busy", "shutting_down", "outcome_unknown", "engine_failed", "not_ready"]

  let agent: AgentID
  let swarm: Swarm
  let conversation: KnownVersions.Conversation
  private let origin: HubRequest
  private let hub: HubContext
  private let key: String
  private let lastTransient = Mutex<Problem?>(nil)

  init(agent: AgentID, swarm: Swarm, origin: HubRequest, hub: HubContext, idempotencyKey: String, conversation: String?)
  {
    self.agent = agent
    self.swarm = swarm
    self.origin = origin
    self.hub = hub
    self.conversation = .init(epoch: swarm.epoch, agent: agent, id: conversation.map { CommandID(hashing: $0) })
    key = idempotencyKey
  }

  var catchUpHandles: CatchUpHandles { hub.catchUpHandles }
  var knownVersions: KnownVersions { hub.knownVersions }

  /// The last failure that a retry of the tool call might avoid.
  var transientProblem: Problem? { lastTransient.withLock { $0 } }

  func send(_ request: Request) async throws(MCPFailure) -> StateObject {
    do { return try await respond(to: request) } catch {
      let problem = Problem(any: error)
      if MCPBackend.transientCodes.contains(problem.code) { lastTransient.withLock { $0 = problem } }
      var failure = MCPFailure(code: problem.code, detail: problem.detail)
      for member in problem.members where problem.code == "merge_conflict" || member.name == "failed" {
        failure.notes = failure.notes.setting(member.name, to: member.value)
      }
      throw failure
    }
  }

  /// Reads something that only improves a response. Nil if that fails.
  func get(_ path: String..., query: [String: String] = [:]) async -> StateObject? {
    try? await send(Request(method: .get, path: path, query: query))
  }

  private func respond(to request: Request) async throws -> StateObject {
    let segments = (request.isBelowSwarm ? ["v1", "swarms", swarm.name.description] : []) + request.path
    let path = segments.map { "/" + PercentEncoding.encode($0) }.joined()
    guard let (resource, parameters) = RouteTable.hub.match(path) else { throw Problem.unknownPath(path) }
    guard let route = resource.route(for: request.method) else {
      throw Problem.methodNotAllowed(request.method, on: resource)
    }
    try origin.caller.require(route)
    let parsed = HubRequest(
      method: route.method, path: path, segments: parameters, query: QueryItems(request.query),
      headers: [.idempotencyKey: key + request.step], caller: origin.caller,
      body: request.body.map { ByteBuffer(bytes: JSONWriter.bytes($0)) } ?? ByteBuffer(), fields: route.names,
      client: origin.client, derivedFrom: request.derivedFrom, isToolCall: true)
    func handle() async throws -> HubResponse { try await route.handler(parsed, hub) }
    let response =
      if let rules = AgentRules(for: origin) { try await rules.handle(parsed, for: route, at: hub, handle) } else {
        try await handle()
      }
    guard case .json(.object(let fields)) = response.body else { throw Problem.mismatch }
    return fields
  }
}
