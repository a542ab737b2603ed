import MoaiCRDT

/// A request that a conflict refused, and that the swarm keeps until it is settled (rule §4.17).
public struct KeptWrite: Sendable, Hashable {
  /// The revision of the entry that recorded the conflict.
  public let id: Revision
  public let agent: AgentID
  /// Milliseconds since 1970.
  public let refusedAt: Int64
  /// The keys of its document writes.
  public let keys: [StateKey]
  /// A listing has the first 20, shortened. A single kept write has all of them, with their whole values.
  public let conflicts: [MergeConflict]
  public let conflictCount: Int
  /// The writes as they were sent, without their bases. Empty in a listing, and if they can no longer be settled.
  public let writes: [WriteRequest]

  package static let form = JSONRecord<KeptWrite>(
    .field("id", \.id, .integer), .field("agent_id", \.agent, .author), .field("refused_at", \.refusedAt, .instant),
    .field("keys", \.keys, .list(.key)), .field("conflicts", \.conflicts, .list(MergeConflict.form.form)),
    .field("conflict_count", \.conflictCount, .count), .some("writes", \.writes, writeForm)
  ) { KeptWrite(id: $0, agent: $1, refusedAt: $2, keys: $3, conflicts: $4, conflictCount: $5, writes: $6) }

  private static let writeForm = JSONForm<WriteRequest>(
    schema: ["type": "object"], write: { $0.json },
    read: { json, place throws(WireError) in try WriteRequest(json: json, at: place) })
}

/// A page of kept writes, newest first.
public struct KeptWritePage: Sendable, Hashable {
  public let writes: [KeptWrite]
  /// The `before` of the next page, or nil if this page is the last.
  public let next: Revision?

  package static let form = JSONRecord<KeptWritePage>(
    .field("conflicts", \.writes, .list(KeptWrite.form.form)), .nullable("next", \.next, .integer)
  ) { KeptWritePage(writes: $0, next: $1) }
}

extension KeptWrite {
  init(_ id: Revision, _ record: ConflictTable.Record, request: KeptRequest?) {
    self.init(
      id: id, agent: record.author, refusedAt: record.time, keys: record.keys,
      conflicts: request?.conflicts ?? record.conflicts, conflictCount: record.conflictCount,
      writes: request?.writes ?? [])
  }
}

extension ConflictTable.Record {
  func decodedRequest() throws(SwarmError) -> KeptRequest {
    do { return try KeptRequest(decoding: request) } catch {
      throw .engine(.failed("the kept write cannot be read: \(error)"))
    }
  }
}
