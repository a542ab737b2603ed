import Crypto
import HTTPTypes
import MoaiCRDT
import MoaiFlow
import NIOCore

/// A request as a route handler sees it. Its accessors validate the client's input and throw a ``Problem``.
///
/// It is a class, so that passing it between functions copies nothing.
final class HubRequest: Sendable {
  let method: HTTPRequest.Method
  /// Percent-encoded, as received.
  let path: String
  let segments: PathParameters
  let query: QueryItems
  let headers: HTTPFields
  let caller: Caller
  let body: ByteBuffer
  /// The fields that the body may have.
  let fields: Set<UTF8String>
  let client: ClientConnection
  /// The path's swarm, if its name has already been parsed.
  private let parsedSwarm: SwarmName?
  /// The envelope of an MCP message whose body was too long.
  let tooLong: MCPMessage?
  /// Set if an MCP tool derived the body from the current state: a hash of the tool's own arguments.
  let derivedFrom: UInt64?
  /// Whether an MCP tool made the request.
  let isToolCall: Bool

  init(
    method: HTTPRequest.Method, path: String, segments: PathParameters, query: QueryItems, headers: HTTPFields,
    caller: Caller, body: ByteBuffer, fields: Set<UTF8String>, client: ClientConnection, parsedSwarm: SwarmName? = nil,
    tooLong: MCPMessage? = nil, derivedFrom: UInt64? = nil, isToolCall: Bool = false
  ) {
    self.method = method
    self.path = path
    self.segments = segments
    self.query = query
    self.headers = headers
    self.caller = caller
    self.body = body
    self.fields = fields
    self.client = client
    self.parsedSwarm = parsedSwarm
    self.tooLong = tooLong
    self.derivedFrom = derivedFrom
    self.isToolCall = isToolCall
  }

  /// Deeper than any valid value, so that the swarm's own limit produces the error.
  private static let jsonDepth = 160

  func segment(_ name: String) throws(Problem) -> String {
    guard let text = segments[name].flatMap({ PercentEncoding.decode($0) }) else {
      throw Problem(.badRequest, "malformed", "the path is not percent-encoded UTF-8")
    }
    return text
  }

  func name<Name>(_ segment: String, _ check: (String) throws(NameError) -> Name) throws(Problem) -> Name {
    let text = try self.segment(segment)
    do { return try check(text) } catch { throw .invalid("/\(segment)", error.problem) }
  }

  func swarmInPath() throws(Problem) -> SwarmName {
    if let parsedSwarm { return parsedSwarm }
    return try name("swarm", SwarmName.init)
  }

  func stateKey() throws(Problem) -> StateKey { try name("state_key", StateKey.init) }

  // MARK: Body

  func json() throws(Problem) -> StateValue {
    if let type = headers.value(of: .contentType), type != "application/json" {
      guard FieldList(type, separatedBy: ";").first?.lowercased() == "application/json" else {
        var problem = Problem(
          .unsupportedMediaType, "unsupported_media_type",
          "the hub does not accept \(type); send Content-Type: application/json")
        problem.headers[.accept] = "application/json"
        throw problem
      }
    }
    if let coding = headers[.contentEncoding], coding.lowercased() != "identity" {
      var problem = Problem(
        .unsupportedMediaType, "unsupported_media_type",
        "the hub does not accept the encoding \(coding); send the body uncompressed")
      problem.headers[.acceptEncoding] = "identity"
      throw problem
    }
    let parser = JSONParser(
      limits: JSONLimits(
        bytes: max(body.readableBytes, 1), depth: HubRequest.jsonDepth, elements: JSONLimits.valueElements))
    let parsed: Result<StateValue, JSONError> = body.withUnsafeReadableBytes { bytes in
      do throws(JSONError) { return .success(try parser.parse(body: bytes)) } catch { return .failure(error) }
    }
    switch parsed {
    case .success(let value): return value
    case .failure(let error): throw Problem(error)
    }
  }

  func object() throws(Problem) -> WireObject {
    let json = try json()
    do { return try WireObject(json, at: .root, allowing: fields) } catch { throw Problem(error) }
  }

