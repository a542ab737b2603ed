import MoaiCRDT

extension Swarm {
  /// Whether calls of this task that are cancelled while they wait are answered as if their time were over. A hub ends requests in this way, and
  /// owes each an answer.
  @TaskLocal package static var treatsCancellationAsTimeout = false

  private var past: ReplayableJournal { ReplayableJournal(entries: journal, limits: options.tableLimits) }

  /// How far an errand has come.
  private enum Progress<Answer: Sendable>: Sendable {
    case done(Answer)
    /// Its entry is on its way into the journal.
    case writing(Promise<Result<Aftermath, SwarmError>>)
  }

  /// Does an errand, step by step.
  ///
  /// Whoever waits for the journal does so outside the actor. Many do at once, and most need nothing more of the swarm afterwards:
  /// within it they would stand in line for that.
  ///
  /// - Parameter limit: how long it may wait for something to happen.
  nonisolated func run<Wanted: LocalOperation>(
    _ wanted: Wanted, waiting limit: Duration = .zero, clock: any Clock<Duration> = .continuous
  ) async throws(SwarmError) -> Wanted.Answer {
    var errand = wanted
    let patience = limit > .zero ? Timeout(limit, clock) : nil
    defer { patience?.end() }
    var news = OperationEvent.begun
    var (mayBeCausedByLag, known) = (true, Revision(0))
    while true {
      do throws(SwarmError) {
        switch try await proceed(with: &errand, news, patience, clock, since: &known) {
        case .done(let answer): return answer
        case .writing(let result):
          switch await result.value {
          case .success(let aftermath):
            if let answer = errand.answer(after: aftermath) { return answer }
            news = .applied(aftermath)
          case .failure(let error): news = .failed(error)
          }
        }
      } catch {
        // What is missing here may have come by another hub. Once: where others write all the time, something always comes.
        guard mayBeCausedByLag, errand.mayBeCausedByLag(at: error), await catchesUp(after: known) else { throw error }
        (errand, news, mayBeCausedByLag) = (wanted, .begun, false)
      }
    }
  }

  /// Does steps until there is an answer or an entry. Between a step and its wait nothing else happens in the swarm, or it would be missed.
  ///
  /// - Parameter known: becomes the revision that the first step sees.
  private func proceed<Wanted: LocalOperation>(
    with errand: inout Wanted, _ latest: OperationEvent, _ patience: Timeout?, _ clock: any Clock<Duration>,
    since known: inout Revision
  ) async throws(SwarmError) -> Progress<Wanted.Answer> {
    if case .begun = latest, let agent = errand.agent { await hearReader(agent) }
    known = machine.core.revision
    var news = latest
    while true {
      switch try advance(&errand, news) {
      case .done(let answer): return .done(answer)
      case .find(let find):
        try await queryReplays.enter()
        defer { queryReplays.leave() }
        return .done(try await find(past))
      case .append where Wanted.isCancellable && Task.isCancelled:
        guard Swarm.treatsCancellationAsTimeout else { throw abandon(&errand, .cancelled) }
        news = .abandoned
      case .append(let entry, let readsBack):
        guard let stopped = machine.stopped else { return .writing(enqueue(entry, readsBack: readsBack)) }
        news = .failed(stopped)
      case .read:
        let replays = errand.isQuestion ? queryReplays : commandReplays
        try await replays.enter()
        defer { replays.leave() }
        try await errand.read(past)
        news = .read
      case .wait(let wait):
        do throws(SwarmError) {
          news = try await self.wait(wait, for: errand.agent, patience, clock)
        } catch .cancelled where Swarm.treatsCancellationAsTimeout || Wanted.hasWritten {
          news = .timedOut
        } catch {
          throw abandon(&errand, error)
        }
      }
    }
  }

  /// Tells an errand that its caller gets an error in place of an answer: others may wait for what it has left behind.
  private func abandon(_ errand: inout some LocalOperation, _ error: SwarmError) -> SwarmError {
    _ = try? advance(&errand, .abandoned)
    return error
  }

  @inline(never)  // Tools/async-frames
  private func advance<Wanted: LocalOperation>(
    _ errand: inout Wanted, _ news: OperationEvent
  ) throws(SwarmError) -> OperationStep<Wanted.Answer> {
    try step { (machine) throws(SwarmError) in try errand.step(news, in: &machine) }
  }

