import MoaiCRDT

/// The HTTP request for a ``SwarmOperation``, relative to the swarm's URL.
///
/// The client adds `wait_ms` to the request of an operation that has a timeout.
package struct RemoteRequest: Sendable {
  package enum Method: String, Sendable {
    case get = "GET"
    case put = "PUT"
    case post = "POST"
    case delete = "DELETE"
    case patch = "PATCH"
  }

  package let method: Method
  /// The segments of the path, not percent-encoded.
  package let path: [String]
  /// Items without a value are omitted.
  package var query: [(String, String?)] = []
  package var body: StateValue?
  /// Fields that the hub's response always has. Without them, a proxy's `200 OK` could pass for a success.
  package var requiredFields: [String] = []
  /// Set for a POST request that writes nothing, and so needs no idempotency key.
  package var isRead = false
  /// The idempotency key. The client generates one if this is nil.
  package private(set) var id: CommandID?

  static func get(_ path: String..., query: [(String, String?)] = []) -> RemoteRequest {
    RemoteRequest(method: .get, path: path, query: query)
  }

  /// A request with the author in the body's `agent_id`.
  static func post(_ path: String..., by author: AgentID, _ fields: WireFields = WireFields()) -> RemoteRequest {
    var fields = fields
    fields.add("agent_id", .string(author.name))
    return RemoteRequest(method: .post, path: path, body: fields.json)
  }

  func with(_ id: CommandID?) -> RemoteRequest {
    var copy = self
    copy.id = id
    return copy
  }
}

extension WireFields {
  /// Omits the fields that have no value.
  init(_ fields: KeyValuePairs<UTF8String, StateValue?>) {
    self.init(room: fields.count + 1)
    for (name, value) in fields { add(name, value) }
  }
}
