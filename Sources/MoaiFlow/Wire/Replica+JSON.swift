import MoaiCRDT

extension ReplicaCommand: FacetCommand {
  var name: UTF8String { "replica" }
  var writes: [KeyWrite] { if case .delta(let delta) = self { delta.writes } else { [] } }

  var summary: String {
    switch self {
    case .delta(let delta):
      "replica \(delta.replica) #\(delta.first): " + delta.writes.map(\.summary).joined(separator: "; ")
    case .reserve(let replica, let key, let right): "reserve \(right) of \(key) for replica \(replica)"
    case .close(let replica): "close replica \(replica)"
    case .announce(let replica, let last): "has met replica \(replica) up to #\(last)"
    case .resolve(let replica, let first): "resolve #\(first) of replica \(replica)"
    }
  }

  /// `{delta}`, `{reserve: {replica, state_key, down, up}}`, `{close}`, `{resolve: {replica, n}}` or
  /// `{announce: {replica, n}}`.
  var json: StateValue {
    var fields = WireFields()
    switch self {
    case .delta(let delta): fields.add("delta", delta.json)
    case .reserve(let replica, let key, let right):
      var reserve = WireFields()
      reserve.add("replica", text: replica.description)
      reserve.add("state_key", .string(key.name))
      reserve.add(right)
      fields.add("reserve", reserve.json)
    case .close(let replica): fields.add("close", text: replica.description)
    case .resolve(let replica, let first):
      var resolve = WireFields()
      resolve.add("replica", text: replica.description)
      resolve.add("n", integer: first)
      fields.add("resolve", resolve.json)
    case .announce(let replica, let last):
      var announce = WireFields()
      announce.add("replica", text: replica.description)
      announce.add("n", integer: last)
      fields.add("announce", announce.json)
    }
    return fields.json
  }
}

extension ReplicaDelta {
  package static let answered = described(
    .text("replica").required, .number("last").required, .text("base"), .text("hash").required,
    .text("previous_hash").required, as: JSONSchema.open)
  /// What a request may have, whose path says of which replica it is.
  package static let asked = described(
    .text("replica"), .number("last"), .reference("base"), .text("hash"), .text("previous_hash"), as: JSONSchema.closed)

  private static func described(
    _ fields: JSONSchema.Field..., as object: ([JSONSchema.Field]) -> StateValue
  ) -> [JSONSchema.Field] {
    fields + [
      .number("n").required, .map("seen", of: ["type": "integer"]), .timestamp,
      .logical, .list("ops", of: object(KeyWrite.delta(object(StateOperation.answered)))),
    ]
  }

  /// `{replica, n, last, base?, seen?, previous_hash, hash, timestamp, logical?, ops: [{state_key, ops or delete, …}]}`.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("replica", text: replica.description)
    fields.add("n", integer: first)
    fields.add("last", integer: last)
    fields.add("base", base.map { .string(UTF8String($0.description)) })
    if !seen.isEmpty {
      var numbers = WireFields()
      for entry in seen.entries { numbers.add(UTF8String(entry.id.description), integer: entry.number) }
      fields.add("seen", numbers.json)
    }
    fields.add("previous_hash", text: Epoch(previousHash).description)
    fields.add("hash", text: Epoch(hash).description)
    fields.add(timestamp)
    fields.add("ops", .array(writes.map(\.json)))
    return fields.json
  }
}

extension ReplicaOutcome {
  static let answered: [JSONSchema.Field] = [
    .list("merged", KeyResult.answered), .record("kept", DeltaRefusal.answered),
    .record("reserved", CounterRight.answered), .flag("closed"), .flag("resolved"), .flag("announced"),
  ]
}

extension ReplicaOutcome: FacetOutcome {
  static let tag: UInt8 = 8

  var result: Outcome.Result { .replica(self) }
  var name: UTF8String { "replica" }
  var summary: String { if case .kept(let refusal) = self { "refused and kept: \(refusal)" } else { "applied" } }
  var hasWritten: Bool { if case .merged = self { true } else { false } }

  /// `{merged: [key…]}`, `{kept: {code, detail}}`, `{reserved: {down, up}}`, `{closed: true}`, `{resolved: true}`
  /// or `{announced: true}`.
  package var json: StateValue {
    var fields = WireFields()
    switch self {
    case .merged(let outcome): fields.add("merged", .array(outcome.keys.map(\.json)))
    case .kept(let refusal):
      fields.add("kept", refusal.fields.json)
    case .reserved(let right):
      var reserved = WireFields()
      reserved.add(right)
      fields.add("reserved", reserved.json)
    case .closed: fields.add("closed", true)
    case .resolved: fields.add("resolved", true)
    case .announced: fields.add("announced", true)
    }
    return fields.json
  }
}

