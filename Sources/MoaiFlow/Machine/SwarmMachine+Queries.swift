import MoaiCRDT

/// Answers a query about shared state, settings or replicas.
struct QueryOperation: LocalOperation {
  let query: Query

  var isQuestion: Bool { true }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Answer>
  {
    if let error = swarm.stopped, error != .closed { throw error }
    return try swarm.answer(query)
  }
}

extension SwarmMachine {
  mutating func answer(_ query: Query) throws(SwarmError) -> OperationStep<Answer> {
    switch query {
    case .value(let key, nil):
      return .done(.value(core.state.reading(of: key, agents: core.agents, cursor: cursor)))
    case .value(let key, let at?): return try value(of: key, at: at)
    case .keys(let filter, let after, let limit, let includingValues):
      return .done(
        .keys(
          core.state.page(
            filter, after: after, limit: try Swarm.checked(limit), includingValues: includingValues,
            agents: core.agents, cursor: cursor)))
    case .changes(let query): return .done(.changes(try changes(query)))
    case .history(let query): return try history(query)
    case .explanation(let query): return try explanation(query)
    case .replica(let replica): return .done(.replica(core.replicaStatus(of: replica)))
    case .replicas: return .done(.replicas(core.replicaStatuses()))
    case .settings: return .done(.settings(core.settings.settings, revision: core.revision))
    case .status: return .done(.status(status(in: core)))
    case .operation, .task, .tasks, .proposal, .proposals, .mail, .agent, .agents, .topology:
      preconditionFailure("these queries run as Query.operation")
    }
  }

  func status(in state: SwarmState) -> SwarmStatus {
    SwarmStatus(
      name: name, epoch: epoch, revision: state.revision, horizon: horizon, checkpoint: checkpointRevision,
      keys: state.state.liveKeys, chain: state.chain)
  }

  /// A value at a past revision. It reads the history only if the key has changed since.
  private func value(of key: StateKey, at reference: RevisionReference) throws(SwarmError) -> OperationStep<Answer> {
    let revision = try resolve(reference)
    try requireKept(revision)
    let cursor = Cursor(epoch: epoch, revision: revision)
    if let now = core.state.reading(of: key, agents: core.agents, cursor: cursor), now.revision <= revision {
      return .done(.value(now))
    }
    let snapshot = snapshot(of: key)
    let header = core.state.keys.slot(of: key).map { core.state.keys[$0].record.header }
    return .find { [documentCache, indexer = options.historyIndexer] journal async throws(SwarmError) in
      let past = PastKey(snapshot: snapshot, revision: revision, journal: journal, indexer: indexer)
      return .value(try await past.reading(header: header, cache: documentCache))
    }
  }

  // MARK: Revisions

  func resolve(_ reference: RevisionReference, field: String = "/at") throws(SwarmError) -> Revision {
    switch reference {
    case .cursor(let cursor) where cursor.epoch != epoch:
      throw .trimmed("\(cursor) belongs to another epoch of this swarm (for example, before a restore); read again")
    case .cursor(let cursor): return try resolve(.revision(cursor.revision), field: field)
    case .revision(let revision):
      guard revision <= core.revision else { throw .futureRevision(revision, head: core.revision) }
      guard revision >= 0 else { throw .invalid(field: field, "must be 0 or more, not \(revision)") }
      return revision
    }
  }

  /// - Throws: `.trimmed` for a revision before the horizon.
  func requireKept(_ revision: Revision) throws(SwarmError) {
    guard revision >= horizon else {
      throw .trimmed("revision \(revision) is no longer kept, because history is trimmed to revision \(horizon)")
    }
  }
}

/// Waits until this process has applied all entries up to a revision (rule §5.7).
struct FreshnessOperation: LocalOperation {
  let reference: RevisionReference

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Void> {
    let revision: Revision
    switch reference {
    case .cursor(let cursor) where cursor.epoch != swarm.epoch:
      throw .trimmed("\(cursor) belongs to another epoch of this swarm (for example, before a restore); read again")
    case .cursor(let cursor): revision = cursor.revision
    case .revision(let number): revision = number
    }
    guard revision >= 0 else { throw .invalid(field: "/at_least", "must be 0 or more, not \(revision)") }
    if swarm.core.revision >= revision { return .done(()) }
    if let stopped = swarm.stopped { throw stopped }
    if case .timedOut = event { throw .notReached(revision, head: swarm.core.revision) }
    return .wait(.init(key: .revision(revision)))
  }
}

extension Swarm {
  /// The maximum number of elements in one page of a listing.
  static let pageLimit = 1_000

  /// Validates a requested page size and clamps it to ``pageLimit``.
  static func checked(_ limit: Int) throws(SwarmError) -> Int {
    guard limit > 0 else { throw .invalid(field: "/limit", "must be at least 1, not \(limit)") }
    return min(limit, pageLimit)
  }
}
