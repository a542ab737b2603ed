import MoaiCRDT

/// Reverts recorded writes, or reports what that would do (rules §6.2, §6.3).
///
/// It plans from the journal's history, and plans again if another write changes one of the keys in the meantime.
struct RewindOperation: LocalOperation {
  /// The maximum number of plans for one rewind.
  static let attempts = 5

  private let request: RewindRequest
  private let author: AgentID
  private let via: AgentID?
  private let id: CommandID
  private let hash: UInt64
  private let isDry: Bool
  /// A conflicting attempt is recorded as an outcome, so each attempt needs its own command ID.
  private var attempt = 0
  private var overtaken: StateRefusal?
  private var planner: RewindPlanner?
  private var plan: RewindPlanner.Plan?

  var isQuestion: Bool { isDry }

  init(
    _ request: RewindRequest, as author: AgentID, via: AgentID?, id: CommandID?, dryRun: Bool,
    else newID: @autoclosure () -> CommandID
  ) {
    (self.request, self.author, self.via, isDry) = (request, author, via, dryRun)
    hash = request.hash(author: author, via: via)
    self.id = id ?? newID()
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    RewindReport
  > {
    switch event {
    case .failed(let error): throw error
    case .read: if let entry = try entry(in: swarm) { return entry }
    case .applied(let aftermath):
      switch aftermath.outcome.result {
      case .refused(.state(.changedSincePlanned(let key))): overtake(.changedSincePlanned(key))
      case .refused(let refusal): throw .refused(refusal)
      default: return .done(plan?.report(at: aftermath.outcome.revision) ?? .forgotten(aftermath.outcome.revision))
      }
    case .begun, .woken, .timedOut, .abandoned: break
    }
    if let stopped = swarm.stopped { throw stopped }
    while attempt < RewindOperation.attempts {
      guard !isDry, let first = swarm.core.outcome(of: id.attempt(attempt), by: author, requestHash: hash) else {
        planner = RewindPlanner(
          request: request, target: try swarm.target(of: request), head: swarm.core.revision, horizon: swarm.horizon,
          fits: { [options = swarm.options] in options.refusal(ofBytes: $0) == nil })
        return .read
      }
      if case .refused(.state(.changedSincePlanned)) = first.result {
        attempt += 1
        continue
      }
      if case .refused(let refusal) = first.result { throw .refused(refusal) }
      let (request, horizon) = (request, swarm.horizon)
      return .find { journal async throws(SwarmError) in
        try await request.report(ofRepeat: first.revision, in: journal, horizon: horizon)
      }
    }
    throw overtaken.map { .refused(.state($0)) } ?? .busy
  }

  mutating func read(_ journal: ReplayableJournal) async throws(SwarmError) { plan = try await planner?.plan(journal) }

  /// Returns nil if the plan is stale.
  private mutating func entry(in swarm: SwarmMachine) throws(SwarmError) -> OperationStep<RewindReport>? {
    guard let plan else { throw .busy }
    guard !isDry, let command = plan.command else { return .done(plan.report) }
    if let refusal = swarm.core.state.permanentRefusal(of: command) {
      overtake(refusal)
      return nil
    }
    return .append(
      Entry(author: author, via: via, id: id.attempt(attempt), requestHash: hash, command: .state(.rewind(command))))
  }

  private mutating func overtake(_ refusal: StateRefusal) {
    overtaken = refusal
    attempt += 1
  }
}

extension SwarmMachine {
  fileprivate func target(of request: RewindRequest) throws(SwarmError) -> RewindTarget {
    guard request.keys.count <= RewindRequest.patternLimit else {
      throw .invalid(
        field: "/keys", "must have at most \(RewindRequest.patternLimit) patterns, not \(request.keys.count)")
    }
    for (index, pattern) in request.keys.enumerated() where pattern.text.count > RewindRequest.patternBytes {
      throw .invalid(
        field: "/keys/\(index)", "must have at most \(RewindRequest.patternBytes) bytes, not \(pattern.text.count)")
    }
    switch request.target {
    case .agent(let agent, let since):
      let since = try resolve(since, field: "/since")
      try requireKept(since)
      return .agent(agent, since: since)
    case .revision(let revision):
      let revision = try resolve(revision, field: "/revision")
      guard revision > 0 else {
        throw .invalid(field: "/revision", "must be at least 1: the first entry has revision 1")
      }
      try requireKept(revision - 1)
      return .revision(revision)
    }
  }
}

extension StateTable {
  /// The refusal that the rewind would get because one of its keys has already changed.
  fileprivate func permanentRefusal(of rewind: RewindCommand) -> StateRefusal? {
    for effect in rewind.effects {
      let slot = keys.slot(of: effect.key)
      let touchedAt = slot.map { keys[$0].record.touchedAt }
      if touchedAt != effect.expected { return .changedSincePlanned(effect.key) }
    }
    return nil
  }
}

extension RewindRequest {
  /// Rebuilds the report for a retried rewind by planning it again at its original revision. If that history has been
  /// trimmed, only the revision is known.
  fileprivate func report(
    ofRepeat revision: Revision, in journal: ReplayableJournal, horizon: Revision
  ) async throws(SwarmError) -> RewindReport {
    do throws(SwarmError) {
      let entries: [JournalEntry]
      do { entries = try await journal.entries.read(after: revision - 1, entryLimit: 1, byteLimit: 1) } catch {
        throw SwarmError(error)
      }
      guard case .state(.rewind(let command))? = try entries.first?.entry(after: revision - 1).command else {
        return .forgotten(revision)
      }
      let planner = RewindPlanner(request: self, target: command.target, head: command.plannedAt, horizon: horizon)
      return try await planner.plan(journal).report(at: revision)
    } catch .trimmed {
      return .forgotten(revision)
    }
  }
}

extension RewindPlanner.Plan {
  fileprivate func report(at revision: Revision) -> RewindReport {
    var report = report
    report.revision = revision
    return report
  }
}

extension RewindReport {
  /// The report for a rewind whose history has been trimmed.
  fileprivate static func forgotten(_ revision: Revision) -> RewindReport {
    RewindReport(
      revision: revision, plannedAt: revision, entries: 0, changes: [], unchanged: [], blocked: [], dependents: [],
      dependentCount: 0)
  }
}

extension CommandID {
  /// The ID of the nth attempt at a command. Attempt 0 uses the ID itself.
  package func attempt(_ number: Int) -> CommandID {
    guard number > 0 else { return self }
    var hash = StableHash(seed: low)
    hash.combine(high)
    hash.combine(UInt64(number))
    return CommandID(high: high, low: hash.finalize())
  }
}

extension RewindRequest {
  fileprivate func hash(author: AgentID, via: AgentID?) -> UInt64 {
    var writer = ByteWriter(reservingCapacity: 64)
    writer.string(author.name.string)
    writer.string(via?.name.string ?? "")
    writer.byte(3)
    switch target {
    case .agent(let agent, let since):
      writer.string(agent.name.string)
      writer.reference(since)
    case .revision(let revision): writer.reference(revision)
    }
    for pattern in keys { writer.string(pattern.text.string) }
    writer.bool(isPartial)
    var hash = StableHash()
    hash.combine(bytes: writer.bytes)
    return hash.finalize()
  }
}
