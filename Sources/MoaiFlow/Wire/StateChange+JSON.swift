import MoaiCRDT

/// What stands in a change: what turns the reader's value into the value now, or the value now.
package enum ChangeForm: String, Sendable, Hashable, CaseIterable {
  /// `delta: {ops: […]}`, or `{replace: value}` where the whole value has to be sent.
  case delta
  /// `value`.
  case value
}

extension StateChange.Content {
  package static let answered: [JSONSchema.Field] = [
    .record("delta", [.list("ops", StateOperation.answered), .anything("replace")]), .flag("deleted"),
  ]
}

extension StateChange {
  package static let answered: [JSONSchema.Field] =
    [.key, .revision, .agent, .timestamp, .logical, .type, .anything("value")] + Content.answered + [
      .anything("siblings"), .list("origins", of: JSONSchema.orNull(JSONSchema.open(WriteOrigin.answered))),
    ]

  /// `{state_key, revision, agent_id, timestamp, crdt_type, value or delta, deleted?, siblings?}`.
  package func json(as form: ChangeForm) -> StateValue {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    fields.add("revision", integer: revision)
    fields.add("agent_id", .string(agent.name))
    fields.add(timestamp)
    fields.add("crdt_type", text: type.rawValue)
    switch content {
    case .deleted: fields.add("deleted", true)
    case .value(let value) where form == .value: fields.add("value", value)
    case .value(let value): fields.add("delta", ["replace": value])
    case .operations(let operations): fields.add("delta", ["ops": .array(operations.map(\.json))])
    }
    fields.add("siblings", siblings)
    fields.add("origins", origins.map { .array($0.map { $0?.json ?? .null }) })
    return fields.json
  }
}

extension WriteOrigin {
  fileprivate static let answered: [JSONSchema.Field] = [.agent, .timestamp, .logical, .revision]

  /// `{agent_id, timestamp, revision}`.
  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add("agent_id", .string(agent.name))
    fields.add(timestamp)
    fields.add("revision", integer: revision)
    return fields.json
  }
}

extension ReplicaProgress {
  fileprivate static let answered: [JSONSchema.Field] = [
    .text("replica").required, .number("accepted_to").required, .number("announced_to").required,
    .flag("closed").required,
  ]

  /// `{replica, accepted_to, announced_to, closed}`.
  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add("replica", text: replica.description)
    fields.add("accepted_to", integer: accepted)
    fields.add("announced_to", integer: announced)
    fields.add("closed", .bool(isClosed))
    return fields.json
  }
}

extension ChangesPage {
  package static let answered: [JSONSchema.Field] = [
    .list("changes", StateChange.answered).required, .number("head").required, .flag("more").required, .text("next"),
    .number("revision"), .text("cursor"), .flag("snapshot").required, .number("began"), .flag("continued"),
    .list("replicas", ReplicaProgress.answered),
  ]

  /// `{changes, head, more, next? (only when more), revision and cursor (only when not more), snapshot, began? (only
  /// of a snapshot)}`.
  package func json(as form: ChangeForm) -> StateValue { fields(as: form).json }

  /// The same for a query with origins. It adds `began`, `continued: true` of a page that goes on with a pass, and
  /// `replicas`.
  package func json(withOriginsAs form: ChangeForm) -> StateValue {
    var fields = fields(as: form)
    if !isSnapshot { fields.add("began", integer: began) }
    if !isFirst { fields.add("continued", true) }
    fields.add("replicas", .array(replicas.map(\.json)))
    return fields.json
  }

  private func fields(as form: ChangeForm) -> WireFields {
    var fields = WireFields()
    fields.add("changes", .array(changes.map { $0.json(as: form) }))
    fields.add("head", integer: head)
    fields.add("more", .bool(hasMore))
    fields.add("next", next.map { .string(UTF8String($0.description)) })
    fields.add("revision", cursor.map { .int($0.revision) })
    fields.add("cursor", cursor.map { .string(UTF8String($0.description)) })
    fields.add("snapshot", .bool(isSnapshot))
    if isSnapshot { fields.add("began", integer: began) }
    return fields
  }
}

extension ChangeBatch {
  /// One message of a stream: `{revision, cursor, agent_id, timestamp, changes}` for an entry. What was missed has no
  /// author, `snapshot: true` where it replaces, and `cursor` and `revision` only on the last page.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("revision", cursor.map { .int($0.revision) })
    fields.add("cursor", cursor.map { .string(UTF8String($0.description)) })
    fields.add("agent_id", agent.map { .string($0.name) })
    if let timestamp { fields.add(timestamp) }
    fields.add("changes", .array(changes.map { $0.json(as: .delta) }))
    if isSnapshot { fields.add("snapshot", true) }
    return fields.json
  }
}
