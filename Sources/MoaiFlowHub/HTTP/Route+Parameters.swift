import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// What a request may have beside its body, for the OpenAPI document.
extension Route {
  var parameters: [StateValue] {
    func parameter(_ name: String, in place: StateValue, _ schema: StateValue) -> StateValue {
      ["name": StateValue(name), "in": place, "required": .bool(place == "path"), "schema": schema]
    }
    return segments.map { parameter($0, in: "path", Route.text) }
      + query.sorted().map { parameter($0, in: "query", schema(of: $0)) }
      + headers.map { parameter($0.rawName, in: "header", Route.text) }
  }

  private func schema(of name: String) -> StateValue {
    if name == "include", path.hasSuffix("/concerns") { return JSONSchema.Field.text("", of: ["events"]).schema }
    if name == "before", path.hasSuffix("/conflicts") { return ["type": "integer", "minimum": 0] }
    if name == "as", path.hasSuffix("/history") {
      return JSONSchema.Field.text("", of: HistoryForm.allCases.map(\.rawValue)).schema
    }
    return Route.querySchemas[name] ?? Route.text
  }

  private var headers: [HTTPField.Name] {
    var headers: [HTTPField.Name] = []
    if method != .get, permission == .write || permission == .administer { headers.append(.idempotencyKey) }
    // A batch says of each write what it demands.
    if method == .get ? answers.isTagged : isConditional && segments.contains("state_key") {
      headers += [.ifMatch, .ifNoneMatch]
    }
    if answers.isResumed { headers.append(.lastEventID) }
    if segments.contains("swarm") { headers += method == .get ? [.cursor, .consistency] : [.cursor] }
    return headers
  }

  private static let text: StateValue = ["type": "string"]

  /// Of those that are no mere texts. A name means the same wherever it stands.
  private static let querySchemas: [String: StateValue] = {
    let flag: StateValue = ["type": "boolean"]
    let reference = JSONSchema.Field.reference("").schema
    func word(_ words: [String]) -> StateValue { JSONSchema.Field.text("", of: words).schema }
    return [
      "limit": ["type": "integer", "minimum": 1],
      "wait_ms": ["type": "integer", "minimum": 0, "maximum": 60_000],
      "heartbeat_ms": ["type": "integer", "minimum": 100, "maximum": 60_000],
      "version": ["type": "integer", "minimum": 1, "maximum": 2],
      "max_bytes": ["type": "integer", "minimum": 1, "maximum": .int(16 << 20)],
      "at": reference, "at_least": reference, "base": reference, "before": reference, "if_revision": reference,
      "dead": flag, "even_if_unknown": flag, "open": flag, "origins": flag, "persistent": flag, "revoke_tokens": flag,
      "text_steps": flag,
      "as": word(ChangeForm.allCases.map(\.rawValue)), "include": word(["value"]),
      "kind": word(LogFilter.Kind.allCases.map(\.rawValue)), "messages": flag,
      "offset": ["type": "integer", "minimum": 0],
      "state": word(TaskState.allCases.map(\.rawValue)),
    ]
  }()
}
