import MoaiCRDT

/// The collections that are open on this process's streams. It keeps their queries, but no rows.
struct CollectionFeeds: Sendable {
  /// The most collections on one stream.
  private static let limit = 100

  private var queries: [CopyStreamID: [ReplicaID: CollectionQuery]] = [:]
  /// Clients with the same query share its rows.
  private var readers: [CollectionQuery: [CopyStreamID: [ReplicaID]]] = [:]

  /// Returns the collection's first event, or nil if it is open already.
  mutating func open(
    _ opening: CollectionOpening, on stream: CopyStreamID, in core: inout SwarmState, horizon: Revision
  )
    -> CopyNews?
  {
    let (id, query) = (opening.id, opening.query)
    guard queries[stream]?[id] == nil else { return nil }
    guard queries[stream]?.count ?? 0 < Self.limit else {
      return .refusal(of: id, "a client can have at most \(Self.limit) collections open in a swarm; close some first")
    }
    var missed: CollectionRows?
    // Deletions before the horizon are forgotten.
    if query.source == .state, let cursor = opening.cursor, cursor.epoch == core.epoch,
      horizon...max(horizon, core.revision) ~= cursor.revision
    {
      missed = core.rows(of: query, changedAfter: cursor.revision)
    }
    if missed?.fitsAnOpening == false { missed = nil }
    let rows = missed ?? core.rows(of: query)
    guard rows.fitsAnOpening else {
      let limit = "the rows of this collection exceed \(CollectionRows.openingBytes >> 20) MiB"
      return .refusal(of: id, "\(limit); choose fewer fields, a longer prefix or a stricter filter")
    }
    queries[stream, default: [:]][id] = query
    readers[query, default: [:]][stream, default: []].append(id)
    let update = CollectionUpdate(
      copies: [id], cursor: Cursor(epoch: core.epoch, revision: core.revision), rows: rows.object, isOpening: true,
      isReset: missed == nil)
    return .complete(.rows(update), bytes: rows.bytes)
  }

  mutating func close(_ id: ReplicaID, on stream: CopyStreamID) {
    guard let query = queries[stream]?.removeValue(forKey: id) else { return }
    if queries[stream]?.isEmpty == true { queries[stream] = nil }
    readers[query]?[stream]?.removeAll { $0 == id }
    if readers[query]?[stream]?.isEmpty == true { readers[query]?[stream] = nil }
    if readers[query]?.isEmpty == true { readers[query] = nil }
  }

  mutating func disconnect(_ stream: CopyStreamID) {
    for id in queries[stream].map({ Array($0.keys) }) ?? [] { close(id, on: stream) }
  }

  /// The events for the entry that was just applied, in an order that does not depend on hashing. O(distinct queries)
  func news(after changes: [StateChange], in core: borrowing SwarmState) -> [(stream: CopyStreamID, news: CopyNews)] {
    guard !readers.isEmpty else { return [] }
    var news: [(stream: CopyStreamID, first: ReplicaID, news: CopyNews)] = []
    for (query, streams) in readers {
      let rows = core.rows(of: query, after: changes)
      guard !rows.isEmpty else { continue }
      var update = CollectionUpdate(
        copies: [], cursor: Cursor(epoch: core.epoch, revision: core.revision), rows: rows.object)
      for (stream, ids) in streams {
        update.copies = ids
        news.append((stream, ids[0], .complete(.rows(update), bytes: rows.bytes)))
      }
    }
    return news.sorted { ($0.stream, $0.first) < ($1.stream, $1.first) }.map { ($0.stream, $0.news) }
  }
}

extension Swarm {
  /// Opens a collection, here or at the hub that has the stream.
  func collect(_ opening: CollectionOpening, on stream: CopyStreamID, forwards: Bool = true) {
    if machine.copyFeeds.isConnected(stream) {
      step { machine in
        let horizon = machine.horizon
        machine.copyFeeds.collect(opening, on: stream, in: &machine.core, horizon: horizon)
      }
    } else if forwards {
      journal.neighbours?.send(GossipMessage.sync(.collect(stream, opening)).encoded())
    }
  }
}