  @inline(never)  // Tools/async-frames
  private func wait(
    _ wait: WaitCondition, for agent: AgentID?, _ patience: Timeout?, _ clock: any Clock<Duration>
  ) async throws(SwarmError) -> OperationEvent {
    if let stopped = machine.stopped { throw stopped }
    guard let patience, !patience.isOver else { return .timedOut }
    guard machine.waitQueues.count < options.waitingReaders else { throw .busy }
    if wait.place == .tasks { alarm.clock = clock }
    let waiter = Waiter()
    let number = step { machine in
      machine.waitQueues.enter(
        wait.place, for: agent, wake: { waiter.end(.woken) }, end: { waiter.end(.ended($0)) }, isReady: wait.isReady)
    }
    let alarm = wait.until.map { instant in
      Timeout(.milliseconds(max(1, instant - machine.now)), clock) { waiter.end(.woken) }
    }
    // Nothing else tells this process what others write.
    let reading = journal.isReadOnly ? Task { await keepRefreshing(for: waiter) } : nil
    let ending = await patience.ending(of: waiter)
    reading?.cancel()
    alarm?.end()
    step { $0.waitQueues.leave(number, from: wait.place) }
    switch ending {
    case .woken: return .woken
    case .timedOut: return .timedOut
    case .cancelled: throw .cancelled
    case .ended(let error): throw error
    }
  }
}

extension Swarm: SwarmConnection {
  public nonisolated func perform(_ request: Request) async throws(SwarmError) -> Outcome {
    try await run(RequestOperation(request, id: request.id ?? options.makeCommandID())).outcome
  }

  public nonisolated func performAndLook(_ request: Request) async throws(SwarmError) -> Aftermath {
    try await run(RequestOperation(request, id: request.id ?? options.makeCommandID(), readsBack: true))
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
      // What was stored before an error stays told; the error is for the next attempt.
      case .failure(let error): if outcomes.isEmpty { throw error } else { return outcomes }
      }
    }
    return outcomes
  }

  public nonisolated func answer(_ query: Query) async throws(SwarmError) -> Answer {
    try await run(QueryOperation(query), waiting: query.patience)
  }

  public nonisolated func answer(_ query: Query, atLeast freshness: Freshness) async throws(SwarmError) -> Answer {
    if journal.isReadOnly, freshness.limit <= .zero { try await refresh() }
    try await run(FreshnessOperation(reference: freshness.revision), waiting: freshness.limit, clock: freshness.clock)
    return try await answer(query)
  }

  public nonisolated func rewind(
    _ request: RewindRequest, as author: AgentID, via: AgentID? = nil, id: CommandID? = nil, dryRun: Bool = false
  ) async throws(SwarmError) -> RewindReport {
    try await run(
      RewindOperation(request, as: author, via: via, id: id, dryRun: dryRun, else: options.makeCommandID()))
  }

  public nonisolated func claim(
    _ count: Int, leaseMilliseconds: Int64, waiting limit: Duration, as agent: AgentID, via: AgentID?, id: CommandID?,
    clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Lease] {
    let errand = try ClaimOperation(
      count, leaseMilliseconds: leaseMilliseconds, as: agent, via: via, id: id, else: options.makeCommandID())
    return try await run(errand, waiting: limit, clock: clock)
  }

  public nonisolated func receive(
    _ limit: Int, visibilityMilliseconds: Int64, replyTo: MessageID?, waiting patience: Duration, as agent: AgentID,
    via: AgentID?, id: CommandID?, clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Message] {
    let errand = try ReceiveOperation(
      limit, visibilityMilliseconds: visibilityMilliseconds, replyTo: replyTo, as: agent, via: via, id: id,
      else: options.makeCommandID())
    return try await run(errand, waiting: patience, clock: clock)
  }

  public nonisolated func heartbeat(_ heartbeat: Heartbeat, of agent: AgentID) async throws(SwarmError) -> AgentStatus {
    try await run(try HeartbeatOperation(heartbeat, of: agent))
  }

  public nonisolated func catchUp(
    of agent: AgentID, acknowledging cursor: CatchUpCursor?, byteLimit: Int, via: AgentID?
  ) async throws(SwarmError) -> CatchUpPage {
    try await run(try CatchUpOperation(of: agent, acknowledging: cursor, byteLimit: byteLimit, via: via))
  }
}
