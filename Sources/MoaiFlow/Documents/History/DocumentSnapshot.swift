import MoaiCRDT

/// A key at one moment, for work off the swarm's actor. Taking it copies nothing.
struct DocumentSnapshot: Sendable {
  let key: StateKey
  /// Nil if the key is absent.
  let record: KeyRecord?
  /// The key's revision, or 0 if it is absent.
  let revision: Revision
  /// The revision since which the key has been as it is. For a key without a tombstone, it is the horizon.
  let unchangedSince: Revision
  /// The type that the key has, or that its policy gives it.
  let type: CRDTType?
  /// The rules of its policy.
  let rules: MergeRules
  let schema: KeySchema?
  let agents: Agents
  let horizon: Revision
  let unchangedWrites: UnchangedWrites.Record

  var size: Int { record?.viewSize ?? 0 }
  var holdsCounterOrSet: Bool { type == .counter || type == .set }
}
