import MoaiCRDT

// A document write takes its keys' turn, merges off the actor, and appends a conditional entry. If another hub or a
// plain write changed a key meanwhile, it merges again under the same command ID (rule §4.14). Any write of a
// key with a schema takes this path too, and is validated off the actor (rule §4.19).
extension Swarm {
  /// How often one call merges before it fails with `busy`, which a client retries.
  static let mergeAttempts = 64

  @inline(never)  // Keeps the caller's async frame small.
  nonisolated func performPlanned(of request: Request, id: CommandID, readsBack: Bool) async throws(SwarmError)
    -> Aftermath
  {
    if case .consensus = request.body { return try await performConsensus(request, id: id, readsBack: readsBack) }
    // A precondition on the key's revision shows that the author has seen the value.
    let job = request.demands.isEmpty ? await mergingPlainWrites(of: DocumentJob(request)) : DocumentJob(request)
    guard let scope = HandlerScope.current(creating: job.writes) else {
      return try await perform(job, for: request, id: id, readsBack: readsBack)
    }
    return try await HandlerScope.with(scope) { () throws(SwarmError) in
      try await perform(job, for: request, id: id, readsBack: readsBack)
    }
  }

  nonisolated func perform(
    _ job: DocumentJob, for request: Request, id: CommandID, readsBack: Bool
  ) async throws(SwarmError) -> Aftermath {
    let valueBytes = await writtenValueBytes
    let bytes = job.writes.reduce(0) { $0 + ($1.document.map(job.size) ?? 0) }
    let command = try await MergeLane.run(for: epoch, bytes: bytes) { () throws(SwarmError) in
      try job.check(valueBytes: valueBytes)
      return SubmittedCommand(request: request, id: id, hash: request.hash())
    }
    do throws(SwarmError) {
      return try await withTurn(at: job.keys) { turn throws(SwarmError) in
        try await merge(job, for: command, in: turn, readsBack: readsBack)
      }
    } catch .refused(let refusal) {
      guard request.id != nil, let action = refusal.actionUsingUpID else {
        return Aftermath(Outcome(revision: 0, result: .refused(refusal)), [])
      }
      let entry = Entry(author: request.author, via: request.via, id: id, requestHash: command.hash, action: action)
      return try await submit(entry).get()
    }
  }

  private nonisolated func merge(
    _ job: DocumentJob, for command: SubmittedCommand, in turn: WriteTurn, readsBack: Bool
  ) async throws(SwarmError) -> Aftermath {
    let request = command.request
    var forecasts: [StateKey: KeyForecast] = [:]
    if job.canFollowQueuedWrites, request.question == nil, request.held == nil {
      forecasts = try await take(turn, for: job)
    } else {
      try await holdAlone(turn)
    }
    let memory = options.memory?.reservation(for: .work, of: name)
    defer { memory?.release() }
    let question = request.question == nil ? nil : try await preparedQuestion(of: command)
    for number in 0..<Swarm.mergeAttempts {
      let followed = forecasts.isEmpty ? nil : await plan(job, for: command, memory, after: forecasts)
      if followed == nil, number > 0 || !forecasts.isEmpty { try await holdAlone(turn) }
      forecasts = [:]
      guard let plan = followed == nil ? try await plan(job, for: command, memory) : followed else {
        let known = RequestOperation(request, id: command.id, readsBack: readsBack)
        guard case .decided(let aftermath) = try await drive(known) else { continue }
        return aftermath
      }
      let isConflict = if case .conflicted = plan.stage { true } else { false }
      var planned = Request(
        author: request.author, via: request.via, id: request.id,
        body: isConflict ? .write(plan.writes) : job.body(with: plan.writes))
      planned.demands = request.needsSnapshots ? [] : request.demands
      (planned.stage, planned.held) = (plan.stage, request.held)
      if !isConflict { planned.effects = request.effects }
      if !isConflict, let question {
        try await requireAnswerable(question, after: plan.writes)
        planned.question = question
      }
      if plan.needsRehearsal, case .planned(var terms) = plan.stage,
        let rehearsal = try await drive(RehearsalOperation(planned, id: command.id, hash: command.hash))
      {
        let result = await rehearsal.run(documentCache.validValues)
        if let duplicate = result.duplicate { throw .refused(.state(duplicate)) }
        terms.verdicts = result.verdicts
        if result.refusal != nil, terms.copyEdit?.count == 1 { terms.copyEdit = job.stamp(ifRefusedFor: .invalid) }
        terms.checks += rehearsal.unguardedKeys
        planned.stage = .planned(terms)
      }
      let operation = RequestOperation(planned, id: command.id, hash: command.hash, readsBack: readsBack)
      let attempt = try await drive(operation, passing: turn)
      guard case .decided(let aftermath) = attempt, !aftermath.outcome.result.isOvertaken else { continue }
      documentCache.note(plan, by: request.author, aftermath.outcome)
      return aftermath
    }
    throw .busy
  }

