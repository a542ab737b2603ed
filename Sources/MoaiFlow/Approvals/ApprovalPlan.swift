import MoaiCRDT

/// The effect of an approved change. The swarm plans it off its actor, and the approving entry carries it (rule §8.7).
package struct ApprovalPlan: Sendable, Hashable {
  enum Result: Sendable, Hashable {
    case writes([KeyWrite], [SchemaVerdict])
    /// A check has failed, or the writes cannot be merged.
    case refused(reason: String)
  }

  /// The characters of a reason. Each has at most 4 bytes, and a stored ``VerdictReason`` at most 4,096.
  static let reasonLimit = 1_000

  /// See ``PendingChange/hash``.
  let change: UInt64
  /// The agent or person in whose name the writes are made.
  let author: AgentID
  /// The plan holds only while the change's keys are at these revisions.
  let premises: [KeyRevision]
  var result: Result

  var writes: [KeyWrite] { if case .writes(let writes, _) = result { writes } else { [] } }

  func encode(into writer: inout ByteWriter) {
    writer.fixed64(change)
    writer.string(author.name.string)
    writer.list(premises) { $0.encode(into: &$1) }
    switch result {
    case .writes(let writes, let verdicts):
      writer.bool(true)
      writer.keyWrites(writes)
      writer.list(verdicts) { $0.encode(into: &$1) }
    case .refused(let reason):
      writer.bool(false)
      writer.string(reason)
    }
  }
}

extension ApprovalPlan {
  init(from reader: inout ByteReader) throws(DecodingFailure) {
    change = try reader.fixed64("approval.change")
    author = try reader.agent("approval.author")
    premises = try reader.list("approval.premises", KeyRevision.decode)
    if try reader.bool("approval.applies") {
      let writes = try reader.keyWrites("approval.writes")
      result = .writes(writes, try reader.list("approval.verdicts", SchemaVerdict.decode))
    } else {
      result = .refused(reason: try reader.string("approval.reason", limit: 4_096))
    }
  }
}
