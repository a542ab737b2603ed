package import MoaiCRDT
package import MoaiFlow

/// Makes the deltas of an offline replica, and the records of its folder, for tests and simulations.
///
/// A copy of the value behaves like a copy of the folder.
package struct ScriptedReplica: Sendable {
  package let agent: AgentID
  package let id: ReplicaID
  package private(set) var deltas: [ReplicaDelta] = []
  /// The base of the next writes. Nil until the replica has met the swarm.
  package var cursor: Cursor?
  /// The writes of other replicas that the next writes have seen.
  package var seen = VectorClock<ReplicaID>([])
  /// The number of the last write that the folder knows to be in the swarm.
  package var accepted: UInt64 = 0
  /// How many of the first deltas the folder no longer holds.
  package var discarded = 0

  package init(_ agent: AgentID, id: ReplicaID) {
    self.agent = agent
    self.id = id
  }

  package var last: UInt64 { deltas.last?.last ?? 0 }

  @discardableResult
  package mutating func write(_ writes: [KeyWrite], at timestamp: Timestamp) -> ReplicaDelta {
    let delta = ReplicaDelta(
      replica: id, first: last + 1, base: cursor, seen: seen, previousHash: deltas.last?.hash ?? 0,
      timestamp: timestamp, writes: writes)
    deltas.append(delta)
    return delta
  }

  /// Learns of another replica's writes, and of those that it has seen.
  package mutating func meet(_ other: ScriptedReplica) {
    let all = seen.merging(other.seen).merging(VectorClock([(other.id, other.last)]))
    seen = VectorClock(all.entries.filter { $0.id != id }.map { ($0.id, $0.number) })
  }

  /// The records of its folder, for the swarm `default`.
  package var records: [StoredRecord] {
    var head = ByteWriter()
    head.varint(0)
    head.string(agent.description)
    head.string(SwarmName.default.description)
    head.fixed64(id.rawValue)
    head.varint(last + 1)
    head.fixed64(deltas.last?.hash ?? 0)
    head.signed(deltas.last?.timestamp.milliseconds ?? 0)
    head.varint(UInt64(deltas.last?.timestamp.logical ?? 0))
    head.varint(accepted)
    head.bool(cursor != nil)
    if let cursor {
      head.fixed64(cursor.epoch.rawValue)
      head.varint(UInt64(cursor.revision))
    }
    // No forgotten deletions, former IDs or rights.
    for _ in 0..<3 { head.varint(0) }
    let log = deltas.dropFirst(discarded).map { delta in
      StoredRecord(.init(table: 1, id: withUnsafeBytes(of: delta.last.bigEndian) { Array($0) }), [0] + delta.encoded())
    }
    return [StoredRecord(.init(table: 0, id: [0]), head.bytes)] + log
  }
}
