import MoaiCRDT
package import MoaiFlow

/// A shared value as a resource: `moai://SWARM/state/KEY`, both names percent-encoded.
package struct MCPResource: Sendable, Hashable {
  package let swarm: SwarmName
  package let key: StateKey

  package init(swarm: SwarmName, key: StateKey) {
    self.swarm = swarm
    self.key = key
  }

  /// The resources that a URI may mean, most likely first. Empty if it is not a resource of this swarm.
  ///
  /// Clients that show resources as files (VS Code) decode a URI and rewrite it with unescaped slashes and percent
  /// signs.
  static func all(at uri: String, in swarm: SwarmName) -> [MCPResource] {
    let prefix = prefix(of: swarm)
    guard uri.hasPrefix(prefix) else { return [] }
    let name = uri.dropFirst(prefix.count)
    let escaped = name.replacing(/%(?![0-9A-Fa-f]{2})/, with: "%25")
    let names = [PercentEncoding.decode(Substring(escaped)), String(name)].compactMap(\.self)
    return names.prefix(names.first == names.last ? 1 : 2).compactMap { name in
      (try? StateKey(name)).map { MCPResource(swarm: swarm, key: $0) }
    }
  }

  package var uri: String { MCPResource.prefix(of: swarm) + PercentEncoding.encode(key.name.string) }

  static func prefix(of swarm: SwarmName) -> String { "moai://\(PercentEncoding.encode(swarm.description))/state/" }
}

extension MCPServer {
  private static let type: StateValue = "application/json"

  /// The size limit of a value as a resource. Longer values are truncated.
  private static let resourceBytes = MCPTool.byteRange.upperBound

  func resources(_ params: StateValue) async throws -> StateObject {
    var after: StateKey?
    if let cursor = params["cursor"] {
      after = cursor.stringValue.flatMap { try? StateKey($0) }
      guard after != nil else { throw MCPError(.invalidParams, "a cursor must be the nextCursor of an earlier page") }
    }
    guard case .keys(let page) = try await ask(.keys(.all, after: after, limit: 100, includingValues: false)) else {
      throw MCPError(.internalError, Problem.mismatch.detail)
    }
    let resources: [StateValue] = page.keys.map(\.key).map { key in
      return [
        "uri": StateValue(MCPResource(swarm: swarm, key: key).uri), "name": StateValue(key.description.visible),
        "mimeType": MCPServer.type,
      ]
    }
    let list = StateObject.empty.setting("resources", to: .array(resources))
    guard let next = page.next?.description else { return list }
    return list.setting("nextCursor", to: StateValue(next))
  }

  var resourceTemplates: StateObject {
    let template: StateValue = [
      "uriTemplate": StateValue(MCPResource.prefix(of: swarm) + "{key}"), "name": "shared value",
      "description": "A value that all agents share, with its revision.", "mimeType": MCPServer.type,
    ]
    return StateObject.empty.setting("resourceTemplates", to: [template])
  }

  func resource(_ params: StateValue) async throws -> StateObject {
    let (resource, uri) = try await resource(in: params)
    guard case .value(let reading?) = try await ask(.value(resource.key, at: nil)),
      let answer = reading.json.objectValue
    else { throw MCPError(.resourceNotFound, Problem.unknownKey(resource.key).detail) }
    let content: StateValue = [
      "uri": StateValue(uri), "mimeType": MCPServer.type,
      "text": StateValue(MCPBudget(bytes: MCPServer.resourceBytes).fitting(answer).text),
    ]
    return StateObject.empty.setting("contents", to: [content])
  }

  /// The requested resource, and its URI in the client's spelling, by which the client matches the response.
  func resource(in params: StateValue) async throws(WireError) -> (resource: MCPResource, uri: String) {
    let uri = params["uri"]?.stringValue ?? ""
    let resources = MCPResource.all(at: uri, in: swarm)
    guard let likeliest = resources.first else {
      throw WireError(
        JSONPointer.root.appending("uri"),
        "must be a resource of this server; its resources begin with \(MCPResource.prefix(of: swarm))")
    }
    for resource in resources where resources.count > 1 {
      if case .value(_?)? = try? await ask(.value(resource.key, at: nil)) { return (resource, uri) }
    }
    return (likeliest, uri)
  }

  /// Sends change notifications for the requested resources, and responds when it is cancelled or the swarm closes.
  /// Source: MCP revision 2026-07-28, "Subscriptions".
  func listen(_ request: MCPRequest) async throws -> StateObject {
    let asked = request.params["notifications"]?["resourceSubscriptions"] ?? []
    guard let uris = asked.arrayValue else {
      throw MCPError(.invalidParams, "notifications.resourceSubscriptions must be a list of URIs")
    }
    let id: StateValue = ["io.modelcontextprotocol/subscriptionId": request.id]
    let subscriptions = MCPSubscriptions()
    let head = try await connection.status().cursor
    for uri in uris {
      let (resource, uri) = try await resource(in: ["uri": uri])
      try subscriptions.add(resource, as: uri, at: head)
    }
    // Acknowledge only the kinds of notification that will be sent.
    let kinds: StateValue = uris.isEmpty ? [:] : ["resourceSubscriptions": asked]
    request.tell([
      "jsonrpc": "2.0", "method": "notifications/subscriptions/acknowledged",
      "params": ["notifications": kinds, "_meta": id],
    ])
    try await subscriptions.follow(connection) { uri, _ in
      if let uri { request.tell(MCPSubscriptions.notification(of: uri, meta: id)) }
    }
    return StateObject.empty.setting("_meta", to: id)
  }

  private func ask(_ query: Query) async throws(MCPError) -> Answer {
    do { return try await connection.answer(query) } catch { throw MCPError(.internalError, error.description) }
  }
}
