import MoaiCRDT

extension RewindTarget: CustomStringConvertible {
  public var description: String {
    switch self {
    case .agent(let agent, let since): "\(agent) since \(since)"
    case .revision(let revision): "of revision \(revision)"
    }
  }

  static let answered: [JSONSchema.Field] = [.text("agent_id"), .number("since"), .number("revision")]

  var fields: WireFields {
    var fields = WireFields()
    switch self {
    case .agent(let agent, let since):
      fields.add("agent_id", .string(agent.name))
      fields.add("since", integer: since)
    case .revision(let revision): fields.add("revision", integer: revision)
    }
    return fields
  }
}

extension RewindCommand {
  static let answered =
    RewindTarget.answered + [
      .texts("keys"), .flag("partial"), .number("planned_at").required, .list("effects", KeyRewind.answered).required,
    ]

  /// In a log: `{agent_id and since, or revision, keys?, partial?, planned_at, effects: [{state_key, removed?,
  /// restored?, delete?, create?, writes?, staying?}]}`.
  var json: StateValue {
    var fields = target.fields
    if !keys.isEmpty { fields.add("keys", .array(keys.map { .string($0.text) })) }
    if isPartial { fields.add("partial", true) }
    fields.add("planned_at", integer: plannedAt)
    fields.add("effects", .array(effects.map(\.json)))
    return fields.json
  }
}

extension KeyRewind {
  fileprivate static let answered: [JSONSchema.Field] = [
    .key, .number("removed"), .list("restored", RestoredWrite.answered), .list("shares", RestoredShare.answered),
    .flag("delete"), .text("create"), .list("writes", KeyWrite.answered),
    .list("staying", of: JSONForm<Revision>.integer.schema),
  ]

  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    switch effect {
    case .none, .staysDeleted: break
    case .parts(let removed, let restored):
      fields.add("removed", integer: removed.count)
      fields.add("restored", .array(restored.map(\.json)))
    case .shares(let shares): fields.add("shares", .array(shares.map(\.json)))
    case .delete: fields.add("delete", true)
    case .writes(let writes): fields.add("writes", .array(writes.map(\.json)))
    case .create(let type, _, let restored, let shares):
      fields.add("create", text: type.rawValue)
      fields.add("restored", .array(restored.map(\.json)))
      if !shares.isEmpty { fields.add("shares", .array(shares.map(\.json))) }
    }
    if !staying.isEmpty { fields.add("staying", .array(staying.map { .int($0) })) }
    return fields.json
  }
}

extension RestoredWrite {
  fileprivate static let answered: [JSONSchema.Field] = [
    .text("field"), .anything("element"), .anything("value"), .agent, .timestamp, .logical, .revision,
  ]

  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add(KeyExplanation.Part(part))
    if case .element = part {} else { fields.add("value", value) }
    fields.add("agent_id", .string(agent.name))
    fields.add(timestamp)
    fields.add("revision", integer: origin)
    return fields.json
  }
}

extension RestoredShare {
  fileprivate static let answered: [JSONSchema.Field] = [.agent, .number("share").required]

  fileprivate var json: StateValue {
    ["agent_id": .string(agent.name), "share": .int(share)]
  }
}

extension WireFields {
  /// `field` or `element`; nothing for a value that has no parts.
  mutating func add(_ part: KeyExplanation.Part) {
    switch part {
    case .whole: break
    case .field(let name): add("field", .string(name))
    case .element(let element): add("element", element)
    }
  }
}

