import MoaiCRDT

extension Swarm {
  /// If true, a call that is cancelled while it waits returns as if it had timed out. A hub ends requests by cancelling
  /// them, and must still send each a response.
  @TaskLocal package static var treatsCancellationAsTimeout = false

  /// How often a query starts again because history was trimmed while it read. Each restart can cost a replay.
  private static let trimRestartLimit = 3

  /// The journal for one reader of history, with a reservation of its own.
  var past: ReplayableJournal {
    ReplayableJournal(entries: journal, limits: options.tableLimits, memory: replayMemory())
  }

  private enum Progress<Answer: Sendable>: Sendable {
    case done(Answer)
    /// The operation's entry has been queued.
    case writing(Promise<Result<Aftermath, SwarmError>>)
  }

  /// Runs an operation's steps, and does the I/O and waiting between them.
  ///
  /// It awaits appends outside the actor. Many callers do so at once, and most need no further step, so they would
  /// queue for the actor in vain.
  ///
  /// - Parameters:
  ///   - limit: the total time that the operation may wait for events.
  ///   - first: the result of the operation's entry, if it has already taken its first step.
  ///   - turn: the caller's turn at the keys that the operation writes.
  nonisolated func drive<Local: LocalOperation>(
    _ initial: Local, waiting limit: Duration = .zero, clock: any Clock<Duration> = .continuous,
    from first: OperationEvent = .begun, passing turn: WriteTurn? = nil
  ) async throws(SwarmError) -> Local.Answer {
    var operation = initial
    let timeout = limit > .zero ? Timeout(limit, clock) : nil
    defer { timeout?.end() }
    var event = first
    var (mayBeCausedByLag, known) = (true, Revision(0))
    while true {
      do throws(SwarmError) {
        switch try await proceed(with: &operation, event, timeout, clock, turn, since: &known) {
        case .done(let answer):
          guard mayBeCausedByLag, operation.mayBeCausedByLag(answer) else { return answer }
          mayBeCausedByLag = false
          guard try await catchesUp(after: known) else { return answer }
          (operation, event) = (initial, .begun)
        case .writing(let result):
          switch await result.value {
          case .success(let aftermath):
            if let answer = operation.answer(after: aftermath) { return answer }
            event = .applied(aftermath)
          case .failure(let error): event = .failed(error)
          }
        }
      } catch {
        // Another hub may have written what is missing. Retry only once, because a busy swarm always has new entries.
        guard mayBeCausedByLag, operation.mayBeCausedByLag(at: error), try await catchesUp(after: known) else {
          throw error
        }
        (operation, event, mayBeCausedByLag) = (initial, .begun, false)
      }
    }
  }

  /// Runs steps until one yields a result or an entry. It must not suspend between a step and its wait, or it could
  /// miss the wake-up.
  ///
  /// - Parameter known: set to the revision that the first step sees.
  private func proceed<Local: LocalOperation>(
    with operation: inout Local, _ latest: OperationEvent, _ timeout: Timeout?, _ clock: any Clock<Duration>,
    _ turn: WriteTurn?, since known: inout Revision
  ) async throws(SwarmError) -> Progress<Local.Answer> {
    if case .begun = latest {
      try requireCurrent()
      if let agent = operation.agent { await hearReader(agent) }
    }
    known = machine.core.revision
    var event = latest
    var restarts = 0
    while true {
      switch try advance(&operation, event) {
      case .done(let answer): return .done(answer)
      case .find(let find):
        let horizon = machine.horizon
        try await queryReplays.enter()
        defer { queryReplays.leave() }
        do throws(SwarmError) {
          return .done(try await find(past))
        } catch .trimmed where operation.isQuestion && machine.horizon > horizon && restarts < Swarm.trimRestartLimit {
          // Repeat the step, so that it reads from the new horizon.
          restarts += 1
        }
      case .append where Local.isCancellable && Task.isCancelled:
        guard Swarm.treatsCancellationAsTimeout else { throw abandon(&operation, .cancelled) }
        event = .abandoned
      case .append(let entry, let readsBack):
        guard let stopped = machine.stopped else {
          return .writing(await commitIfIdle { enqueue(entry, readsBack: readsBack, passing: turn) })
        }
        event = .failed(stopped)
      case .read:
        let replays = operation.isQuestion ? queryReplays : commandReplays
        try await replays.enter()
        defer { replays.leave() }
        try await operation.read(past)
        event = .read
      case .wait(let wait):
        do throws(SwarmError) {
          event = try await self.wait(wait, for: operation.agent, timeout, clock)
        } catch .cancelled where Swarm.treatsCancellationAsTimeout {
          event = .timedOut
        } catch .notCurrent where Local.hasWritten {
          throw abandon(&operation, .outcomeUnknown("\(SwarmError.notCurrent)"))
        } catch {
          throw abandon(&operation, error)
        }
      }
    }
  }

