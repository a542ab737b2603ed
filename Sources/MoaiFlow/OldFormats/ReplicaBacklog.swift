import MoaiCRDT

/// A replica folder's deltas under one ID, and what the swarm's status of that ID means for them (rule §5.6).
struct ReplicaBacklog: Sendable {
  /// Divides the log into the deltas that the swarm has, those that it may have, and those that it lacks.
  struct Split: Sendable {
    var arrived: Int
    var doubtful = 0
    /// Whether the first missing delta is the next one that the swarm expects under this ID.
    var follows = false

    var firstMissing: Int { arrived + doubtful }
  }

  let id: ReplicaID
  let log: [ReplicaFolder.LoggedDelta]
  /// The number of the last write that the swarm is known to have, whatever its status still shows.
  var confirmed: UInt64 = 0

  /// - Parameter status: nil if the swarm does not know the ID.
  func split(by status: ReplicaStatus?) -> Split {
    let newest = AcceptedDelta(last: status?.accepted ?? 0, hash: status?.hash ?? 0)
    if let index = log.lastIndex(where: { $0.name == newest }) { return Split(arrived: index + 1, follows: true) }
    guard let first = log.first?.delta else { return Split(arrived: 0) }
    guard let recent = status?.recent, first.first <= newest.last else {
      // If it does not follow, the swarm was restored from a backup that is older than the log.
      return Split(arrived: 0, follows: first.first == newest.last + 1 && first.previousHash == newest.hash)
    }
    // A copy of the folder has sent more, or something else. A hash also stands for all deltas before its own.
    let known = Set(recent)
    let arrived = log.lastIndex { known.contains($0.name) || $0.delta.last <= confirmed }.map { $0 + 1 } ?? 0
    let oldest = recent.first?.last ?? 0
    return Split(arrived: arrived, doubtful: log[arrived...].count { $0.delta.last < oldest })
  }

  /// The deltas from an index on, under a new ID. They keep their times and bases.
  ///
  /// The ID follows from the first of them. So every run, every copy of the folder and every release gives the same
  /// writes the same names, and the swarm recognizes them. Do not change how the ID or the deltas are made.
  func renumbered(from start: Int) -> ReplicaBacklog {
    var hash = StableHash(seed: id.rawValue)
    hash.combine(log[start].hash)
    let successor = ReplicaID(hash.finalize())
    let own = VectorClock([(id, log[start].delta.first - 1)])
    var renumbered: [ReplicaFolder.LoggedDelta] = []
    for logged in log[start...] {
      let (old, previous) = (logged.delta, renumbered.last?.name)
      let delta = ReplicaDelta(
        replica: successor, first: (previous?.last ?? 0) + 1, base: old.base, seen: old.seen.merging(own),
        previousHash: previous?.hash ?? 0, timestamp: old.timestamp, writes: old.writes)
      let name = ReplicaFolder.EarlierName(replica: id, delta: logged.name)
      renumbered.append(ReplicaFolder.LoggedDelta(delta, earlier: logged.earlier + [name]))
    }
    return ReplicaBacklog(id: successor, log: renumbered)
  }

  /// The IDs under which a copy of the folder may hold the same deltas.
  var earlierIDs: [ReplicaID] { Set(log.lazy.flatMap(\.earlier).map(\.replica)).sorted() }

  /// How many deltas the swarm has under an earlier ID. A restored swarm may have accepted them from a copy.
  func arrived(under status: ReplicaStatus) -> Int {
    let known = Set(status.recent)
    let last = log.lastIndex { $0.earlier.contains { $0.replica == status.replica && known.contains($0.delta) } }
    return last.map { $0 + 1 } ?? 0
  }
}