  /// Plans a job against the results of queued writes.
  ///
  /// Returns nil for any refusal or conflict. It would show values that are not on disk yet, and may never be.
  private nonisolated func plan(
    _ job: DocumentJob, for command: SubmittedCommand, _ memory: MemoryAccount.Reservation?,
    after forecasts: [StateKey: KeyForecast]
  ) async -> DocumentPlanner.Plan? {
    guard var plan = try? await plan(job, for: command, memory, forecasts: forecasts), !plan.needsRehearsal,
      case .planned(var terms) = plan.stage,
      plan.writes.allSatisfy({ forecasts[$0.key] == nil || $0.isIndependentOfStoredValue })
    else { return nil }
    terms.preceding = forecasts.values.map(\.last).sorted { $0.key < $1.key }
    plan.stage = .planned(terms)
    return plan
  }

  /// Returns nil if the outcome is already known. The snapshots end here, so that applying the entry copies nothing.
  private nonisolated func plan(
    _ job: DocumentJob, for command: SubmittedCommand, _ memory: MemoryAccount.Reservation?,
    forecasts: [StateKey: KeyForecast] = [:]
  ) async throws(SwarmError) -> DocumentPlanner.Plan? {
    let operation = SnapshotOperation(job: job, command: command, forecasts: forecasts)
    guard let snapshots = try await drive(operation) else { return nil }
    do {
      try await reserveMemory(forDocuments: snapshots.documents.values.reduce(0) { $0 + $1.size }, in: memory)
      return try await plan(job, by: command.request.author, from: snapshots)
    } catch {
      throw await machineError(error, of: command.id, by: command.request.author)
    }
  }

  nonisolated func plan(_ job: DocumentJob, by author: AgentID, from snapshots: JobSnapshots) async throws(SwarmError)
    -> DocumentPlanner.Plan
  {
    let planner = DocumentPlanner(
      author: author, job: job, versions: snapshots.documents.mapValues(versions(of:)),
      fits: { [options] in options.refusal(ofBytes: $0) == nil })
    var plan = try await planner.plan()
    plan.needsRehearsal = snapshots.needsRehearsal
    return plan
  }

  package nonisolated var shownValues: ShownValues { documentCache.shownValues }

  func snapshot(of key: StateKey) -> DocumentSnapshot { machine.snapshot(of: key) }

  nonisolated func versions(of snapshot: DocumentSnapshot) -> DocumentVersions {
    DocumentVersions(snapshot: snapshot, journal: journal, cache: documentCache) { revision throws(SwarmError) in
      guard snapshot.queuedLinks.isEmpty else { throw DocumentVersions.staleBase("the key has queued writes") }
      return try await self.pastValue(of: snapshot, at: revision)
    }
  }

  /// The size limit of a value that a document write names. It can exceed a lowered limit, so that the key can shrink.
  var writtenValueBytes: Int {
    max(machine.core.settings.settings.limits.valueBytes, SwarmLimits.smallValueBytes)
  }

  private func machineError(_ error: SwarmError, of id: CommandID, by author: AgentID) -> SwarmError {
    step { $0.answer(to: id, by: author, after: error) }
  }

  private func pastValue(of snapshot: DocumentSnapshot, at revision: Revision) async throws(SwarmError) -> StateValue? {
    try await commandReplays.enter()
    defer { commandReplays.leave() }
    return try await PastKey(snapshot: snapshot, revision: revision, journal: past, indexer: options.historyIndexer)
      .value()
  }
}

extension WriteRequest {
  /// Whether its entry can be built without the key's stored value. Other plain writes are compared with that value.
  fileprivate var isIndependentOfStoredValue: Bool {
    switch change {
    case .planned: true
    case .plain(.operations(let operations)): operations.allSatisfy { $0.type == .counter }
    default: false
    }
  }
}

extension Refusal {
  /// The entry that makes a refusal final although the state may change back. Without it, a delayed duplicate of the
  /// request could commit after its caller has been told that nothing was written.
  fileprivate var actionUsingUpID: Entry.Action? {
    switch self {
    case .document(.checkFailed(let key, let path)): .failedCheck(key, path)
    case .document(.outOfBounds(let key, let path, let current)): .failedBound(key, path, current: current)
    default: nil
    }
  }
}
