import MoaiCRDT

// A document write takes its keys' turn, merges off the actor, and appends a conditional entry. If another hub or a
// plain write changed a key meanwhile, it merges again under the same command ID (rule §4.14). Any write of a
// key with a schema takes this path too, and is validated off the actor (rule §4.19).
extension Swarm {
  /// How often one call merges before it fails with `busy`, which a client retries.
  static let mergeAttempts = 64

  @inline(never)  // Keeps the caller's async frame small.
  nonisolated func performDocuments(of request: Request, id: CommandID, readsBack: Bool) async throws(SwarmError)
    -> Aftermath
  {
    try await perform(DocumentJob(request), for: request, id: id, readsBack: readsBack)
  }

  nonisolated func perform(
    _ job: DocumentJob, for request: Request, id: CommandID, readsBack: Bool
  ) async throws(SwarmError) -> Aftermath {
    try job.check(valueBytes: await writtenValueBytes)
    let keys = job.keys
    let hash = request.hash()
    try await takeTurns(at: keys)
    let result: Result<Aftermath, SwarmError>
    do throws(SwarmError) {
      result = .success(try await merge(job, for: request, id: id, hash: hash, readsBack: readsBack))
    } catch .refused(let refusal) {
      result = .success(Aftermath(Outcome(revision: 0, result: .refused(refusal)), []))
    } catch {
      result = .failure(error)
    }
    await endTurns(at: keys)
    return try result.get()
  }

  private nonisolated func merge(
    _ job: DocumentJob, for request: Request, id: CommandID, hash: UInt64, readsBack: Bool
  ) async throws(SwarmError) -> Aftermath {
    for _ in 0..<Swarm.mergeAttempts {
      guard let plan = try await plan(job, for: request, id: id, hash: hash) else {
        return try await drive(RequestOperation(request, id: id, readsBack: readsBack))
      }
      var planned = Request(author: request.author, via: request.via, id: request.id, body: plan.body)
      planned.demands = request.hasDocuments ? [] : request.demands
      planned.stage = plan.stage
      if plan.hasSchema, case .planned(var terms) = plan.stage {
        terms.verdicts =
          try await drive(RehearsalOperation(planned, id: id, hash: hash))?.verdicts(documentCache.validValues) ?? []
        planned.stage = .planned(terms)
      }
      let aftermath = try await drive(RequestOperation(planned, id: id, hash: hash, readsBack: readsBack))
      if aftermath.outcome.result.isOvertaken { continue }
      documentCache.note(plan, by: request.author, aftermath.outcome)
      return aftermath
    }
    throw .busy
  }

  /// Returns nil if the outcome is already known. The snapshots end here, so that applying the entry copies nothing.
  private nonisolated func plan(
    _ job: DocumentJob, for request: Request, id: CommandID, hash: UInt64
  ) async throws(SwarmError) -> DocumentPlanner.Plan? {
    guard let snapshots = try await drive(SnapshotOperation(job: job, request: request, id: id, hash: hash)) else {
      return nil
    }
    let versions = snapshots.documents.map(versions(of:))
    let planner = DocumentPlanner(
      author: request.author, job: job, versions: Dictionary(versions.map { ($0.snapshot.key, $0) }) { $1 },
      fits: { [options] in options.refusal(ofBytes: $0) == nil })
    do throws(SwarmError) {
      var plan = try await planner.plan()
      plan.hasSchema = snapshots.hasSchema
      return plan
    } catch {
      throw await machineError(error, of: id, by: request.author)
    }
  }

  nonisolated func versions(of snapshot: DocumentSnapshot) -> DocumentVersions {
    DocumentVersions(snapshot: snapshot, journal: journal, cache: documentCache) { revision throws(SwarmError) in
      try await self.replay(to: revision)
    }
  }

  /// The size limit of a value that a document write names. It can exceed a lowered limit, so that the key can shrink.
  private var writtenValueBytes: Int {
    max(machine.core.settings.settings.limits.valueBytes, SwarmLimits.releasedValueBytes)
  }

  private func machineError(_ error: SwarmError, of id: CommandID, by author: AgentID) -> SwarmError {
    step { $0.answer(to: id, by: author, after: error) }
  }

  private func replay(to revision: Revision) async throws(SwarmError) -> SwarmState {
    try await commandReplays.enter()
    defer { commandReplays.leave() }
    return try await SwarmState.past(of: ReplayableJournal(entries: journal, limits: options.tableLimits), at: revision)
  }

  /// Waits behind this process's earlier writers of the keys, so that n writers cost n merges.
  ///
  /// - Parameter keys: in ascending order, which rules out a deadlock.
  private func takeTurns(at keys: [StateKey]) async throws(SwarmError) {
    for (index, key) in keys.enumerated() {
      let queue = documentTurns[key] ?? ReplaySemaphore(permits: 1, options)
      documentTurns[key] = queue
      do { try await queue.enter() } catch {
        endTurns(at: Array(keys[..<index]))
        throw error
      }
    }
  }

  private func endTurns(at keys: [StateKey]) {
    for key in keys {
      documentTurns[key]?.leave()
      if documentTurns[key]?.isFree == true { documentTurns[key] = nil }
    }
  }
}

/// Takes a snapshot of each document key of a job. The result is nil if the request's outcome is already known.
private struct SnapshotOperation: LocalOperation {
  struct Snapshots: Sendable {
    let documents: [DocumentSnapshot]
    /// Whether any key of the job has a schema.
    let hasSchema: Bool
  }

  let job: DocumentJob
  let request: Request
  let id: CommandID
  let hash: UInt64

  var agent: AgentID? { request.author }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    Snapshots?
  > {
    if let stopped = swarm.stopped { throw stopped }
    if try swarm.knownOutcome(of: request, id, hash) != nil { return .done(nil) }
    var snapshots: [DocumentSnapshot] = []
    for write in job.writes {
      guard let document = write.document else { continue }
      let snapshot = swarm.snapshot(of: write.key)
      do throws(SwarmError) { try check(write, document, against: snapshot, in: swarm) } catch {
        throw swarm.answer(to: id, by: request.author, after: error)
      }
      snapshots.append(snapshot)
    }
    let hasSchema = swarm.core.settings.settings.firstWithSchema(of: job.writes.lazy.map(\.key)) != nil
    return .done(Snapshots(documents: snapshots, hasSchema: hasSchema))
  }

  private func check(
    _ write: WriteRequest, _ document: DocumentWrite, against snapshot: DocumentSnapshot,
    in swarm: borrowing SwarmMachine
  ) throws(SwarmError) {
    switch document.base?.kind {
    case .token(let token): _ = try swarm.resolve(.revision(token.revision), field: "/base")
    case .reference(let reference): _ = try swarm.resolve(reference, field: "/base")
    case .value, nil: break
    }
    if let condition = write.ifRevision, try swarm.resolve(condition, field: "/if_revision") != snapshot.revision {
      throw .refused(.state(.conditionFailed(write.key, current: snapshot.revision)))
    }
    if let type = snapshot.type, write.type ?? type != type || type == .counter || type == .set {
      var asked = CRDTType.map
      if case .value(let value) = document.content, value.objectValue == nil { asked = .register }
      throw .refused(.state(.typeMismatch(write.key, holds: type, asked: write.type ?? asked)))
    }
    if snapshot.record?.siblings(snapshot.agents) != nil { throw .refused(.document(.hasSiblings(write.key))) }
  }
}