extension RewindReport {
  package static let form = JSONRecord<RewindReport>(
    .nullable("revision", \.revision, .integer), .field("planned_at", \.plannedAt, .integer),
    .field("entries", \.entries, .count), .field("changes", \.changes, .list(Change.form.form)),
    .field("unchanged", \.unchanged, .list(.key)), .field("blocked", \.blocked, .list(Blocked.form.form)),
    .field("dependents", \.dependents, .list(Dependent.form.form)),
    .field("dependent_count", \.dependentCount, .count)
  ) {
    RewindReport(
      revision: $0, plannedAt: $1, entries: $2, changes: $3, unchanged: $4, blocked: $5, dependents: $6,
      dependentCount: $7)
  }
  .adding(\.staying) { .some("staying", $0, Staying.form.form) }
  .adding(\.stayingCount) { .field("staying_count", $0, .count, else: 0) }
  .adding(\.conflicts) { .some("conflicts", $0, MergeConflict.form.form) }

  package var json: StateValue { RewindReport.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try RewindReport.form.read(fields) }
}

extension RewindReport.Change {
  fileprivate static let form = JSONRecord<RewindReport.Change>(
    .field("state_key", \.key, .key), .field("crdt_type", \.type, .word), .field("entries", \.entries, .count),
    .content(\.content), value("before", \.before), value("after", \.after)
  ) { RewindReport.Change(key: $0, type: $1, entries: $2, content: $3, before: $4, after: $5) }
  .adding(\.patch) { .some("patch", $0, DocumentChange.form.form) }
  .adding(\.combined) { .some("combined", $0, CombinedChange.form.form) }

  /// Bytes of a value that a report carries; a larger one is left out, and its `delta` says what changes.
  private static let valueBytes = 4096

  /// Null where the key is absent.
  private static func value(
    _ name: String, _ part: @escaping @Sendable (RewindReport.Change) -> StateValue?
  ) -> JSONMember<RewindReport.Change, StateValue?> {
    let given = JSONMember<RewindReport.Change, StateValue?>.nullable(name, part, .anything)
    return JSONMember(
      answered: given.asked, asked: given.asked,
      write: { change, fields in
        if (part(change)?.encodedSize ?? 0) <= valueBytes { given.write(change, &fields) }
      },
      read: { object throws(WireError) in
        // Operations change a key that is there, so null is its value.
        guard object.optional("delta")?["ops"] != nil else { return object.optional(name) }
        return object.object[name]
      })
  }
}

extension RewindReport.Blocked {
  fileprivate static let form = JSONRecord<RewindReport.Blocked>(
    .field("state_key", \.key, .key), .field("code", \.obstacle, .obstacle),
    .field("detail", \.reason, .string), .some("violations", \.violations, list: SchemaViolation.list)
  ) { key, obstacle, _, violations in RewindReport.Blocked(key: key, obstacle: obstacle, violations: violations) }
}

extension JSONForm where Value == RewindReport.Obstacle {
  fileprivate static var obstacle: JSONForm {
    JSONForm(schema: ["type": "string"], write: { StateValue($0.code) }) { json, place throws(WireError) in
      let code = try WireObject.text(json, place).string
      guard let obstacle = [.recreated, .bound, .tooLarge, .trimmed].first(where: { (one: Value) in one.code == code })
      else {
        throw WireError(
          place, "the rewind failed for a reason that this version does not know (\(code)); upgrade MoaiFlow")
      }
      return obstacle
    }
  }
}

extension RewindReport.Obstacle {
  /// A word from a closed list, for programs.
  public var code: String {
    switch self {
    case .recreated: "recreated"
    case .bound: "bound"
    case .tooLarge: "too_large"
    case .trimmed: "trimmed"
    }
  }
}

extension RewindReport.Staying {
  fileprivate static let form = JSONRecord<RewindReport.Staying>(
    .field("revision", \.revision, .integer), .field("agent_id", \.agent, .author), .field("state_key", \.key, .key),
    .field("detail", \.reason, .string)
  ) { RewindReport.Staying(revision: $0, agent: $1, key: $2, reason: $3) }
}

extension RewindReport.Dependent {
  fileprivate static let form = JSONRecord<RewindReport.Dependent>(
    .field("revision", \.revision, .integer), .field("agent_id", \.agent, .author), .field("state_key", \.key, .key)
  ) { RewindReport.Dependent(revision: $0, agent: $1, key: $2) }
}
