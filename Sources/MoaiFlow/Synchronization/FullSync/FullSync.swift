import MoaiCRDT

extension SwarmConnection {
  /// Asks the agents that the coordinator knows.
  public func synchronize(
    _ key: StateKey, timeout: Duration, quorum: Int?, id: CommandID, through coordinator: any Coordinator,
    clock: any Clock<Duration>
  ) async throws(SwarmError) -> SyncReport {
    try await FullSync(connection: self, coordinator: coordinator, clock: clock, id: id)
      .run(key, timeout: timeout, quorum: quorum)
  }
}

/// The full sync of one key (rules §5.1, §5.2, §5.9): it asks the agents and copies, merges, and delivers the result.
///
/// Each session's answer is written as that agent's own write, at the base that the agent had seen. The sync waits up
/// to the timeout for the answers and the copies' edits, and as long again for the copies to confirm the result.
struct FullSync: Sendable {
  let connection: any SwarmConnection
  let coordinator: any Coordinator
  let clock: any Clock<Duration>
  let id: CommandID

  private var here: SwarmCoordinator? { (coordinator as? any SettlingCoordinator)?.here }

  func run(_ key: StateKey, timeout: Duration, quorum: Int?) async throws(SwarmError) -> SyncReport {
    if let quorum, quorum < 0 { throw .invalid(field: "/quorum", "must be 0 or more, not \(quorum)") }
    let request = SyncRequest(id: id, key: key, timeout: timeout)
    // A sync with `all` always has a quorum of its own. Released Swift clients send nothing else to tell it apart.
    let copies = try await CopySync(of: key, in: here?.swarm, skipsGone: quorum == nil, timeout: timeout, clock: clock)
    let outcome = SyncOutcome()
    var roll = SyncRoll(copies: copies, quorum: quorum)
    var result: Result<Merged, SwarmError> = .failure(.closed)
    var gathered = GatheredAnswers(answers: [], missing: [:])
    var duration = await measure {
      async let collected = copies.collectingEdits()
      gathered = await gather(request, besides: copies, outcome)
      roll.take(gathered, await collected)
    }
    let timeLeft = timeout - duration
    duration += await measure {
      if !roll.hasQuorum, timeLeft > .zero { roll.copies = await roll.copies.waitingForSkipped(upTo: timeLeft) }
      // Once the merge has begun, it finishes even if the caller is cancelled.
      result = Task.isCancelled ? .failure(.cancelled) : await merge(gathered, key: key, roll)
    }
    let merged: Merged
    do {
      merged = try result.get()
    } catch {
      await outcome.settle(succeeded: false)
      throw error
    }
    let hasResult = roll.hasQuorum
    await outcome.settle(succeeded: hasResult)
    if hasResult {
      _ = await coordinator.broadcast(.stateUpdate(key, merged.reading), excluding: merged.unwritten)
      duration += await measure { await deliver(merged.revision, for: request, to: &roll) }
    }
    let lost = hasResult ? await roll.copies.losses(upTo: merged.revision, for: id) : []
    let report = SyncReport(
      key: key, asked: roll.asked, quorum: roll.needed, responders: roll.responders, missing: roll.missing,
      conflicts: merged.conflicts, contributions: merged.contributions,
      discarded: merged.discarded + lost.map(Overwritten.init).filter { !merged.discarded.contains($0) },
      result: merged.reading, revision: merged.revision, duration: duration,
      copies: roll.copies.report(hasResult: hasResult), lost: lost)
    guard roll.hasQuorum else { throw .quorumNotReached(report) }
    return report
  }

  /// Asks the agents' sessions, and the copies of released clients.
  private func gather(_ request: SyncRequest, besides copies: CopySync, _ outcome: SyncOutcome) async -> GatheredAnswers
  {
    let released = await here?.releasedCopies(of: request.key, heldBy: Array(copies.agents)).map(\.agent) ?? []
    let replaced = copies.presentAgents.subtracting(released)
    let agents = await coordinator.agents().filter { !replaced.contains($0) }
    guard !agents.isEmpty else { return GatheredAnswers(answers: [], missing: [:]) }
    let gathered = await ask(request, to: agents) { agent, reply in
      // After success a late answer is one more write; after failure it is discarded.
      guard await outcome.succeeded(), case .state(let response) = reply else { return .discarded }
      return await writeLate(response, of: agent, to: request.key)
    }
    // An agent that disconnected before it could be asked does not count.
    let missing = gathered.missing.filter { $1 != .hasNoCopy && $1 != .unreachable(.unknownAgent($0)) }
    return GatheredAnswers(answers: gathered.answers, missing: missing)
  }

  /// Waits until the copies have confirmed the result.
  private func deliver(_ result: Revision, for request: SyncRequest, to roll: inout SyncRoll) async {
    async let delivered = { [copies = roll.copies] in await copies.delivering(result) }()
    let released = await here?.releasedCopies(of: request.key, heldBy: roll.responders) ?? []
    roll.noteMissing(await ReleasedCopySession.deliver(request, to: released))
    roll.copies = await delivered
  }