  /// Lets an operation clean up before its caller gets an error, because other callers may be waiting behind it.
  private func abandon(_ operation: inout some LocalOperation, _ error: SwarmError) -> SwarmError {
    _ = try? advance(&operation, .abandoned)
    return error
  }

  @inline(never)  // Keeps the caller's async frame small.
  func advance<Local: LocalOperation>(
    _ operation: inout Local, _ event: OperationEvent
  ) throws(SwarmError) -> OperationStep<Local.Answer> {
    try step { (machine) throws(SwarmError) in try operation.step(event, in: &machine) }
  }

  @inline(never)  // Keeps the caller's async frame small.
  private func wait(
    _ wait: WaitCondition, for agent: AgentID?, _ timeout: Timeout?, _ clock: any Clock<Duration>
  ) async throws(SwarmError) -> OperationEvent {
    if let stopped = machine.stopped { throw stopped }
    guard let timeout, !timeout.isOver else { return .timedOut }
    guard machine.waitQueues.count < options.waitingReaders else { throw .busy }
    if wait.key == .tasks { alarm.clock = clock }
    let waiter = Waiter()
    let number = step { machine in
      machine.waitQueues.enter(
        wait.key, for: agent, wake: { waiter.end(.woken) }, end: { waiter.end(.ended($0)) }, isReady: wait.isReady)
    }
    let alarm = wait.until.map { instant in
      Timeout(.milliseconds(max(1, instant - machine.now)), clock) { waiter.end(.woken) }
    }
    // A read-only process must watch the journal itself to see other processes' writes.
    let reading = journal.isReadOnly ? Task { await keepRefreshing(for: waiter) } : nil
    let ending = await timeout.ending(of: waiter)
    reading?.cancel()
    alarm?.end()
    step { $0.waitQueues.leave(number, from: wait.key) }
    switch ending {
    case .woken: return .woken
    case .timedOut: return .timedOut
    case .cancelled: throw .cancelled
    case .ended(let error): throw error
    }
  }
}

extension Swarm: SwarmConnection {
  public nonisolated func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value {
    try await operation.runLocally(self)
  }

  public nonisolated func perform(_ request: Request) async throws(SwarmError) -> Outcome {
    let id = request.id ?? options.makeCommandID()
    if !request.needsPlanning, case .decided(let aftermath) = try await drive(RequestOperation(request, id: id)) {
      return aftermath.outcome
    }
    return try await performPlanned(of: request, id: id, readsBack: false).outcome
  }

  public nonisolated func performAndLook(_ request: Request) async throws(SwarmError) -> Aftermath {
    let id = request.id ?? options.makeCommandID()
    if !request.needsPlanning,
      case .decided(let aftermath) = try await drive(RequestOperation(request, id: id, readsBack: true))
    {
      return aftermath
    }
    return try await performPlanned(of: request, id: id, readsBack: true)
  }

  public func send(
    _ deltas: [ReplicaDelta], as author: AgentID, via: AgentID? = nil
  ) async throws(SwarmError) -> [Outcome] {
    let entries = try await retryingAfterCatchUp { (machine) throws(SwarmError) -> [Entry] in
      for delta in deltas { try machine.check(delta) }
      if let stopped = machine.stopped { throw stopped }
      machine.hear(author)
      return deltas.map { $0.entry(by: author, via: via) }
    }
    var outcomes: [Outcome] = []
    for result in await submit(entries) {
      switch result {
      case .success(let aftermath): outcomes.append(aftermath.outcome)
      // Report the deltas that were stored before the error. The next attempt will get the error.
      case .failure(let error): if outcomes.isEmpty { throw error } else { return outcomes }
      }
    }
    return outcomes
  }

  public nonisolated func answer(_ query: Query) async throws(SwarmError) -> Answer {
    if let operation = query.operation { return try await run(operation) }
    return try await drive(QueryOperation(query: query))
  }

  public nonisolated func answer(_ query: Query, atLeast freshness: Freshness) async throws(SwarmError) -> Answer {
    if journal.isReadOnly, freshness.limit <= .zero { try await refresh() }
    try await drive(FreshnessOperation(reference: freshness.revision), waiting: freshness.limit, clock: freshness.clock)
    return try await answer(query)
  }

  public nonisolated func rewind(
    _ request: RewindRequest, as author: AgentID, via: AgentID? = nil, id: CommandID? = nil, dryRun: Bool = false
  ) async throws(SwarmError) -> RewindReport {
    try await perform(
      RewindOperation(request, as: author, via: via, id: id, dryRun: dryRun, else: options.makeCommandID()))
  }
}

extension Request {
  /// Whether the request may need work off the actor before it becomes an entry.
  fileprivate var needsPlanning: Bool { if case .consensus = body { true } else { needsSnapshots } }
}
