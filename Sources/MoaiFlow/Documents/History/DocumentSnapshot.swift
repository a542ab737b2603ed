import MoaiCRDT

/// A key at one moment, for work off the swarm's actor. Taking it copies nothing.
struct DocumentSnapshot: Sendable {
  let key: StateKey
  /// Nil if the key is absent.
  var record: KeyRecord?
  /// The key's revision, or 0 if it is absent.
  var revision: Revision
  /// The revision since which the key has been as it is. For a key without a tombstone, it is the horizon.
  var unchangedSince: Revision
  /// The type that the key has, or that its policy gives it.
  let type: CRDTType?
  /// The rules of its policy.
  let rules: MergeRules
  let schema: KeySchema?
  var agents: Agents
  let horizon: Revision
  let unchangedWrites: UnchangedWrites.Record
  /// The writes that the snapshot includes although they are only queued, oldest first.
  var queuedLinks: [DocumentLink] = []

  var size: Int { record?.viewSize ?? 0 }
  var holdsCounterOrSet: Bool { type == .counter || type == .set }

  /// Whether a revision of the key is in the journal. A queued write may still fail, or get another revision.
  func isStored(_ revision: Revision) -> Bool { revision < queuedLinks.first?.revision ?? .max }

  mutating func adopt(_ forecast: KeyForecast) {
    (record, agents, queuedLinks) = (forecast.record, forecast.agents, forecast.links)
    (revision, unchangedSince) = (forecast.last.revision, forecast.last.revision)
  }
}
