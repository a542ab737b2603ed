package import MoaiCRDT

extension WriteRequest {
  /// Fields of a whole value's write.
  package static let valueFields: Set<UTF8String> = [
    "value", "crdt_type", "strategy", "base", "replace", "share", "if_revision",
  ]
  /// Fields of a write by operations.
  package static let operationFields: Set<UTF8String> = ["ops", "base", "if_revision", "crdt_type", "strategy"]
  /// The fields that a write of a batch can have, whatever its kind.
  private static let batchFields = valueFields.union(operationFields).union(DocumentWrite.fieldNames)
    .union(["state_key", "delete"])

  /// A whole value: `{value, crdt_type?, strategy?, base?, replace?, share?, if_revision?}`.
  package init(value fields: WireObject, of key: StateKey) throws(WireError) {
    let content: Content
    if fields.object["share"] != nil {
      guard fields.object["value"] == nil, try !fields.flag("replace") else {
        throw WireError(fields.place.appending("share"), "cannot be combined with value or replace")
      }
      content = .share(try fields.integer("share"))
    } else {
      content = .value(try fields.required("value"), replacing: try fields.flag("replace"))
    }
    self.init(
      key, content, base: try fields.reference("base"), ifRevision: try fields.reference("if_revision"),
      type: try fields.choice("crdt_type", of: CRDTType.self),
      strategy: try fields.choice("strategy", of: KeyStrategy.self))
  }

  /// Operations: `{ops, base?, if_revision?, crdt_type?, strategy?}`.
  package init(operations fields: WireObject, of key: StateKey) throws(WireError) {
    let operations = try StateOperation.list(json: try fields.required("ops"), at: fields.place.appending("ops"))
    self.init(
      key, .operations(operations), base: try fields.reference("base"), ifRevision: try fields.reference("if_revision"),
      type: try fields.choice("crdt_type", of: CRDTType.self),
      strategy: try fields.choice("strategy", of: KeyStrategy.self))
  }

  /// One write of a batch: `{state_key, ops or value or share or delete: true or merge or edits, …}`, or a check.
  package init(json: StateValue, at place: JSONPointer) throws(WireError) {
    if json["check"] != nil {
      try self.init(check: json, at: place)
      return
    }
    let all = try WireObject(json, at: place, allowing: WriteRequest.batchFields)
    guard let key = try all.name("state_key", StateKey.init) else {
      throw WireError(place.appending("state_key"), "the field is missing")
    }
    let kinds = ["ops", "value", "share", "delete", "merge", "edits"].filter { all.object[$0] != nil }
    guard kinds.count == 1, let kind = kinds.first else {
      throw WireError(place, "must have exactly one of the fields ops, value, share, delete, merge and edits")
    }
    func fields(_ names: Set<UTF8String>) throws(WireError) -> WireObject {
      try WireObject(json, at: place, allowing: names.union(["state_key"]))
    }
    switch kind {
    case "ops": try self.init(operations: fields(WriteRequest.operationFields), of: key)
    case "merge", "edits": try self.init(document: fields(DocumentWrite.fieldNames), of: key)
    case "delete":
      let fields = try fields(["delete", "base", "if_revision"])
      guard try fields.flag("delete") else { throw WireError(place.appending("delete"), "must be true") }
      self.init(
        key, .delete, base: try fields.reference("base"), ifRevision: try fields.reference("if_revision"))
    default: try self.init(value: fields(WriteRequest.valueFields), of: key)
    }
  }

  /// A check: `{state_key, path?, check}`.
  package init(check json: StateValue, at place: JSONPointer) throws(WireError) {
    let fields = try WireObject(json, at: place, allowing: ["state_key", "path", "check"])
    self.init(try fields.key(), change: .check(try DocumentCheck(fields: fields)))
  }

  /// One write of a batch, as ``init(json:at:)`` reads it.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    switch change {
    case .document(let write): fields.add(write.fields)
    case .copyEdit(let edit): fields.add(edit.merging.fields)
    case .check(let check): fields.add(check.fields)
    case .planned(let write): return write.json
    case .plain(.operations(let operations)): fields.add("ops", .array(operations.map(\.json)))
    case .plain(.value(let value, let replacing)):
      fields.add("value", value)
      if replacing { fields.add("replace", true) }
    case .plain(.share(let share)): fields.add("share", .int(share))
    case .plain(.delete): fields.add("delete", true)
    }
    fields.add("base", base?.json)
    fields.add("if_revision", ifRevision?.json)
    fields.add("crdt_type", type.map { .string(UTF8String($0.rawValue)) })
    fields.add("strategy", strategy.map { .string(UTF8String($0.rawValue)) })
    return fields.json
  }
}

extension RevisionReference {
  package var json: StateValue {
    switch self {
    case .revision(let revision): .int(revision)
    case .cursor(let cursor): .string(UTF8String(cursor.description))
    }
  }
}

extension RewindRequest {
  /// Reads `agent_id` with `since` or `last`, or `revision`, and `state_key`, `keys` and `partial`.
  package init(fields: WireObject) throws(WireError) {
    let undoKey = try fields.name("state_key") { name throws(NameError) in try StateKey(name) }
    let isLast = try fields.flag("last")
    if isLast, undoKey == nil { throw WireError(fields.place.appending("state_key"), "is required with last") }
    if undoKey != nil {
      for name in ["since", "keys", "partial"] + (isLast ? ["revision"] : []) where fields.optional(name) != nil {
        throw WireError(fields.place.appending(name), "cannot be combined with \(isLast ? "last" : "state_key")")
      }
      guard isLast || fields.optional("revision") != nil else {
        throw WireError(
          fields.place.appending("last"), "must be true with state_key, unless you give an undo's revision")
      }
    }
    let target: Target
    if let revision = try fields.reference("revision") {
      guard fields.optional("agent_id") == nil, fields.optional("since") == nil else {
        throw WireError(
          fields.place.appending("revision"),
          "cannot be combined with agent_id or since; to record who requests the rewind, use the author field")
      }
      target = .revision(revision)
    } else {
      guard let agent = try fields.name("agent_id", { name throws(NameError) in try AgentID(name) }) else {
        throw WireError(
          fields.place.appending("agent_id"),
          "the field is missing; to undo an agent's changes, give \"agent_id\" and \"since\". To undo one change, give \"revision\""
        )
      }
      guard let since = isLast ? .revision(0) : try fields.reference("since") else {
        throw WireError(fields.place.appending("since"), "the field is missing")
      }
      target = .agent(agent, since: since)
    }
    var keys: [GlobPattern] = []
    for (value, place) in try fields.elements("keys") ?? [] {
      keys.append(GlobPattern(try WireObject.text(value, place).string))
    }
    self.init(target, keys: keys, isPartial: try fields.flag("partial"))
    self.undoKey = undoKey
  }
}

extension RewindRequest {
  /// As ``init(fields:)`` reads it.
  package var fields: WireFields {
    var fields = WireFields()
    switch target {
    case .agent(let agent, let since):
      fields.add("agent_id", .string(agent.name))
      if undoKey == nil { fields.add("since", since.json) } else { fields.add("last", true) }
    case .revision(let revision): fields.add("revision", revision.json)
    }
    fields.add("state_key", undoKey.map { .string($0.name) })
    if !keys.isEmpty { fields.add("keys", .array(keys.map { .string($0.text) })) }
    if isPartial { fields.add("partial", true) }
    return fields
  }
}

extension WriteRequest {
  /// The same write under another condition.
  package func with(condition: RevisionReference?) -> WriteRequest {
    WriteRequest(key, change: change, base: base, ifRevision: condition, type: type, strategy: strategy)
  }
}
