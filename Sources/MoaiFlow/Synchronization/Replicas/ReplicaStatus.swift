package import MoaiCRDT

/// What the journal knows of an offline replica.
public struct ReplicaStatus: Sendable, Hashable {
  package let replica: ReplicaID
  /// Its agent; of one that was only announced, who did that.
  package let owner: AgentID
  /// Nothing has come from the replica itself: another one has met it, and said so.
  package let isOnlyAnnounced: Bool
  /// The number of its last write that the journal has, and the hash of the delta that it was in.
  package let accepted: UInt64
  package let hash: UInt64
  /// The number of the last of its writes that another replica has met; 0: none was.
  package let announced: UInt64
  package let isClosed: Bool
  /// Journal time of its last entry, in milliseconds since 1970.
  package let lastSeen: Int64
  /// Its newest deltas, oldest first, at most 256.
  package let recent: [AcceptedDelta]
  /// Its deltas that a rule refused and nobody has resolved yet: the oldest ones, of about 1 MiB together.
  package let kept: [KeptDelta]
  /// How many more there are, which are listed when those are resolved.
  package let moreKept: Int
  /// What it may still spend, by key.
  package let rights: [StateKey: CounterRight]
}

/// How far the journal has a replica's writes.
package struct ReplicaProgress: Sendable, Hashable {
  package let replica: ReplicaID
  package let accepted: UInt64
  /// The number of the last of its writes that another replica has met; 0: none was.
  package let announced: UInt64
  /// It will send nothing more under this id.
  package let isClosed: Bool
}

extension SwarmConnection {
  func status(of replica: ReplicaID) async throws(SwarmError) -> ReplicaStatus? {
    guard case .replica(let status) = try await answer(.replica(replica)) else { mismatch() }
    return status
  }

  /// All offline replicas that the journal knows, in the order of their ids.
  package func replicas() async throws(SwarmError) -> [ReplicaStatus] {
    guard case .replicas(let statuses) = try await answer(.replicas) else { mismatch() }
    return statuses
  }

  /// Ends a replica, in the name of its agent or of the operator: what it reserved is free again.
  package func closeReplica(_ replica: ReplicaID, as author: AgentID = .operator) async throws(SwarmError) {
    try await performReplica(.close(replica), as: author)
  }

  /// Takes a refused delta off the list: its writes are given up, or were made in another way.
  package func resolveDelta(
    _ first: UInt64, of replica: ReplicaID, as author: AgentID = .operator
  ) async throws(SwarmError) {
    try await performReplica(.resolve(replica, first: first), as: author)
  }

  private func performReplica(_ command: ReplicaCommand, as author: AgentID) async throws(SwarmError) {
    switch try await perform(Request(author: author, body: .replica(command))).result {
    case .replica: return
    case .refused(let refusal): throw .refused(refusal)
    default: mismatch()
    }
  }
}
