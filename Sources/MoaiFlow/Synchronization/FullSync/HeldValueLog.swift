import MoaiCRDT

/// What the full syncs of one set or map have heard from the agents that hold their own values, and what they have sent
/// them (rule §5.11). It tells an agent's changes from parts that are only out of date.
struct HeldValueLog: Sendable {
  /// The difference between an agent's answer and what the log knows.
  struct Comparison: Sendable {
    /// The parts that the agent has added or changed.
    var changes: [HeldPart] = []
    /// The parts that the key lacks, and that may or may not be changes.
    var doubtful: Set<UInt64> = []
    /// Whether the agent has dropped a part that the key still has.
    var hasRemoval = false

    var isCertain: Bool { doubtful.isEmpty && !hasRemoval }
  }

  private struct Holder: Sendable {
    var answer: [HeldPart] = []
    /// The parts of the answer that no sync has merged.
    var unmerged: Set<UInt64> = []
    /// The fields that show this agent's own change. It may set those to any value, also to an earlier one.
    var ownFields: Set<UInt64> = []
    /// The revision of the last result that the agent was sent.
    var seen: Revision?
  }

  /// The hashes of all parts and field names that the key is known to have had.
  private var known: Set<UInt64> = []
  private var holders: [AgentID: Holder] = [:]
  /// ``known`` includes the key's history from the first result up to this revision.
  var historyReadUpTo: Revision?
  private(set) var lastResult: Revision = 0

  /// The number of hashes and parts that the log stores.
  var size: Int { holders.values.reduce(known.count) { $0 + 1 + $1.answer.count } }

  /// Nil if no sync has sent the agent a result.
  func revision(seenBy agent: AgentID) -> Revision? { holders[agent]?.seen }

  /// - Parameter isComplete: whether the log has every part that the key has had since the last result.
  func compare(_ answer: [HeldPart], of agent: AgentID, with current: [HeldPart], isComplete: Bool) -> Comparison {
    let holder = holders[agent] ?? Holder()
    let present = Set(current.map(\.hash))
    let fields = Dictionary(current.map { ($0.place, $0.hash) }) { $1 }
    let previous = Set(holder.answer.map(\.hash))
    var comparison = Comparison()
    for part in answer where !present.contains(part.hash) {
      if previous.contains(part.hash) {
        if holder.unmerged.contains(part.hash) { comparison.doubtful.insert(part.hash) }
        continue
      }
      // An absent element or field is new only if the key has never had it.
      let isNew =
        fields[part.place].map { holder.ownFields.contains($0) || !known.contains(part.hash) }
        ?? !known.contains(part.place)
      if isNew, isComplete, holder.seen != nil {
        comparison.changes.append(part)
      } else {
        comparison.doubtful.insert(part.hash)
      }
    }
    let places = Set(answer.map(\.place))
    comparison.hasRemoval = holder.answer.contains { !places.contains($0.place) && fields[$0.place] != nil }
    return comparison
  }

  /// Notes that the key has had these parts.
  mutating func note(_ parts: [HeldPart]) {
    for part in parts { known.formUnion([part.hash, part.place]) }
  }

  /// Notes an answer, once its changes have been written.
  mutating func noteAnswer(_ answer: [HeldPart], of agent: AgentID, _ comparison: Comparison) {
    holders[agent, default: Holder()].answer = answer
    holders[agent]?.unmerged = comparison.doubtful
    holders[agent]?.ownFields.formUnion(comparison.changes.filter { $0.place != $0.hash }.map(\.hash))
    note(comparison.changes)
  }

  mutating func noteResult(_ parts: [HeldPart], at revision: Revision, sentTo agents: [AgentID]) {
    note(parts)
    historyReadUpTo = historyReadUpTo ?? revision
    lastResult = max(lastResult, revision)
    let present = Set(parts.map(\.hash))
    for agent in agents {
      holders[agent, default: Holder()].seen = revision
      holders[agent]?.ownFields.formIntersection(present)
    }
  }
}

/// An element of a set, or a field of a map with its value.
struct HeldPart: Sendable {
  /// The operation that writes the part.
  let operation: StateOperation
  let hash: UInt64
  /// The hash of a field's name. For an element, it equals ``hash``.
  let place: UInt64

  /// Nil unless the operation adds an element or puts a field.
  init?(_ operation: StateOperation) {
    self.operation = operation
    switch operation {
    case .add(let element):
      hash = MergedValues.hash(of: [0, element])
      place = hash
    case .put(let field, let value):
      hash = MergedValues.hash(of: [1, .string(field), value])
      place = MergedValues.hash(of: [2, .string(field)])
    default: return nil
    }
  }

  /// The parts of a value. Nil unless the type is a set or a map that can hold the value.
  static func all(of value: StateValue, as type: CRDTType) -> [HeldPart]? {
    guard type == .set || type == .map else { return nil }
    return WholeValue(value, as: type)?.operations { _ in nil }.compactMap(HeldPart.init)
  }
}
