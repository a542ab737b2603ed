import MoaiCRDT
import MoaiFlow

// The handlers of the tools that read and write shared state. They keep a model from overwriting what it has not seen
// (decision 0018).
extension MCPToolCall {
  /// With `field`, returns one field of a map, which may fit where the whole map does not.
  mutating func getState() async throws -> StateObject {
    guard let name = arguments["field"]?.stringValue else { return try await send() }
    _ = take("field")
    let reading = try await send()
    guard let value = reading["value"]?.objectValue else {
      throw MCPFailure(
        code: "type_mismatch", detail: "the value has no fields; omit the field argument", hasNextStep: true)
    }
    if let field = value[UTF8String(name)] { return reading.setting("value", to: field) }
    let names = value.fields.prefix(50).map(\.name.string).joined(separator: ", ")
    throw MCPFailure(
      code: "unknown_key", detail: "the value has no field \(name); its fields are \(names)", hasNextStep: true)
  }

  /// Warns if a write without a base replaced another agent's value.
  mutating func setState() async throws -> StateObject {
    let before = arguments["base"] == nil && arguments["if_revision"] == nil ? await metadata(arguments) : nil
    derive(await protecting(arguments))
    let response = try await send()
    if let before, before["crdt_type"] == "register", let author = before["agent_id"]?.stringValue,
      author != agent.description, let revision = before["revision"]?.intValue,
      response["revision"]?.intValue ?? 0 > revision
    {
      warnings.append(
        """
        this overwrote what \(author) wrote at revision \(revision); if you had not read that, call state_explain, \
        and pass base next time
        """)
    }
    return response
  }

  /// The route's own byte limit does not count the fields around the changes.
  mutating func listChanges() async throws -> StateObject {
    arguments = arguments.setting("max_bytes", to: .int(Int64(budget.bytes - budget.bytes / 8)))
    return try await send()
  }

  /// The writes happen at approval, so the current revisions cannot protect them.
  mutating func propose() async throws -> StateObject {
    try await deriveWrites("on_approval") { call, write in MCPToolCall.typed(write, await call.metadata(write)) }
    return try await send()
  }

  /// Checks a list of writes, and transforms those that write a whole value.
  mutating func deriveWrites(_ name: UTF8String, _ transform: (MCPToolCall, StateObject) async -> StateObject)
    async throws
  {
    guard let writes = arguments[name]?.arrayValue else { return }
    var derived: [StateValue] = []
    for (index, write) in writes.enumerated() {
      guard write["delete"] != true || write["if_revision"] != nil else {
        throw WireError(
          JSONPointer.root.appending(name.string).appending(index),
          "a delete needs if_revision; set it to the revision that state_get returned")
      }
      if case .object(let fields) = write, fields["value"] != nil {
        derived.append(.object(await transform(self, fields)))
      } else {
        derived.append(write)
      }
    }
    derive(arguments.setting(name, to: .array(derived)))
  }

  /// The listing entry of a write's key. Nil if the key does not exist.
  private func metadata(_ write: StateObject) async -> StateValue? {
    guard let key = write["state_key"]?.stringValue else { return nil }
    let first = await backend.get("state", query: ["prefix": key, "limit": "1"])?["keys"]?.arrayValue?.first
    return first?["state_key"]?.stringValue == key ? first : nil
  }

  /// An object that is written to a new key becomes a map.
  private static func typed(_ write: StateObject, _ metadata: StateValue?) -> StateObject {
    guard metadata == nil, write["crdt_type"] == nil, write["value"]?.objectValue != nil else { return write }
    return write.setting("crdt_type", to: "map")
  }

  /// Makes a write with a base conditional wherever merging would lose another agent's change.
  ///
  /// Counters and sets always merge. A map merges unless both sides changed the same field.
  func protecting(_ write: StateObject) async -> StateObject {
    let metadata = await metadata(write)
    let typed = MCPToolCall.typed(write, metadata)
    guard write["if_revision"] == nil, let base = write["base"], let key = write["state_key"] else { return typed }
    let conditional = write.removing("base").setting("if_revision", to: base)
    guard let metadata else { return await lastChange(of: key, since: base)?["deleted"] == true ? conditional : typed }
    guard let revision = metadata["revision"]?.intValue,
      let seen = MCPTool.integer(base) ?? base.stringValue.flatMap({ Cursor($0)?.revision })
    else { return write }
    switch metadata["crdt_type"] {
    // The base stays, so that the swarm checks its epoch and that it is not in the future.
    case "register": return revision <= seen ? write.setting("if_revision", to: .int(revision)) : conditional
    case "map" where revision > seen: return await hasFieldConflict(write, key, since: base) ? conditional : write
    default: return write
    }
  }

  private func hasFieldConflict(_ write: StateObject, _ key: StateValue, since base: StateValue) async -> Bool {
    guard let new = write["value"]?.objectValue,
      let read = await backend.get("state", key.queryText, query: ["at": base.queryText])?["value"]?.objectValue,
      let now = await backend.get("state", key.queryText)?["value"]?.objectValue
    else { return false }
    return Set((new.fields + read.fields).map(\.name)).contains { name in
      new[name] != read[name] && now[name] != read[name] && new[name] != now[name]
    }
  }

  private func lastChange(of key: StateValue, since seen: StateValue) async -> StateValue? {
    let page = await backend.get("changes", query: ["since": seen.queryText, "prefix": key.queryText, "as": "delta"])
    return page?["changes"]?.arrayValue?.first { $0["state_key"] == key }
  }

  /// Adds to a failed condition what changed, so that the model can decide without another read.
  func explaining(_ failure: MCPFailure, of arguments: StateValue) async -> MCPFailure {
    guard failure.code == "condition_failed" else { return failure }
    for write in [arguments] + (arguments["writes"]?.arrayValue ?? []) {
      guard let key = write["state_key"], let seen = write["if_revision"] ?? write["base"],
        let change = await lastChange(of: key, since: seen), let revision = change["revision"]?.intValue
      else { continue }
      var explained = failure
      if MCPTool.integer(seen) == 0, change["deleted"] != true {
        // The caller wanted a new key. It is not told the revision with which it could take this one over.
        let author = change["agent_id"]?.stringValue ?? "another agent"
        let time = change["timestamp"]?.stringValue.map { " at \($0)" } ?? ""
        explained.detail =
          "the key already exists: \(author) wrote it\(time). Use another key, or read it and agree with \(author)"
      } else {
        explained.notes = failure.notes.setting("changed", to: change)
        explained.detail = """
          the value has changed since you read it. Review "changed" in this error. If your edit still applies, \
          write with if_revision \(change["deleted"] == true ? 0 : revision)
          """
      }
      return explained
    }
    return failure
  }
}
