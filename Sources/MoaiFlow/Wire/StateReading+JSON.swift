import MoaiCRDT

extension StateReading {
  package static let answered: [JSONSchema.Field] = [
    .key, .anything("value").required, .type, .strategy.required, .version, .revision, .cursor, .timestamp, .logical,
    .agent, .anything("siblings"),
  ]

  /// `{state_key, value, crdt_type, strategy, version, revision, cursor, timestamp, agent_id, siblings?}`. `revision` is
  /// the key's own, for `if_revision`; `cursor` is what the reader has seen, for `base`.
  package var json: StateValue { json(overwrote: nil) }

  /// The response to a read. A map or register also has the `base` for a document write.
  package var jsonWithBase: StateValue { json(overwrote: nil, base: type == .map || type == .register ? base : nil) }

  /// The response to a read of one path, whose part is the `value`.
  package func json(of part: DocumentPart, at path: DocumentPath) -> StateValue {
    let fields = json(overwrote: nil, base: part.base).objectValue ?? .empty
    return .object(
      fields.removing("siblings").setting("value", to: part.value).setting("path", to: StateValue("\(path)")))
  }

  /// - Parameter overwrote: whom the write overwrote that left it so.
  fileprivate func json(overwrote: StateValue?, base: DocumentBase? = nil) -> StateValue {
    // In the order of their names, in which they are sent.
    var fields = WireFields(room: 12)
    fields.add("agent_id", .string(agent.name))
    fields.add("base", base?.text.map { StateValue($0) })
    fields.add("crdt_type", text: type.rawValue)
    fields.add("cursor", text: cursor.description)
    if timestamp.logical > 0 { fields.add("logical", integer: timestamp.logical) }
    fields.add("overwrote", overwrote)
    fields.add("revision", integer: revision)
    fields.add("siblings", siblings)
    fields.add("state_key", .string(key.name))
    fields.add("strategy", text: strategy.rawValue)
    fields.add("timestamp", text: timestamp.rfc3339)
    fields.add("value", value)
    fields.add("version", integer: version)
    return fields.json
  }
}

extension KeyResult {
  /// What a write of one key is answered.
  package static let written: [JSONSchema.Field] = [
    .key, .anything("value"), .crdtType.orNull, .version, .revision, .cursor, overwrote, .strategy, .text("timestamp"),
    .logical, .text("agent_id"), .anything("siblings"),
  ]

  private static let overwrote = JSONSchema.Field.list("overwrote", Overwritten.answered).required

  /// Of several keys, each.
  package static let answered: [JSONSchema.Field] =
    [
      .key, .revision, .version, .flag("changed").required, overwrote,
    ] + DocumentResult.optionalFields

  /// The answer to a write: the key as it is now and whom the write overwrote, `[{agent_id, revision}]`.
  ///
  /// `reading`: the key after the write; nil if the write left it absent.
  package func json(reading: StateReading?, cursor: Cursor) -> StateValue {
    let overwrote = StateValue.array(overwrote.map(\.json))
    if let reading { return reading.json(overwrote: overwrote) }
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    fields.add("revision", integer: revision)
    fields.add("version", integer: version)
    fields.add("cursor", text: cursor.description)
    if revision == 0 {
      fields.add("value", .null)
      fields.add("crdt_type", .null)
    }
    fields.add("overwrote", overwrote)
    return fields.json
  }
}

extension Overwritten {
  static let answered: [JSONSchema.Field] = [.agent, .revision, .text("removal_blocked_by")]

  var json: StateValue {
    var fields = WireFields()
    fields.add("agent_id", .string(agent.name))
    fields.add("revision", integer: revision)
    fields.add("removal_blocked_by", removalBlockedBy.map { .string($0.name) })
    return fields.json
  }
}

extension KeyPage {
  /// `{keys: [{state_key, crdt_type, revision, version, agent_id, timestamp, value?}], next: string or null, revision, cursor}`.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("keys", .array(keys.map(\.json)))
    fields.add("next", next.map { .string($0.name) } ?? .null)
    fields.add("revision", integer: cursor.revision)
    fields.add("cursor", text: cursor.description)
    return fields.json
  }
}

extension KeyPage.Key {
  package static let answered: [JSONSchema.Field] = [
    .key, .type, .revision, .version, .agent, .timestamp, .logical, .anything("value"),
  ]

  var json: StateValue {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    fields.add("crdt_type", text: type.rawValue)
    fields.add("revision", integer: revision)
    fields.add("version", integer: version)
    fields.add("agent_id", .string(agent.name))
    fields.add(timestamp)
    fields.add("value", value)
    return fields.json
  }
}

extension KeyResult {
  /// `{state_key, revision, version, changed, overwrote}`, and the fields of a ``DocumentResult``.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    fields.add("revision", integer: revision)
    fields.add("version", integer: version)
    fields.add("changed", .bool(changed))
    fields.add("overwrote", .array(overwrote.map(\.json)))
    if let document { fields.add(DocumentResult.form.fields(of: document)) }
    return fields.json
  }
}
