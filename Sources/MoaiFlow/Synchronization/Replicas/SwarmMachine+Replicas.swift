import MoaiCRDT

extension SwarmMachine {
  /// Refuses a delta that no replica of ours would make: such bytes are not worth an entry.
  ///
  /// - Parameter valueLimits: the limits of each operation's value.
  func check(_ delta: ReplicaDelta, valueLimits: ValueLimits = .default) throws(SwarmError) {
    guard !delta.writes.isEmpty else { throw .invalid(field: "/deltas/ops", "must have at least one operation") }
    guard delta.writes.allSatisfy({ $0.base == nil && $0.condition == nil }) else {
      throw .invalid(field: "/deltas/ops", "a write of a delta cannot have a base of its own")
    }
    guard 1...ReplicaDelta.greatestNumber ~= delta.first, delta.numbers <= UInt64(ReplicaDelta.numberLimit) else {
      throw .invalid(
        field: "/deltas/ops",
        "one delta can have at most \(ReplicaDelta.numberLimit) operations and keys together, not \(delta.numbers)")
    }
    if let base = delta.base, base.epoch == epoch, base.revision > core.revision {
      throw .futureRevision(base.revision, head: core.revision)
    }
    // The settings of the swarm may be stricter; what they refuse is kept, so that the deltas behind it go on.
    for operation in delta.writes.flatMap(\.operations) {
      guard let value = operation.value else { continue }
      var limits = valueLimits
      // A field or an element is one level inside the key's value.
      if operation.type != .register { limits.depth -= 1 }
      do { try limits.check(value) } catch { throw .invalid(field: "/deltas/ops", "\(error)") }
    }
    if let refusal = core.replicas.fullness(for: delta) { throw .refused(.replica(refusal)) }
  }
}

extension SwarmState {
  func replicaStatus(of replica: ReplicaID) -> ReplicaStatus? {
    replicas.replicas.slot(of: replica).map { status(in: $0) }
  }

  /// All of them, in the order of their ids.
  func replicaStatuses() -> [ReplicaStatus] {
    replicas.replicas.rows.indices.map { status(in: $0) }.sorted { $0.replica < $1.replica }
  }

  private func status(in slot: Int) -> ReplicaStatus {
    let row = replicas.replicas[slot]
    let replica = replicas.replicas.id(of: slot)
    var rights: [StateKey: CounterRight] = [:]
    for key in row.record.rights {
      guard let place = state.keys.slot(of: key),
        case .counter(let counter) = state.keys[place].record.contents
      else { continue }
      rights[key] = counter.rights[replica]
    }
    let listed = row.record.listed
    return ReplicaStatus(
      replica: replica, owner: agents[row.record.owner], isOnlyAnnounced: row.record.isOnlyAnnounced,
      accepted: row.record.accepted, hash: row.record.hash, announced: row.record.announced,
      isClosed: row.record.isClosed, lastSeen: row.record.lastSeen, recent: row.record.recent, kept: listed,
      moreKept: row.record.kept.count - listed.count, rights: rights)
  }
}

extension ReplicaTable {
  /// Why a delta is not worth an entry now: too much waits already that rules have refused.
  func fullness(for delta: ReplicaDelta, bytes: Int = ReplicaRecord.keptByteLimit) -> ReplicaRefusal? {
    guard let slot = replicas.slot(of: delta.replica) else { return nil }
    let record = replicas[slot].record
    guard !record.isClosed, delta.first > record.accepted else { return nil }
    guard record.kept.count >= ReplicaRecord.keptLimit || record.keptBytes >= bytes else { return nil }
    return .tooManyKept(delta.replica, limit: record.kept.count)
  }

  /// Why a command can never be taken any more; nil: that depends on what comes before it.
  func permanentRefusal(of command: ReplicaCommand) -> ReplicaRefusal? {
    guard case .delta(let delta) = command, let slot = replicas.slot(of: delta.replica) else { return nil }
    let record = replicas[slot].record
    return record.isClosed ? .closed(delta.replica, accepted: record.accepted) : nil
  }
}

extension ReplicaDelta {
  /// The same delta is the same command, however often it is sent; another one under the same number is not.
  package var commandID: CommandID { CommandID(high: replica.rawValue, low: hash) }

  func entry(by author: AgentID, via: AgentID?) -> Entry {
    let request = Request(author: author, via: via, id: commandID, body: .replica(.delta(self)))
    return Entry(
      author: author, via: via, id: commandID, requestHash: request.hash(), command: .replica(.delta(self))
    )
  }
}

extension StateOperation {
  /// The value that the operation carries.
  var value: StateValue? {
    switch self {
    case .add(let value), .remove(let value), .put(_, let value), .assign(let value): value
    case .increment, .share, .removeField: nil
    }
  }
}
