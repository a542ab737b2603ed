import MoaiCRDT
import Synchronization

/// The results of each agent's latest writes, for a client that retries a write because the response was lost.
///
/// Once others have written the key, finding such a result takes a replay of the swarm. After a hub's restart, all of
/// its clients retry at once. Only the swarm's machine changes it.
final class LatestWrites: Sendable {
  private struct Write {
    let revision: Revision
    let answers: [Answer]
    let bytes: Int
  }

  /// The writes that an agent's clients may have in flight. Each costs up to ``valueBytes`` for each agent.
  private static let perAgent = 8
  /// The largest value that is kept, in bytes of JSON.
  fileprivate static let valueBytes = 4 << 10

  private let writes: BudgetedCache<AgentID, [Write]>
  private let horizon = Atomic<Revision>(0)

  init(budget: CacheBudget = .shared) {
    writes = BudgetedCache(generationBytes: 8 << 20, lifetime: .seconds(300), budget: budget)
  }

  /// Nil if the write's result is not kept.
  func answers(to agent: AgentID, at revision: Revision) -> [Answer]? {
    guard revision > horizon.load(ordering: .relaxed) else { return nil }
    return writes[agent]?.last { $0.revision == revision }?.answers
  }

  func note(_ answers: [Answer], to agent: AgentID, at revision: Revision) {
    var bytes = 2 * MemoryLayout<StateReading>.stride
    if case .value(let reading?)? = answers.first {
      // Siblings may be much larger than the value, which alone was measured.
      guard reading.siblings == nil else { return }
      bytes += DocumentCache.memory(ofJSON: reading.value.encodedSize)
    }
    var latest = writes[agent] ?? []
    if latest.count == LatestWrites.perAgent { latest.removeFirst() }
    latest.append(Write(revision: revision, answers: answers, bytes: bytes))
    writes.store(latest, for: agent, bytes: latest.reduce(0) { $0 + $1.bytes })
  }

  /// Stops returning the results of trimmed entries.
  func forget(upTo horizon: Revision) { self.horizon.store(horizon, ordering: .relaxed) }

  func removeAll() { writes.removeAll() }
}

extension LatestWrites {
  /// Applies what the journal has behind a state, and keeps what its writes left.
  ///
  /// - Returns: the size of the entries.
  func replay(_ journal: ReplayableJournal, in core: inout SwarmState, indexer: HistoryIndexer?)
    async throws(SwarmError) -> Int
  {
    var bytes = 0
    indexer?.begin(after: core)
    while case let page = try await journal.page(after: core.revision), !page.isEmpty {
      for stored in page {
        bytes += stored.payload.count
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
    return bytes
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