  /// - Parameter late: a coordinator of somebody else's only hears of it whether an answer was of any use.
  private func ask(
    _ request: SyncRequest, to agents: [AgentID],
    late: @escaping @Sendable (AgentID, AgentReply) async -> SwarmCoordinator.AnswerFate
  ) async -> GatheredAnswers {
    let message = AgentMessage.stateRequest(request)
    guard let settling = coordinator as? any SettlingCoordinator else {
      return await coordinator.request(message, to: agents, timeout: request.timeout) { await late($0, $1) == .joined }
    }
    return await settling.request(message, to: agents, timeout: request.timeout, settling: late)
  }

  private struct Merged {
    var contributions: [SyncReport.Contribution] = []
    var conflicts: [SyncReport.Contribution] = []
    var discarded: [Overwritten] = []
    /// Agents whose answers could not be written. They are not told the result, or they would take them for merged.
    var unwritten: Set<AgentID> = []
    var reading: StateReading?
    var revision: Revision = 0
  }

  /// An answer as a write of its agent.
  private struct Written {
    let contribution: SyncReport.Contribution
    var overwrote: [Overwritten] = []
    /// The key as the write left it; nil: nothing was written.
    var aftermath: Aftermath?
  }

  /// Steps 3 to 5. Writes nothing if too few answered. Whoever is not told offers the same again, so it fails only while nothing is merged, or
  /// where nobody knows whether an answer was written.
  private func merge(_ gathered: GatheredAnswers, key: StateKey, _ roll: SyncRoll) async -> Result<Merged, SwarmError> {
    do throws(SwarmError) {
      var merged = Merged()
      var last: Aftermath?
      let responses = gathered.answers.compactMap { answer in
        if case .state(let response) = answer.reply { (agent: answer.agent, response: response) } else { nil }
      }
      if roll.hasQuorum {
        if !roll.copies.isEmpty || gathered.answers.contains(where: { $0.reply.position != nil }) {
          try await catchUp()
        }
        for (agent, response) in responses {
          if response.content == .nothing { continue }
          let written: Written
          do throws(SwarmError) { written = try await write(response, of: agent, to: key) } catch {
            // Whoever asks again under the same id has each answer counted once.
            if case .outcomeUnknown = error { throw error }
            guard last != nil else { throw error }
            merged.contributions.append(
              .init(agent: agent, content: response.content, fate: .failed(error.description)))
            merged.unwritten.insert(agent)
            continue
          }
          merged.contributions.append(written.contribution)
          merged.discarded.append(contentsOf: written.overwrote)
          if let aftermath = written.aftermath { last = aftermath }
        }
        merged.conflicts = conflicts(in: merged.contributions, overwriting: merged.discarded)
      }
      if let last, last.answers != nil, !last.outcome.isRepeat {
        (merged.reading, merged.revision) = (last.reading, last.outcome.revision)
      } else {
        merged.reading = try await connection.reading(of: key)
        merged.revision =
          if let reading = merged.reading { reading.cursor.revision } else { try await connection.status().revision }
      }
      return .success(merged)
    } catch {
      return .failure(error)
    }
  }

  /// Waits for the edits that copies have sent through other hubs.
  private func catchUp() async throws(SwarmError) {
    guard let shared = coordinator as? SharedCoordinator else { return }
    try await shared.swarm.catchUpWithJournal()
  }

  /// Contributions that say different things, where more than one says something; and those that hid an unseen write.
  private func conflicts(
    in contributions: [SyncReport.Contribution], overwriting discarded: [Overwritten]
  ) -> [SyncReport.Contribution] {
    let said = Set(contributions.map(\.content))
    if said.count > 1 || !discarded.isEmpty { return contributions }
    return contributions.filter { $0.fate == .withoutBase }
  }