extension ReplicaStatus {
  package static let form = JSONRecord<ReplicaStatus>(
    .field("replica", \.replica.rawValue, .hash), .field("agent_id", \.owner, .author),
    .field("accepted_to", \.accepted, .number), .field("hash", \.hash, .hash),
    .field("announced_to", \.announced, .number), .mark("only_announced", \.isOnlyAnnounced),
    .field("closed", \.isClosed, .flag), .field("last_seen", \.lastSeen, .instant),
    .field("recent", \.recent, .list(AcceptedDelta.form.form)), .field("refused", \.kept, .list(KeptDelta.form.form)),
    .field("more_refused", \.moreKept, .count, else: 0), .field("rights", \.rights, .rights)
  ) { replica, owner, accepted, hash, announced, isOnlyAnnounced, isClosed, lastSeen, recent, kept, moreKept, rights in
    ReplicaStatus(
      replica: ReplicaID(replica), owner: owner, isOnlyAnnounced: isOnlyAnnounced, accepted: accepted, hash: hash,
      announced: announced, isClosed: isClosed, lastSeen: lastSeen, recent: recent, kept: kept,
      moreKept: moreKept, rights: rights)
  }

  package var json: StateValue { ReplicaStatus.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try ReplicaStatus.form.read(fields) }
}

extension AcceptedDelta {
  fileprivate static let form = JSONRecord<AcceptedDelta>(
    .field("last", \.last, .number), .field("hash", \.hash, .hash)
  ) { AcceptedDelta(last: $0, hash: $1) }
}

extension JSONForm where Value == [StateKey: CounterRight] {
  /// An object with a field for each key.
  fileprivate static var rights: JSONForm {
    JSONForm(
      schema: JSONSchema.map(of: JSONSchema.open(CounterRight.answered)),
      write: { rights in
        var fields = WireFields()
        for (key, right) in rights { fields.add(key.name, right.json) }
        return fields.json
      },
      read: { json, place throws(WireError) in
        var rights: Value = [:]
        for field in try WireObject(answer: json, at: place).object.fields {
          let place = place.appending(field.name.string)
          let key = try JSONForm<StateKey>.key.read(.string(field.name), place)
          rights[key] = try WireObject(answer: field.value, at: place).right()
        }
        return rights
      })
  }
}

extension KeptDelta {
  package static let form = JSONRecord<KeptDelta>(
    .field(
      "delta", \.delta,
      JSONForm(schema: JSONSchema.open(ReplicaDelta.answered), write: \.json) { json, place throws(WireError) in
        try ReplicaDelta(json: json, at: place)
      }), .field("revision", \.revision, .integer), refusal
  ) { KeptDelta(delta: $0, revision: $1, refusal: $2) }

  /// `code`, `detail` and whatever belongs to them.
  private static let refusal = JSONMember<KeptDelta, DeltaRefusal>(
    answered: DeltaRefusal.answered.filter { $0.name != "revision" }, asked: [],
    write: { $1.add($0.refusal.fields) }, read: DeltaRefusal.init(answer:))

  package var json: StateValue { KeptDelta.form.json(of: self) }
}

extension DeltaRefusal {
  fileprivate static let answered = Refusal.answered + [.text("timestamp"), .logical, .text("journal_time")]

  /// `{code, detail, …}`.
  fileprivate var fields: WireFields {
    var fields = WireFields()
    fields.add("code", text: code)
    fields.add("detail", text: description)
    switch self {
    case .state(let refusal): fields.add(refusal.members)
    case .clockAhead(let timestamp, let journalTime):
      fields.add(timestamp)
      fields.add("journal_time", text: Timestamp(milliseconds: journalTime).rfc3339)
    }
    return fields
  }
}

extension WireFields {
  fileprivate mutating func add(_ right: CounterRight) {
    add("down", integer: right.down)
    add("up", integer: right.up)
  }
}

extension CounterRight {
  package static let answered: [JSONSchema.Field] = [.number("down").required, .number("up").required]

  /// `{down, up}`.
  package var json: StateValue { ["down": .int(down), "up": .int(up)] }
}
