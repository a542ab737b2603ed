package import MoaiCRDT

/// The writes in the folder of an offline replica, as releases up to 0.8.0 stored them (docs/internals/Encoding.md).
///
/// The folder also has a cache of the swarm and of other replicas' writes. Nothing is lost with it, so it is not read.
package struct ReplicaFolder: Sendable {
  /// A delta that no checkpoint of the swarm was known to include.
  struct LoggedDelta: Sendable {
    let delta: ReplicaDelta
    let hash: UInt64
    /// Its names under the IDs that the replica has given up. A copy of the folder may still use them.
    let earlier: [EarlierName]

    init(_ delta: ReplicaDelta, earlier: [EarlierName]) {
      self.delta = delta
      hash = delta.hash
      self.earlier = earlier
    }

    var name: AcceptedDelta { AcceptedDelta(last: delta.last, hash: hash) }
  }

  struct EarlierName: Sendable {
    let replica: ReplicaID
    let delta: AcceptedDelta
  }

  private static let head = CheckpointRecord.Position(table: 0, id: [0])

  package let agent: AgentID
  package let swarm: SwarmName
  let id: ReplicaID
  /// The number of the last write that the swarm had confirmed in ``epoch``.
  let accepted: UInt64
  /// Nil if the replica has never fetched the swarm's changes.
  private(set) var epoch: Epoch?
  /// IDs that the replica has given up, and may not have closed yet.
  private(set) var formerIDs: [ReplicaID] = []
  /// Oldest first, without gaps.
  private(set) var log: [LoggedDelta] = []
  private(set) var refused: [KeptDelta] = []
  private(set) var doubtful: [ReplicaDelta] = []

  /// Whether the records are those of a copy or a collection, which use the same kind of store.
  package static func isStoreOfCopy(_ records: [StoredRecord]) -> Bool {
    [CopyLog.header, CollectionLog.header].contains { $0 == records.first?.position }
  }

  /// - Parameter records: in the order of ``ReplicaStore/load()``.
  package init(_ records: [StoredRecord]) throws(DecodingFailure) {
    var reader = ByteReader(records.first?.bytes ?? [])
    guard records.first?.position == Self.head else { throw reader.failure(.malformed("it is missing"), "head") }
    let version = try reader.varint("head.version")
    guard version == 0 else { throw reader.failure(.unknownVersion(version), "head.version") }
    agent = try reader.agent("head.agent")
    let name = try reader.string("head.swarm", limit: 63)
    do { swarm = try SwarmName(name) } catch { throw reader.failure(.malformed(error.problem), "head.swarm") }
    id = ReplicaID(try reader.fixed64("head.id"))
    let next = try reader.varint("head.next")
    let lastHash = try reader.fixed64("head.last_hash")
    _ = try reader.timestamp("head.clock")
    accepted = try reader.varint("head.accepted")
    if try reader.bool("head.cursor") {
      epoch = Epoch(try reader.fixed64("head.cursor"))
      _ = try reader.revision("head.cursor")
    }
    _ = try reader.revision("head.deletions_forgotten")
    for _ in 0..<(try reader.count("head.former_ids", bytesPerElement: 9)) {
      formerIDs.append(ReplicaID(try reader.fixed64("head.former_id")))
      _ = try reader.varint("head.former_id")
    }
    for _ in 0..<(try reader.count("head.rights", bytesPerElement: 4)) {
      _ = (try reader.key("head.right"), try reader.signed("head.right"), try reader.signed("head.right"))
    }
    try reader.finish("head")
    for record in records.dropFirst() { try read(record) }
    guard hasAllWrites(before: next, lastHash: lastHash) else {
      throw DecodingFailure(.malformed("some of the replica's writes are missing"), field: "log", offset: 0)
    }
  }

  private mutating func read(_ record: StoredRecord) throws(DecodingFailure) {
    var reader = ByteReader(record.bytes ?? [])
    switch record.position.table {
    case 0, 2, 3: return
    case 1:
      _ = try reader.varint("log.entered")
      let delta = try ReplicaDelta(from: &reader)
      var earlier: [EarlierName] = []
      for _ in 0..<(reader.isAtEnd ? 0 : try reader.count("log.earlier", bytesPerElement: 17)) {
        let replica = ReplicaID(try reader.fixed64("log.earlier"))
        let name = AcceptedDelta(last: try reader.varint("log.earlier"), hash: try reader.fixed64("log.earlier"))
        earlier.append(EarlierName(replica: replica, delta: name))
      }
      log.append(LoggedDelta(delta, earlier: earlier))
    case 4:
      let delta = try ReplicaDelta(from: &reader)
      let revision = try reader.revision("kept.revision")
      refused.append(KeptDelta(delta: delta, revision: revision, refusal: try DeltaRefusal(from: &reader)))
    case 5: doubtful.append(try ReplicaDelta(from: &reader))
    case let table: throw reader.failure(.malformed("\(table) is not a table"), "replica.table")
    }
    try reader.finish("replica")
  }

  /// Whether the log is one chain that ends with the replica's last write, and has every unconfirmed one.
  private func hasAllWrites(before next: UInt64, lastHash: UInt64) -> Bool {
    var expected = (next: next, hash: lastHash)
    for logged in log.reversed() {
      guard logged.delta.replica == id, logged.delta.last + 1 == expected.next, logged.hash == expected.hash else {
        return false
      }
      expected = (logged.delta.first, logged.delta.previousHash)
    }
    return expected.next > 0 && expected.next - 1 <= accepted
  }
}
