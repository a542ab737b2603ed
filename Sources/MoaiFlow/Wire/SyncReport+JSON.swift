import MoaiCRDT

extension SyncReport {
  package static let answered: [JSONSchema.Field] = [
    .key, .number("asked").required, .number("quorum").required, .texts("responders").required,
    .list("missing", [.agent, .text("reason").required]).required, .list("conflicts", Contribution.answered).required,
    .list("contributions", Contribution.answered).required, .list("discarded", Overwritten.answered).required,
    .record("result", StateReading.answered).orNull.required, .revision, .number("duration_ms").required,
    .list("copies", Copy.form.answered).required, .list("lost", LostEdit.form.answered).required,
  ]

  /// The report of rule §5.1: `{state_key, asked, quorum, responders, missing: [{agent_id, reason}], conflicts,
  /// contributions, discarded: [{agent_id, revision}], result: reading or null, revision, duration_ms, copies, lost}`.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("state_key", .string(key.name))
    fields.add("asked", integer: asked)
    fields.add("quorum", integer: quorum)
    fields.add("responders", .array(responders.map { .string($0.name) }))
    let missing = missing.sorted { $0.key < $1.key }.map { agent, reason in
      var fields = WireFields()
      fields.add("agent_id", .string(agent.name))
      fields.add("reason", text: reason.description)
      return fields.json
    }
    fields.add("missing", .array(missing))
    fields.add("conflicts", .array(conflicts.map(\.json)))
    fields.add("contributions", .array(contributions.map(\.json)))
    fields.add("discarded", .array(discarded.map(\.json)))
    fields.add("result", result?.json ?? .null)
    fields.add("revision", integer: revision)
    fields.add("duration_ms", integer: duration.milliseconds)
    fields.add("copies", .array(copies.map { Copy.form.json(of: $0) }))
    fields.add("lost", .array(lost.map { LostEdit.form.json(of: $0) }))
    return fields.json
  }
}

extension SyncReport.Contribution {
  fileprivate static let answered: [JSONSchema.Field] = [
    .agent, .list("ops", StateOperation.answered), .anything("value"),
    .text("fate", of: ["merged", "already_there", "without_base", "refused", "failed"]).required, .number("revision"),
    .text("reason"),
  ]

  /// `{agent_id, ops or value, fate, revision?, reason?}`.
  var json: StateValue {
    var fields = WireFields()
    fields.add("agent_id", .string(agent.name))
    switch content {
    case .operations(let operations): fields.add("ops", .array(operations.map(\.json)))
    case .value(let value): fields.add("value", value)
    case .nothing: break
    }
    switch fate {
    case .merged(let revision):
      fields.add("fate", "merged")
      fields.add("revision", integer: revision)
    case .alreadyThere: fields.add("fate", "already_there")
    case .withoutBase: fields.add("fate", "without_base")
    case .refused: fields.add("fate", "refused")
    case .failed: fields.add("fate", "failed")
    }
    if let reason { fields.add("reason", text: reason) }
    return fields.json
  }
}

extension SyncReport.Copy {
  private var reason: String? { problem?.description }

  static let form = JSONRecord<SyncReport.Copy>(
    .field("copy_id", \.id, .copyID), .field("agent_id", \.agent, .author), .field("agrees", \.agrees, .flag),
    .optional("reason", \.reason, .string)
  ) { id, agent, _, reason in SyncReport.Copy(id: id, agent: agent, problem: reason.map(MissingReason.declined)) }
}
