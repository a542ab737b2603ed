import MoaiCRDT
import Synchronization

/// One call's turn to write some keys.
///
/// The writers of a key in one process take turns, so that n writers cost n merges. A writer can pass its turn on as
/// soon as its entry is queued. The next one then plans against that entry's result, and both share a flush.
final class WriteTurn: Sendable {
  fileprivate enum Phase {
    case notTaken
    case held(mayPass: Bool)
    /// The writer's entry is queued.
    case passed(author: AgentID, id: CommandID)
  }

  /// In ascending order, which rules out a deadlock.
  fileprivate let keys: [StateKey]
  private let state = Mutex(Phase.notTaken)

  fileprivate init(at keys: [StateKey]) { self.keys = keys }

  fileprivate var phase: Phase {
    get { state.withLock { $0 } }
    set { state.withLock { $0 = newValue } }
  }
}

/// The writers of one key. Use it on the swarm's actor only.
final class KeyWriters {
  fileprivate let turns: ReplaySemaphore
  fileprivate var queued = QueuedWrites()
  /// The holder of the turn, while it waits for ``queued`` to become empty.
  fileprivate var holder: Waiter?

  fileprivate init(_ options: SwarmOptions) { turns = ReplaySemaphore(permits: 1, options) }

  var waitingCount: Int { turns.waitingCount + (holder == nil ? 0 : 1) }
}

extension Swarm {
  /// Runs `body` once this process's earlier writes of the keys have been applied, and before its later ones.
  ///
  /// - Parameter keys: in ascending order.
  nonisolated func inTurn<Value: Sendable>(at keys: [StateKey], _ body: () async throws(SwarmError) -> Value)
    async throws(SwarmError) -> Value
  {
    try await withTurn(at: keys) { turn throws(SwarmError) in
      try await holdAlone(turn)
      return try await body()
    }
  }

  /// Gives `body` a turn to take, and ends it afterwards.
  nonisolated func withTurn<Value: Sendable>(
    at keys: [StateKey], _ body: (WriteTurn) async throws(SwarmError) -> Value
  ) async throws(SwarmError) -> Value {
    let turn = WriteTurn(at: keys)
    let result: Result<Value, SwarmError>
    do { result = .success(try await body(turn)) } catch { result = .failure(error) }
    await end(turn)
    return try result.get()
  }

  /// Takes a turn that may be passed on, and returns the forecasts of the keys that have queued writes.
  ///
  /// If a forecast is not possible, it waits for those writes instead, and returns none.
  func take(_ turn: WriteTurn, for job: DocumentJob) async throws(SwarmError) -> [StateKey: KeyForecast] {
    try await enter(turn, mayPass: true)
    guard turn.keys.contains(where: { keyWriters[$0]?.queued.isEmpty == false }) else { return [:] }
    if let forecasts = step({ forecasts(for: job, at: turn.keys, in: $0) }) { return forecasts }
    try await holdAlone(turn)
    return [:]
  }

  /// Holds the turn, and waits until its keys have no queued writes.
  ///
  /// A turn that was passed on is taken again, and is then kept until its end. Only other hubs and plain writes can
  /// overtake its writer from then on.
  func holdAlone(_ turn: WriteTurn) async throws(SwarmError) {
    switch turn.phase {
    case .held: break
    case .notTaken, .passed:
      end(turn)
      try await enter(turn, mayPass: false)
    }
    for key in turn.keys {
      guard let writers = keyWriters[key], !writers.queued.isEmpty else { continue }
      let waiter = Waiter()
      writers.holder = waiter
      defer { writers.holder = nil }
      guard case .woken = await waiter.ending() else { throw .cancelled }
    }
  }

  /// Ends the turn early, if the next writers can plan against the entry that has just been queued.
  func pass(_ turn: WriteTurn, after entry: Entry) {
    guard case .held(mayPass: true) = turn.phase, let revision = step({ $0.expectedRevisionOfLastQueued }) else {
      return
    }
    let writes = entry.writes.filter { turn.keys.contains($0.key) }
    guard writes.allSatisfy({ $0.isPredictable && entry.plannedRevision(of: $0.key) ?? 0 > 0 }) else { return }
    for key in writes.stateKeys { keyWriters[key]?.queued.append(entry, of: key, at: revision) }
    leave(turn.keys[...])
    turn.phase = .passed(author: entry.author, id: entry.id)
  }

  private func forecasts(for job: DocumentJob, at keys: [StateKey], in machine: borrowing SwarmMachine)
    -> [StateKey: KeyForecast]?
  {
    // A rehearsal needs the stored values.
    guard machine.core.settings.settings.firstNeedingRehearsal(of: job.writes.lazy.map(\.key)) == nil else {
      return nil
    }
    var forecasts: [StateKey: KeyForecast] = [:]
    for key in keys {
      switch keyWriters[key]?.queued.outlook(of: key, in: machine.core) {
      case .stored, nil: continue
      case .forecast(let forecast): forecasts[key] = forecast
      case .unknown: return nil
      }
    }
    return forecasts
  }

  private func enter(_ turn: WriteTurn, mayPass: Bool) async throws(SwarmError) {
    for (index, key) in turn.keys.enumerated() {
      let writers = keyWriters[key] ?? KeyWriters(options)
      keyWriters[key] = writers
      do { try await writers.turns.enter() } catch {
        leave(turn.keys[..<index])
        throw error
      }
    }
    turn.phase = .held(mayPass: mayPass)
  }

  private func end(_ turn: WriteTurn) {
    switch turn.phase {
    case .notTaken: break
    case .held: leave(turn.keys[...])
    case .passed(let author, let id):
      for key in turn.keys {
        guard let writers = keyWriters[key] else { continue }
        writers.queued.remove(id, by: author)
        if writers.queued.isEmpty { writers.holder?.end(.woken) }
        removeIfIdle(key)
      }
    }
    turn.phase = .notTaken
  }

  private func leave(_ keys: ArraySlice<StateKey>) {
    for key in keys {
      keyWriters[key]?.turns.leave()
      removeIfIdle(key)
    }
  }

  private func removeIfIdle(_ key: StateKey) {
    if let writers = keyWriters[key], writers.turns.isFree, writers.queued.isEmpty { keyWriters[key] = nil }
  }
}

extension SwarmMachine {
  /// Nil if the queue's order may change, or if other hubs write the journal too.
  ///
  /// Another hub can give a retry of a queued command the expected revision, after merging it with another value.
  fileprivate var expectedRevisionOfLastQueued: Revision? {
    guard queue.keepsOrder, !core.remembered.isShared else { return nil }
    return core.revision + Revision(queue.written.count + queue.pending.count)
  }
}
