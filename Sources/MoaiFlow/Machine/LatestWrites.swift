import MoaiCRDT

/// What the latest writes of each agent left, for clients that repeat one because its answer was lost.
///
/// Else only the journal knows it once others have written the key. A hub that was away is asked by all of its clients at once, and
/// each answer from the journal takes a replay of the swarm.
struct LatestWrites: Sendable {
  private struct Write {
    let revision: Revision
    let answers: [Answer]
  }

  /// An agent's clients may have so many under way together. Raising it costs up to ``valueBytes`` more for each agent.
  private static let perAgent = 8
  /// Those of so many agents, and of as many before them, are kept.
  private static let agents = 256
  /// Bytes of a value that is kept.
  fileprivate static let valueBytes = 4 << 10

  private var newer: [AgentID: [Write]] = [:]
  private var older: [AgentID: [Write]] = [:]

  /// What a write left; nil: it is not kept.
  func answers(to agent: AgentID, at revision: Revision) -> [Answer]? {
    (newer[agent] ?? older[agent])?.last { $0.revision == revision }?.answers
  }

  mutating func note(_ answers: [Answer], to agent: AgentID, at revision: Revision) {
    // They may be much larger than the value, which alone was measured.
    if case .value(let reading?)? = answers.first, reading.siblings != nil { return }
    if newer[agent] == nil {
      if newer.count == LatestWrites.agents { (older, newer) = (newer, [:]) }
      newer[agent] = older.removeValue(forKey: agent)
    }
    newer[agent, default: []].append(Write(revision: revision, answers: answers))
    if newer[agent, default: []].count > LatestWrites.perAgent { newer[agent]?.removeFirst() }
  }

  /// History before the horizon is nobody's any more.
  mutating func forget(upTo horizon: Revision) {
    func kept(_ writes: [Write]) -> [Write]? {
      let kept = writes.filter { $0.revision > horizon }
      return kept.isEmpty ? nil : kept
    }
    (newer, older) = (newer.compactMapValues(kept), older.compactMapValues(kept))
  }
}

extension LatestWrites {
  /// Applies what the journal has behind a state, and keeps what its writes left.
  init(replaying journal: any Journal, in core: inout SwarmState, indexer: HistoryIndexer?) async throws(SwarmError) {
    indexer?.begin(after: core)
    while case let page = try await journal.page(after: core.revision), !page.isEmpty {
      for stored in page {
        let entry = try stored.entry(after: core.revision)
        let applied = core.apply(
          entry, revision: stored.revision, appendedAt: stored.appendedAt, payloadHash: stored.payload.stableHash)
        indexer?.note(entry, applied, in: core, mayFlush: false)
        guard let key = applied.outcome.keyLeftSmall(in: core.state) else { continue }
        let cursor = Cursor(epoch: core.epoch, revision: core.revision)
        let reading = core.state.reading(of: key, agents: core.agents, cursor: cursor)
        note([.value(reading)], to: applied.author, at: core.revision)
      }
    }
    forget(upTo: core.horizon.revision)
  }
}

extension Outcome {
  /// The key that was written just now, if it is the only one and what the write left of it is small enough to be kept.
  func keyLeftSmall(in state: StateTable) -> StateKey? {
    guard !isRepeat, case .state(let written) = result, let key = written.onlyKey?.key else { return nil }
    guard let slot = state.keys.slot(of: key) else { return key }
    return state.keys[slot].record.viewSize <= LatestWrites.valueBytes ? key : nil
  }
}
