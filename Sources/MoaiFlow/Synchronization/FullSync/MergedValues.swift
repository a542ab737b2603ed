import MoaiCRDT
import Synchronization

/// The value of each agent and key that a full sync merged last (rule §5.2).
///
/// An agent that ignores the result of a sync answers the next one with the same base. Its edits must not count again.
final class MergedValues: Sendable {
  struct Merge {
    let base: RevisionReference
    let valueHash: UInt64
    /// The value, if it is an integer and the key was not a register.
    let number: Int64?
    let sync: CommandID
    let revision: Revision
  }

  private struct Name: Hashable {
    let agent: AgentID
    let key: StateKey
  }

  /// Beyond this many, the older half is forgotten.
  private static let limit = 20_000

  private let merges = Mutex<[Name: Merge]>([:])

  /// The agent's last merge, if it had this base.
  func merge(of key: StateKey, by agent: AgentID, base: RevisionReference) -> Merge? {
    merges.withLock { $0[Name(agent: agent, key: key)] }.flatMap { $0.base == base ? $0 : nil }
  }

  func record(_ merge: Merge, of key: StateKey, by agent: AgentID) {
    merges.withLock { merges in
      merges[Name(agent: agent, key: key)] = merge
      guard merges.count > Self.limit else { return }
      let median = merges.values.map(\.revision).sorted()[merges.count / 2]
      merges = merges.filter { $0.value.revision > median }
    }
  }

  static func hash(of value: StateValue) -> UInt64 {
    var writer = ByteWriter()
    value.encode(into: &writer)
    return writer.bytes.stableHash
  }
}

extension CommandID {
  /// The ID under which an agent's counter value is merged. `previous` is its last merge with that base, or 0.
  package init(merging key: StateKey, of agent: AgentID, base: RevisionReference, after previous: Revision) {
    self.init(hashing: "sync/\(agent)/\(base.json)/\(previous)/\(key)")
  }
}
