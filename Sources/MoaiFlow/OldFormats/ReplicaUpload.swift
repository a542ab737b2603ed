package import MoaiCRDT

/// Sends a replica folder's writes to its swarm, each exactly once (rule §5.6).
///
/// An upload stores nothing. It learns from the swarm what has arrived, so it can stop anywhere and run again. It leaves
/// an ID only after closing it. The status of that ID is then final, and every later run takes the same path.
package struct ReplicaUpload {
  package struct Report: Sendable {
    /// The last ID that the upload used.
    package fileprivate(set) var replica: ReplicaID
    /// The number of deltas that this run has applied.
    package fileprivate(set) var sent = 0
    /// The deltas that a rule has refused, now or earlier, and that nobody has resolved.
    package fileprivate(set) var refused: [KeptDelta] = []
    /// How many more refused deltas the swarm has than it lists.
    package fileprivate(set) var moreRefused = 0
    /// Deltas that are older than those that the swarm recognizes. They could count twice, so they are not sent.
    package fileprivate(set) var doubtful: [ReplicaDelta] = []
    /// Deltas that the swarm had not confirmed when the upload stopped.
    package fileprivate(set) var unsent: [ReplicaDelta] = []
    package fileprivate(set) var rights: [StateKey: CounterRight] = [:]
    /// Why the upload stopped early.
    package fileprivate(set) var failure: SwarmError?
  }

  /// The deltas in one call. Raising it saves round trips, and lowering it lets other writers in between.
  private static let batchSize = 256
  /// How often a run reads the status of its ID. Each change of ID takes up to three rounds.
  private static let roundLimit = 100

  private let folder: ReplicaFolder
  private let connection: any SwarmConnection
  private var backlog: ReplicaBacklog
  /// The index of the backlog's first delta that the swarm has not confirmed.
  private var next: Int
  /// For each ID, the number of the last write under it that is this folder's, and not only a copy's.
  private var ownWrites: [ReplicaID: UInt64] = [:]
  private var report: Report

  /// Whether the folder was synchronized with another epoch, and the swarm knows none of its IDs.
  ///
  /// The swarm is then another one of the same name, or was restored from a backup that is older than the replica.
  package static func isStranger(_ folder: ReplicaFolder, to connection: any SwarmConnection) async throws(SwarmError)
    -> Bool
  {
    guard let epoch = folder.epoch, try await connection.status().epoch != epoch else { return false }
    let earlier = ReplicaBacklog(id: folder.id, log: folder.log).earlierIDs
    for id in [folder.id] + folder.formerIDs + earlier where try await connection.status(of: id) != nil { return false }
    return true
  }

  /// - Throws: only before it has sent anything. A later error is in the report.
  package static func send(_ folder: ReplicaFolder, to connection: any SwarmConnection) async throws(SwarmError)
    -> Report
  {
    let isSameEpoch = try await connection.status().epoch == folder.epoch
    var upload = ReplicaUpload(
      folder: folder, connection: connection,
      backlog: ReplicaBacklog(id: folder.id, log: folder.log, confirmed: isSameEpoch ? folder.accepted : 0),
      next: isSameEpoch ? folder.log.count { $0.delta.last <= folder.accepted } : 0,
      report: Report(replica: folder.id, doubtful: folder.doubtful))
    do { try await upload.sendBacklog() } catch { upload.report.failure = error }
    do { try await upload.listRefused() } catch { upload.report.failure = upload.report.failure ?? error }
    upload.report.unsent = upload.backlog.log[upload.next...].map(\.delta)
    return upload.report
  }

  private mutating func sendBacklog() async throws(SwarmError) {
    for id in folder.formerIDs { _ = try await close(id) }
    for _ in 0..<Self.roundLimit {
      let status = try await connection.status(of: backlog.id)
      if let status, status.owner != folder.agent, !status.isOnlyAnnounced, !status.isClosed {
        throw .refused(.replica(.notYours(backlog.id, owner: status.owner)))
      }
      let split = try await split(by: status)
      let isClosed = status?.isClosed ?? false
      // Other replicas have seen writes under this ID that only a copy of the folder has.
      let isCopied = status?.announced ?? 0 > backlog.log.last?.delta.last ?? 0
      confirm(split.arrived)
      if split.firstMissing < backlog.log.count, !isClosed {
        if split.follows, !isCopied { try await sendBatches() } else { _ = try await close(backlog.id) }
        continue
      }
      report.doubtful += backlog.log[split.arrived..<split.firstMissing].map(\.delta)
      next = split.firstMissing
      if next == backlog.log.count { return }
      (backlog, next) = (backlog.renumbered(from: next), 0)
      report.replica = backlog.id
    }
    throw .busy
  }

  private func split(by status: ReplicaStatus?) async throws(SwarmError) -> ReplicaBacklog.Split {
    var split = backlog.split(by: status)
    if status?.accepted ?? 0 == 0 {
      for id in backlog.earlierIDs {
        let arrived = backlog.arrived(under: try await close(id))
        if arrived > split.arrived { split = ReplicaBacklog.Split(arrived: arrived) }
      }
    }
    // A swarm that still recognizes all deltas of the ID leaves no doubt. But a replica set such deltas aside, so a copy
    // of this folder may already have sent the later ones without them.
    guard split.doubtful > 0, let status, status.recent.count < ReplicaRecord.recentLimit else { return split }
    if split.firstMissing < backlog.log.count,
      try await connection.status(of: backlog.renumbered(from: split.firstMissing).id) != nil
    {
      return split
    }
    return ReplicaBacklog.Split(arrived: split.arrived)
  }

  /// Notes that the swarm has the first `count` deltas of the backlog.
  private mutating func confirm(_ count: Int) {
    next = count
    ownWrites[backlog.id] =
      count > 0 ? backlog.log[count - 1].delta.last : backlog.log.first.map { $0.delta.first - 1 } ?? folder.accepted
  }

  /// Returns when the swarm has the whole backlog, or when the status of its ID has changed.
  private mutating func sendBatches() async throws(SwarmError) {
    var size = Self.batchSize
    while next < backlog.log.count {
      let batch = backlog.log[next...].prefix(size).map(\.delta)
      let outcomes: [Outcome]
      do {
        outcomes = try await connection.send(batch, as: folder.agent, via: nil)
      } catch {
        switch error {
        case .refused(let refusal): return try stop(at: refusal)
        case .invalid where batch.count > 1, .futureRevision where batch.count > 1:
          // One invalid delta fails its whole batch. The deltas before it must still arrive.
          size = batch.count / 2
          continue
        default: throw error
        }
      }
      guard !outcomes.isEmpty else { throw .busy }
      for (delta, outcome) in zip(batch, outcomes) {
        switch outcome.result {
        case .refused(let refusal): return try stop(at: refusal)
        case .replica(.kept(let refusal)):
          report.refused.append(KeptDelta(delta: delta, revision: outcome.revision, refusal: refusal))
        default: report.sent += 1
        }
        confirm(next + 1)
      }
    }
  }

  /// Throws the refusal, unless a fresh status of the ID shows how to continue.
  private func stop(at refusal: Refusal) throws(SwarmError) {
    switch refusal {
    case .replica(.closed), .replica(.forked), .replica(.outOfOrder), .replica(.unknown): return
    default: throw .refused(refusal)
    }
  }

  /// Closes an ID, even if the swarm does not know it, and returns its final status.
  private func close(_ id: ReplicaID) async throws(SwarmError) -> ReplicaStatus {
    if let status = try await connection.status(of: id), status.isClosed { return status }
    try await connection.closeReplica(id, as: folder.agent)
    guard let status = try await connection.status(of: id), status.isClosed else { throw .busy }
    return status
  }

  /// Adds the refusals of earlier runs and of the folder that are still unresolved.
  private mutating func listRefused() async throws(SwarmError) {
    // The swarm has decided again about the deltas of the log, if a restore had lost them.
    let logged = Set(folder.log.flatMap { [$0.hash] + $0.earlier.map(\.delta.hash) })
    for id in Set(ownWrites.keys).union(folder.refused.map(\.delta.replica)).sorted() {
      let status = try await connection.status(of: id)
      let (listed, more) = (status?.kept ?? [], status?.moreKept ?? 0)
      let stored = folder.refused.filter { $0.delta.replica == id }
      let own = max(ownWrites[id] ?? 0, stored.last?.delta.last ?? 0)
      let listedUpTo = more > 0 ? listed.last?.delta.last ?? 0 : status?.accepted ?? 0
      let unlisted = stored.filter { $0.delta.last > listedUpTo && !logged.contains($0.delta.hash) }
      let known = Set(report.refused.filter { $0.delta.replica == id }.map(\.delta.first))
      report.refused += (listed + unlisted).filter { $0.delta.last <= own && !known.contains($0.delta.first) }
      if own > listedUpTo {
        report.moreRefused += max(
          0, more - report.refused.count { $0.delta.replica == id && $0.delta.last > listedUpTo })
      }
      if id == backlog.id { report.rights = status?.rights ?? [:] }
    }
    report.refused.sort { $0.revision < $1.revision }
  }
}
