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

extension StateAccess {
  /// Lists the refused writes that wait to be settled, newest first.
  public func conflicts(
    of key: String? = nil, limit: Int = 100, before: Revision? = nil
  ) async throws(SwarmError) -> KeptWritePage {
    let name = try key.map { key throws(SwarmError) in try StateKey(checking: key) }
    let query = [("state_key", key), ("limit", "\(limit)"), ("before", before.map { "\($0)" })]
    return try await connection.run(
      .read(.get("conflicts", query: query), as: KeptWritePage.form) { swarm throws(SwarmError) in
        let limit = try Swarm.checked(limit)
        let table = swarm.core.conflicts
        let found = table.order.reversed().lazy.compactMap { id -> KeptWrite? in
          guard id < before ?? .max, let record = table[id], name.map(record.keys.contains) ?? true else { return nil }
          return KeptWrite(id, record, request: nil)
        }
        let page = Array(found.prefix(limit + 1))
        return KeptWritePage(writes: Array(page.prefix(limit)), next: page.count > limit ? page[limit - 1].id : nil)
      })
  }

  /// Returns one refused write in full, or nil if it is not kept.
  public func conflict(_ id: Revision) async throws(SwarmError) -> KeptWrite? {
    let operation = SwarmOperation<KeptWrite?>(
      runLocally: { swarm throws(SwarmError) in
        guard let record = try await swarm.keptRecord(id) else { return nil }
        do throws(SwarmError) { return KeptWrite(id, record, request: try await swarm.request(in: record)) } catch {
          guard case .trimmed = error else { throw error }
          var request = try record.decodedRequest()
          request.writes = []
          return KeptWrite(id, record, request: request)
        }
      }, request: { .get("conflicts", "\(id)") }, decode: { .init(value: try KeptWrite.form.read($0)) }, timeout: .zero,
      isCancellable: false)
    return try await connection.run(operation.nilIfNotFound())
  }
}

extension KeptWrite {
  fileprivate init(_ id: Revision, _ record: ConflictTable.Record, request: KeptRequest?) {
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

extension Swarm {
  /// If this hub does not have the record, it catches up with the other hubs and looks again.
  nonisolated func keptRecord(_ id: Revision) async throws(SwarmError) -> ConflictTable.Record? {
    let read = ReadOperation { swarm throws(SwarmError) in
      guard let record = swarm.core.conflicts[id] else { throw .refused(.document(.unknownConflict(id))) }
      return record
    }
    do throws(SwarmError) { return try await drive(read) } catch .refused { return nil }
  }
}