  /// The body as an object. A missing body counts as an empty object.
  func optionalObject() throws(Problem) -> WireObject {
    if body.readableBytes > 0 { return try object() }
    do { return try WireObject(.object(StateObject(ascending: [])), at: .root, allowing: []) } catch {
      throw Problem(error)
    }
  }

  // MARK: Author and retries

  /// The author of a write: the body's `agent_id`, or else the token's agent.
  func author(in body: WireObject) throws(Problem) -> Author {
    let named: AgentID?
    do {
      named = try body.name("agent_id") { text throws(NameError) in try AgentID(text) }
    } catch { throw Problem(error) }
    guard let author = try caller.author(named: named) else {
      throw .invalid("/agent_id", "the field is missing: a write needs an author")
    }
    return author
  }

  /// The author of a write without a body: the query's `agent_id`, or else the token's agent.
  func authorInQuery() throws(Problem) -> Author {
    guard let author = try caller.author(named: try agentInQuery()) else {
      throw .invalid("/agent_id", "the query parameter is missing: a write needs an author")
    }
    return author
  }

  /// Like ``authorInQuery()``, but defaults to the operator.
  func authorOrOperator() throws(Problem) -> Author { try caller.author(orOperator: try agentInQuery()) }

  private func agentInQuery() throws(Problem) -> AgentID? {
    try query.name("agent_id") { text throws(NameError) in try AgentID(text) }
  }

  /// `Idempotency-Key` is a structured-field string (RFC 9651, section 3.3.3), such as `"k1"`. The quotes are optional.
  func idempotencyKey() throws(Problem) -> String? {
    let lines = headers[values: .idempotencyKey]
    guard var key = lines.first else { return nil }
    guard lines.allSatisfy({ $0 == key }) else {
      throw .invalid("/Idempotency-Key", "must have one value, not \(Set(lines).count)")
    }
    if key.utf8.first == UInt8(ascii: "\"") {
      guard let text = HubRequest.unquoted(key) else {
        throw .invalid("/Idempotency-Key", "begins with a quote, so it must be a quoted string")
      }
      key = text
    }
    guard 1...256 ~= key.utf8.count else {
      throw .invalid("/Idempotency-Key", "must have 1 to 256 bytes, not \(key.utf8.count)")
    }
    return key
  }

  /// Parses a quoted string and ignores its parameters. Nil if it is unterminated or followed by anything else.
  private static func unquoted(_ field: String) -> String? {
    var text = ""
    var rest = field.dropFirst()
    while let character = rest.popFirst() {
      switch character {
      case "\\":
        guard let escaped = rest.popFirst(), escaped == "\\" || escaped == "\"" else { return nil }
        text.append(escaped)
      case "\"": return rest.trimmed.isEmpty || rest.trimmed.first == ";" ? text : nil
      default: text.append(character)
      }
    }
    return nil
  }

  /// Derives the command ID from `Idempotency-Key`. Keys are scoped to the agent.
  func commandID(of agent: AgentID) throws(Problem) -> CommandID? {
    guard let key = try idempotencyKey() else { return nil }
    var text = "\(agent.name.string)\0\(key)"
    var hash = SHA256()
    text.withUTF8 { hash.update(bufferPointer: UnsafeRawBufferPointer($0)) }
    return hash.finalize().withUnsafeBytes { digest in
      func word(_ offset: Int) -> UInt64 { digest.loadUnaligned(fromByteOffset: offset, as: UInt64.self).bigEndian }
      return CommandID(high: word(0), low: word(8))
    }
  }

  /// The method and path. The same key with another method or path is a different request.
  var form: String { "\(method.rawValue) \(path)" }

  /// The command for this request. A retry with the same idempotency key gets the first outcome.
  ///
  /// A derived body may differ between a request and its retry, so the tool's arguments identify the command instead.
  ///
  /// - Parameter hasForm: false for a command that embedded swarms hash without ``form``.
  func command(_ body: Request.Body, by author: Author, hasForm: Bool = true) throws(Problem) -> Request {
    let form = derivedFrom.map { "\(self.form) \($0)" } ?? (hasForm ? self.form : nil)
    var command = Request(
      author: author.agent, via: author.via, id: try commandID(of: author.agent), form: form, body: body)
    command.isWorkedOut = derivedFrom != nil
    return command
  }

