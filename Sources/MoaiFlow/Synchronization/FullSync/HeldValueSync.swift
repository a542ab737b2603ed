import MoaiCRDT
import Synchronization

/// Merges the changes of agents that were registered with `holding:` into an existing set or map (rule §5.11).
struct HeldValueSync: Sendable {
  /// The most pages of a key's history that one sync reads. If more has been written, no part counts as a change.
  private static let pageLimit = 100

  let connection: any SwarmConnection
  let logs: HeldValueLogs
  let key: StateKey
  let id: CommandID

  /// Writes the changes, the oldest registration first. The caller handles the answers that are not returned.
  func merge(_ answers: [SyncAnswer]) async throws(SwarmError) -> [WrittenAnswer] {
    let held = answers.filter { $0.response.isHeld && $0.response.content != .nothing }
    guard !held.isEmpty, let current = try await connection.reading(of: key),
      let stored = HeldPart.all(of: current.value, as: current.type)
    else { return [] }
    let offers = held.sorted { $0.isOlder(than: $1) }.compactMap { answer in
      answer.parts(as: current.type).map { (answer: answer, parts: $0) }
    }
    func compareAll(isComplete: Bool) -> [HeldValueLog.Comparison] {
      let log = logs[key]
      return offers.map { log.compare($0.parts, of: $0.answer.agent, with: stored, isComplete: isComplete) }
    }
    // All answers are compared before any is written, so that they count as concurrent.
    var comparisons = compareAll(isComplete: true)
    var horizon: Revision = 0
    if comparisons.contains(where: { !$0.changes.isEmpty }) {
      let isComplete = try await readHistory(upTo: current)
      horizon = try await connection.status().horizon
      comparisons = compareAll(isComplete: isComplete)
    }
    var written: [WrittenAnswer] = []
    for (offer, comparison) in zip(offers, comparisons) {
      let seen = logs[key].revision(seenBy: offer.answer.agent)
      var result = offer.answer.unwritten(.alreadyThere)
      if let seen, !comparison.changes.isEmpty {
        result = try await write(comparison.changes, of: offer.answer, at: max(seen, horizon))
      }
      if result.contribution.reason == nil {
        logs.update(key) { $0.noteAnswer(offer.parts, of: offer.answer.agent, comparison) }
        if !comparison.isCertain { result.contribution = offer.answer.unwritten(.withoutBase).contribution }
      }
      // Without an earlier result, the answer is handled like any other that has no base.
      if seen != nil { written.append(result) }
    }
    return written
  }

  /// Notes the result that the agents are sent, and the answers that have created the key or offered nothing.
  func noteResult(_ result: StateReading?, at revision: Revision, of answers: [SyncAnswer], creators: Set<AgentID>) {
    let held = answers.filter(\.response.isHeld)
    let type = result?.type ?? .set
    guard !held.isEmpty, let parts = HeldPart.all(of: result?.value ?? [], as: type) else { return }
    logs.update(key) { log in
      for answer in held where creators.contains(answer.agent) || answer.response.content == .nothing {
        log.noteAnswer(answer.parts(as: type) ?? [], of: answer.agent, .init())
      }
      log.noteResult(parts, at: revision, sentTo: held.map(\.agent))
    }
    logs.evictIfFull()
  }

  /// Adds the parts that other writers have stored between the syncs. An agent may have read and adopted those too.
  ///
  /// - Returns: whether the history reached back to the last result.
  private func readHistory(upTo current: StateReading) async throws(SwarmError) -> Bool {
    let start = logs[key].historyReadUpTo ?? 0
    let lastResult = logs[key].lastResult
    var reached = current.revision
    var before: RevisionReference?
    for _ in 0..<Self.pageLimit where reached > start {
      guard
        case .history(let page) = try await connection.answer(.history(HistoryQuery(key, limit: 100, before: before)))
      else { connection.mismatch() }
      let parts = page.changes.filter { $0.revision > start }.flatMap(\.parts)
      logs.update(key) { $0.note(parts) }
      reached = page.next ?? page.horizon
      guard let next = page.next else { break }
      before = .revision(next)
    }
    logs.update(key) { $0.historyReadUpTo = max(start, current.revision) }
    return min(reached, current.revision) <= lastResult
  }

  private func write(_ parts: [HeldPart], of answer: SyncAnswer, at base: Revision) async throws(SwarmError)
    -> WrittenAnswer
  {
    func perform(base: RevisionReference?) async throws(SwarmError) -> WrittenAnswer {
      let write = WriteRequest(key, .operations(parts.map(\.operation)), base: base)
      let command = CommandID(hashing: "sync/held/\(id)/\(base == nil)")
      let request = Request(author: answer.agent, via: .coordinator, id: command, body: .write([write]))
      return try await connection.perform(request, for: answer)
    }
    let written = try await perform(base: .revision(base))
    // Only `vector` shows concurrent writes, so the others can make room.
    guard case .state(.tooManySiblings)? = written.refusal, try await connection.reading(of: key)?.strategy != .vector
    else { return written }
    return try await perform(base: nil)
  }
}

/// The logs of the keys that were synchronized last.
final class HeldValueLogs: Sendable {
  /// The most hashes and parts in all logs. After its log is dropped, a key's next changes are reported `withoutBase`.
  private static let limit = 2_000_000

  private struct Table {
    var logs: [StateKey: (log: HeldValueLog, size: Int)] = [:]
    var size = 0
  }

  private let table = Mutex(Table())

  subscript(key: StateKey) -> HeldValueLog { table.withLock { $0.logs[key]?.log } ?? HeldValueLog() }

  func update(_ key: StateKey, _ change: (inout HeldValueLog) -> Void) {
    table.withLock { table in
      var entry = table.logs.removeValue(forKey: key) ?? (HeldValueLog(), 0)
      change(&entry.log)
      // A log has a fixed cost of about this many hashes.
      let size = entry.log.size + 50
      table.size += size - entry.size
      table.logs[key] = (entry.log, size)
    }
  }

  /// Drops the least recently synchronized logs, down to half of the limit.
  func evictIfFull() {
    table.withLock { table in
      guard table.size > Self.limit else { return }
      for (key, entry) in table.logs.sorted(by: {
        ($0.value.log.lastResult, $0.key) < ($1.value.log.lastResult, $1.key)
      })
      where table.size > Self.limit / 2 {
        table.logs[key] = nil
        table.size -= entry.size
      }
    }
  }
}

extension SyncAnswer {
  fileprivate func parts(as type: CRDTType) -> [HeldPart]? {
    if case .value(let value) = response.content { HeldPart.all(of: value, as: type) } else { nil }
  }
}

extension HistoryPage.Change {
  fileprivate var parts: [HeldPart] {
    switch content {
    case .value(let value): HeldPart.all(of: value, as: type) ?? []
    case .operations(let operations): operations.compactMap(HeldPart.init)
    case .deleted: []
    }
  }
}
