package import MoaiCRDT

extension ReplicaDelta {
  /// `{replica?, n, base?, seen?, previous_hash, timestamp, logical?, ops: [{state_key, ops or delete, …}], hash?}`; a `hash` that is given must be the
  /// delta's, so that nothing was lost on the way.
  ///
  /// - Parameters:
  ///   - replica: whose it is; nil: the field says so.
  ///   - epoch: where a `base` that is a plain number counts; nil: it must be a cursor.
  ///   - previous: the delta before it in the same request. Its hash is the default for `previous_hash`.
  package init(
    json: StateValue, of replica: ReplicaID? = nil, in epoch: Epoch? = nil, after previous: ReplicaDelta? = nil,
    at place: JSONPointer
  ) throws(WireError) {
    let fields = try WireObject(
      json, at: place,
      allowing: [
        "replica", "n", "last", "base", "seen", "previous_hash", "timestamp", "logical", "ops", "hash",
      ])
    var seen: [(ReplicaID, UInt64)] = []
    if let given = try fields.optionalObject("seen") {
      for field in given.object.fields {
        guard let id = Epoch(digits: field.name.string.utf8[...]), case .int(let number) = field.value, number > 0
        else {
          throw WireError(
            given.place.appending(field.name.string),
            "the key must be a replica id (16 hexadecimal digits), and the value must be a positive integer")
        }
        seen.append((ReplicaID(id.rawValue), UInt64(number)))
      }
    }
    var writes: [KeyWrite] = []
    for (value, place) in try fields.elements("ops") ?? [] { writes.append(try KeyWrite(delta: value, at: place)) }
    let named = fields.optional("replica") == nil ? nil : try fields.replica()
    guard let id = replica ?? named, named.map({ $0 == id }) ?? true else {
      throw WireError(place.appending("replica"), "must be the same replica id as in the URL")
    }
    let previousHash =
      if let previous, fields.optional("previous_hash") == nil { previous.hash } else {
        try fields.hash("previous_hash")
      }
    self.init(
      replica: id, first: try fields.number("n"), base: try fields.base(in: epoch), seen: VectorClock(seen),
      previousHash: previousHash, timestamp: try fields.timestamp(), writes: writes)
    if fields.optional("hash") != nil, try fields.hash("hash") != hash {
      throw WireError(place.appending("hash"), "does not match the delta, which may have been changed in transit")
    }
  }
}

extension WireObject {
  fileprivate func base(in epoch: Epoch?) throws(WireError) -> Cursor? {
    guard case .revision(let revision)? = try reference("base") else { return try optionalCursor("base") }
    guard let epoch else { throw WireError(place.appending("base"), "must be a cursor") }
    return Cursor(epoch: epoch, revision: revision)
  }
}

extension KeyWrite {
  /// A write of a delta, as its JSON in a log: `{state_key, ops or delete: true, value_of?, crdt_type?, strategy?}`.
  fileprivate init(delta json: StateValue, at place: JSONPointer) throws(WireError) {
    let fields = try WireObject(
      json, at: place, allowing: ["state_key", "ops", "delete", "value_of", "crdt_type", "strategy"])
    let content: Content
    if try fields.flag("delete") {
      content = .delete
    } else {
      let operations = try StateOperation.list(
        json: try fields.required("ops"), at: place.appending("ops"), allowsShares: true)
      if let type = try fields.choice("value_of", of: CRDTType.self) {
        content = .value(type, operations)
      } else {
        content = .operations(operations)
      }
    }
    self.init(
      key: try fields.key(), content: content, declaredType: try fields.choice("crdt_type", of: CRDTType.self),
      strategy: try fields.choice("strategy", of: KeyStrategy.self))
  }
}

extension DeltaRefusal {
  package init(answer fields: WireObject) throws(WireError) {
    if try fields.text("code").string == "clock_ahead" {
      self = .clockAhead(try fields.timestamp(), journalTime: try fields.instant("journal_time"))
      return
    }
    guard case .state(let refusal) = try Refusal(answer: fields) else {
      throw WireError(
        fields.place.appending("code"),
        "the hub rejected the write with an unexpected error code; check that the hub and this client have the same version"
      )
    }
    self = .state(refusal)
  }
}

extension ReplicaOutcome {
  /// `{merged: [key…]}`, `{kept: refusal}`, `{reserved: right}`, `{closed}`, `{resolved}` or `{announced}`.
  package init(answer fields: WireObject) throws(WireError) {
    if fields.optional("merged") != nil {
      self = .merged(
        StateOutcome(keys: try fields.list("merged") { fields throws(WireError) in try KeyResult(answer: fields) }))
    } else if let kept = try fields.optionalObject("kept") {
      self = .kept(try DeltaRefusal(answer: kept))
    } else if let reserved = try fields.optionalObject("reserved") {
      self = .reserved(try reserved.right())
    } else if try fields.flag("closed") {
      self = .closed
    } else if try fields.flag("resolved") {
      self = .resolved
    } else if try fields.flag("announced") {
      self = .announced
    } else {
      throw WireError(
        fields.place,
        "the hub's response to a replica request is not valid; check that the hub and this client have the same version"
      )
    }
  }
}