  private func write(
    _ response: SyncResponse, of agent: AgentID, to key: StateKey
  ) async throws(SwarmError) -> Written {
    func nothing(_ fate: SyncReport.Contribution.Fate) -> Written {
      Written(contribution: .init(agent: agent, content: response.content, fate: fate))
    }
    let current = try await connection.reading(of: key)
    var content: WriteRequest.Content
    switch response.content {
    case .nothing: return nothing(.alreadyThere)
    case .operations(let operations): content = .operations(operations)
    case .value(let value): content = .value(value)
    }
    if let current {
      // Only an answer that has seen the newest change, or has no base, can be judged by its value: three agents that
      // each counted from 10 to 11 mean 13.
      let hasSeenAll = response.base.map { $0.isAtOrAfter(current) } ?? true
      if hasSeenAll, response.content == .value(current.value) { return nothing(.alreadyThere) }
      if response.base == nil { return nothing(.withoutBase) }
    }
    if try await isUnchanged(response, of: key, current) { return nothing(.alreadyThere) }
    var command = CommandID(high: id.high, low: id.low ^ agent.stableHash)
    if let base = response.base, case .value(let value) = response.content {
      let earlier = here?.mergedValues.merge(of: key, by: agent, base: base)
      if let earlier, earlier.valueHash == MergedValues.hash(of: value) {
        return nothing(earlier.sync == id ? .merged(earlier.revision) : .alreadyThere)
      }
      if current?.type == .counter, let number = value.intValue {
        // The journal remembers this ID, so concurrent syncs, other hubs and restarts cannot count the value twice.
        command = CommandID(merging: key, of: agent, base: base, after: earlier?.revision ?? 0)
        if let counted = earlier?.number {
          let step = number.subtractingReportingOverflow(counted)
          guard !step.overflow else { return nothing(.refused("the difference does not fit in 64 bits")) }
          content = .operations([.increment(step.partialValue)])
        }
      }
    }
    // Somebody may write the key meanwhile, or have written it at another hub.
    let condition: RevisionReference? = response.base == nil ? .revision(0) : nil
    let request = Request(
      author: agent, via: .coordinator, id: command,
      body: .write([WriteRequest(key, content, base: response.base, ifRevision: condition)]))
    do {
      let aftermath = try await connection.performAndLook(request)
      switch aftermath.outcome.result {
      case .state(let state):
        remember(response, of: agent, for: key, as: current?.type, mergedAt: aftermath.outcome.revision)
        var written = nothing(.merged(aftermath.outcome.revision))
        (written.overwrote, written.aftermath) = (state.keys.flatMap(\.overwrote), aftermath)
        return written
      case .refused(.state(.conditionFailed)): return nothing(.withoutBase)
      case .refused(.idempotencyMismatch):
        return nothing(.refused("another answer with this base was sent before; read the key again to get a new base"))
      case .refused(let refusal): return nothing(.refused(refusal.description))
      default: return nothing(.alreadyThere)
      }
    } catch {
      switch error {
      case .invalid, .futureRevision, .trimmed: return nothing(.refused(error.description))
      default: throw error
      }
    }
  }

  private func remember(
    _ response: SyncResponse, of agent: AgentID, for key: StateKey, as type: CRDTType?, mergedAt revision: Revision
  ) {
    guard let base = response.base, case .value(let value) = response.content else { return }
    let merge = MergedValues.Merge(
      base: base, valueHash: MergedValues.hash(of: value), number: type == .register ? nil : value.intValue, sync: id,
      revision: revision)
    here?.mergedValues.record(merge, of: key, by: agent)
  }

  private func writeLate(
    _ response: SyncResponse, of agent: AgentID, to key: StateKey
  ) async -> SwarmCoordinator.AnswerFate {
    do throws(SwarmError) {
      switch try await write(response, of: agent, to: key).contribution.fate {
      case .merged, .alreadyThere: return .joined
      case .withoutBase, .refused, .failed: return .discarded
      }
    } catch .outcomeUnknown {
      return .unknown
    } catch {
      return .discarded
    }
  }

  /// Whether the response has the value of its base, so that the agent has changed nothing and is only behind.
  ///
  /// Only a register or a deleted key needs this check. For the other types, the write compares the value with its base
  /// (rule §4.4).
  private func isUnchanged(
    _ response: SyncResponse, of key: StateKey, _ current: StateReading?
  ) async throws(SwarmError) -> Bool {
    guard let base = response.base, case .value(let value) = response.content,
      current == nil || current?.type == .register
    else { return false }
    do {
      return try await connection.reading(of: key, at: base)?.value == value
    } catch {
      switch error {
      case .invalid, .futureRevision, .trimmed: return false
      default: throw error
      }
    }
  }

  private func measure(_ body: () async -> Void) async -> Duration {
    await clock.measure(body)
  }
}

extension RevisionReference {
  /// Whether who had seen this had seen the reading's last change.
  fileprivate func isAtOrAfter(_ reading: StateReading) -> Bool {
    switch self {
    case .revision(let revision): revision >= reading.revision
    case .cursor(let cursor): cursor.epoch == reading.cursor.epoch && cursor.revision >= reading.revision
    }
  }
}

/// Whether a full sync succeeded; late answers wait here until that is known.
private actor SyncOutcome {
  private var hasSucceeded: Bool?
  private var waiters: [CheckedContinuation<Bool, Never>] = []

  func settle(succeeded: Bool) {
    hasSucceeded = succeeded
    for waiter in waiters { waiter.resume(returning: succeeded) }
    waiters = []
  }

  func succeeded() async -> Bool {
    if let hasSucceeded { return hasSucceeded }
    return await withCheckedContinuation { waiters.append($0) }
  }
}

extension AgentID {
  var stableHash: UInt64 { Array(name.string.utf8).stableHash }
}
