import MoaiCRDT

extension SwarmStatus {
  package static let answered: [JSONSchema.Field] =
    [
      .text("swarm").required, .text("epoch").required, .revision, .cursor, .number("horizon").required,
      .number("checkpoint").required, .number("keys").required, .text("chain").required,
    ] + SwarmSettings.answered

  /// Where the swarm stands, with its settings:
  /// `{swarm, epoch, revision, cursor, horizon, checkpoint, keys, chain, policies, limits}`.
  package func json(settings: SwarmSettings) -> StateValue {
    var fields = settings.fields
    fields.add("swarm", .string(name.name))
    fields.add("epoch", text: epoch.description)
    fields.add("revision", integer: revision)
    fields.add("cursor", text: cursor.description)
    fields.add("horizon", integer: horizon)
    fields.add("checkpoint", integer: checkpoint)
    fields.add("keys", integer: keys)
    fields.add("chain", text: Epoch(chain).description)
    return fields.json
  }
}
