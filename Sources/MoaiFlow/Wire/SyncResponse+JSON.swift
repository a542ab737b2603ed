import MoaiCRDT

extension SyncResponse {
  /// `{base, ops}`, `{base?, value, timestamp?, logical?}`, `{share}`, or none of them if the agent has nothing new.
  package var fields: WireFields {
    var fields = WireFields()
    fields.add("base", base?.json)
    switch content {
    case .operations(let operations):
      if let share { fields.add("share", .int(share)) } else { fields.add("ops", .array(operations.map(\.json))) }
    case .value(let value): fields.add("value", value)
    case .nothing: break
    }
    if let timestamp { fields.add(timestamp) }
    return fields
  }

  package init(fields: WireObject) throws(WireError) {
    let base = try fields.reference("base")
    let content: Content
    switch (fields.object["ops"], fields.object["value"], fields.optional("share")) {
    case (let ops?, nil, nil):
      guard base != nil else {
        throw WireError(
          fields.place.appending("base"), "the field is missing; with ops, set it to the revision that you last read")
      }
      content = .operations(try StateOperation.list(json: ops, at: fields.place.appending("ops")))
    case (nil, let value?, nil): content = .value(value)
    case (nil, nil, _?): content = .operations([.share(try fields.integer("share"))])
    case (nil, nil, nil): content = .nothing
    case (_, _, nil): throw WireError(fields.place.appending("value"), "cannot be combined with ops")
    default: throw WireError(fields.place.appending("share"), "cannot be combined with ops or value")
    }
    self.init(base: base, content, timestamp: try fields.optionalTimestamp())
  }
}