  // MARK: Freshness

  static let freshness: Set<String> = ["at_least", "wait_ms"]

  /// The longest that a read may wait for a revision, in milliseconds.
  private static let longestWait = 60_000

  @inline(never)  // Keeps the caller's async frame small.
  func freshness() throws(Problem) -> Freshness? {
    let wait = try query.integer("wait_ms", in: 0...HubRequest.longestWait)
    guard let revision = try query.reference("at_least") else {
      if wait != nil { throw .invalid("/wait_ms", "can only be combined with at_least") }
      return nil
    }
    return Freshness(atLeast: revision, within: .milliseconds(wait ?? 0))
  }

  private static let eventStream = "text/event-stream"

  /// Whether the client prefers an event stream to a page of JSON.
  var wantsEventStream: Bool {
    guard let field = headers[.accept] else { return false }
    return Accept(field).prefers(HubRequest.eventStream, to: "application/json")
  }

  /// Whether the client accepts an event stream at all.
  var takesEventStream: Bool { Accept(headers[.accept]).takes(HubRequest.eventStream) }
}

extension HTTPField.Name {
  static let idempotencyKey = HTTPField.Name.known("Idempotency-Key")
  static let lastEventID = HTTPField.Name.known("Last-Event-ID")
  static let requestID = HTTPField.Name.known("X-Request-Id")
  /// The ID of the hub that a data folder's client expects.
  static let hubID = HTTPField.Name.known("Moai-Hub")
  /// In a request, the latest position that the client has seen. In a response, the swarm's position.
  static let cursor = HTTPField.Name.known("Moai-Cursor")
  /// The consistency that a read asks for.
  static let consistency = HTTPField.Name.known("Moai-Consistency")
  /// In a stale response, the milliseconds since the hub last knew that it was current.
  static let stale = HTTPField.Name.known("Moai-Stale")
  /// The headers of MCP's Streamable HTTP transport.
  static let mcpSessionID = HTTPField.Name.known("Mcp-Session-Id")
  static let mcpProtocolVersion = HTTPField.Name.known("MCP-Protocol-Version")
  static let mcpMethod = HTTPField.Name.known("Mcp-Method")
  static let mcpName = HTTPField.Name.known("Mcp-Name")
  /// The percent-encoded name of the agent that reads a key.
  static let reader = HTTPField.Name.known("Moai-Reader")
  /// The lease, the percent-encoded step and the locks that fence a write.
  static let lease = HTTPField.Name.known("Moai-Lease")
  static let step = HTTPField.Name.known("Moai-Step")
  static let lock = HTTPField.Name.known("Moai-Lock")
  /// The headers of W3C Trace Context.
  static let traceParent = HTTPField.Name.known("traceparent")
  static let traceState = HTTPField.Name.known("tracestate")
  /// The preflight headers of Private Network Access, for a public page that calls a local hub.
  static let requestPrivateNetwork = HTTPField.Name.known("Access-Control-Request-Private-Network")
  static let allowPrivateNetwork = HTTPField.Name.known("Access-Control-Allow-Private-Network")
  /// Tells nginx and other proxies not to buffer the response.
  static let accelBuffering = HTTPField.Name.known("X-Accel-Buffering")

  static func known(_ name: String) -> HTTPField.Name {
    guard let field = HTTPField.Name(name) else { preconditionFailure("\(name) is a field name") }
    return field
  }
}

extension Swarm {
  func join(as author: Author) async throws(SwarmError) -> SwarmMember {
    try await join(as: author.agent.description, via: author.via)
  }
}

extension HTTPFields {
  /// The same as `self[name]`, but several times as fast for a field that has one line.
  func value(of name: HTTPField.Name) -> String? {
    var found: String?
    for field in self where field.name == name {
      guard found == nil else { return self[name] }
      found = field.value
    }
    return found
  }
}
