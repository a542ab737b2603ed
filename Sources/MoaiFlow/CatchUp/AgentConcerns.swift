import MoaiCRDT

/// What has come that concerns an agent, in words that are always the same: what it should look at, and nothing that others wrote.
public struct AgentConcerns: Sendable, Hashable {
  public enum Kind: String, Sendable, Hashable, CaseIterable {
    /// A task that it can claim.
    case task
    case message
    case voteWanted = "vote_wanted"
    /// A proposal of its own, or one on which it could vote, was decided.
    case decision
    /// A task of its own has ended, or it has lost one.
    case outcome
    /// What it asked a person has an answer, or will have none.
    case answer
    /// Something is free that it wanted to reserve.
    case reservation
    /// A peer has failed or left.
    case agent
    /// A key has changed that it has asked for.
    case state
  }

  /// Empty: nothing came in time.
  public let kinds: [Kind]
  public let notice: AgentNotice
  /// From where the next wait goes on, so that it hears of nothing twice.
  public let cursor: Cursor
  /// How many tasks the agent lost without releasing them. They are one cause of the kind `outcome`.
  public let lostLeases: Int
  /// The events themselves, if the caller asked for them. They contain text from other agents.
  public internal(set) var events: [CatchUpItem] = []

  package init(kinds: [Kind], notice: AgentNotice, cursor: Cursor, lostLeases: Int = 0) {
    (self.kinds, self.notice, self.cursor, self.lostLeases) = (kinds, notice, cursor, lostLeases)
  }
}

extension AgentPresence {
  /// Waits for whatever concerns the agent: a task that it can do, mail, a vote, a decision, an end of a task, an answer of a person, something that it
  /// wanted to reserve, a peer that has gone, or a key that begins as `key`.
  ///
  /// - Parameters:
  ///   - since: the cursor of the last response, or nil for everything that the agent has not acknowledged.
  ///   - key: the prefix of the keys to watch.
  ///   - includingEvents: whether to return ``AgentConcerns/events``. Reading a message there does not acknowledge it.
  ///   - limit: the longest time to wait.
  public func concerns(
    since: Cursor? = nil, key: String? = nil, includingEvents: Bool = false, waiting limit: Duration = .zero
  ) async throws(SwarmError) -> AgentConcerns {
    let query = [("since", since?.description), ("key", key), ("include", includingEvents ? "events" : nil)]
    let keys = key.map { [UTF8String($0)] } ?? []
    let operation = SwarmOperation(
      ConcernsOperation(agent: agent, since: since, keys: keys, includesEvents: includingEvents), timeout: limit,
      request: .get("agents", "\(agent)", "concerns", query: query)
    ) { try AgentConcerns.form.read($0) }
    return try await connection.run(operation.polling { $0.kinds.isEmpty })
  }
}

private struct ConcernsOperation: LocalOperation {
  let agent: AgentID?
  let since: Cursor?
  let keys: [UTF8String]
  let includesEvents: Bool

  mutating func step(
    _ event: OperationEvent, in swarm: inout SwarmMachine
  ) throws(SwarmError) -> OperationStep<AgentConcerns> {
    if let stopped = swarm.stopped { throw stopped }
    guard let agent else { return .read }
    guard swarm.core.roster[agent] != nil else { throw .refused(.agent(.unknown(agent))) }
    let kinds = swarm.concerns(of: agent, since: since, keys: keys)
    var isOver = !kinds.isEmpty
    if case .timedOut = event { isOver = true }
    guard !isOver else {
      let known = since.flatMap { $0.epoch == swarm.epoch ? $0.revision : nil }
      let position = known.map { CatchUpPosition(after: $0) } ?? swarm.core.roster.catchUps[agent].position
      let lost = swarm.core.tasks.lost.losses(of: agent, after: position[.outcomes].order)
      var concerns = AgentConcerns(
        kinds: kinds, notice: swarm.notice(for: agent), cursor: swarm.cursor, lostLeases: lost.count)
      if includesEvents {
        concerns.events = swarm.core.events(for: agent, after: position, keys: keys).filter {
          $0.kind != .message || kinds.contains(.message)
        }
      }
      return .done(concerns)
    }
    // Who holds a task may wait for an answer that it needs.
    let isIdle = swarm.core.tasks.held[agent]?.isEmpty != false
    if isIdle { swarm.idle.add(agent, at: swarm.instant.monotonic) }
    let keys = keys
    // Mail that was taken and not acknowledged comes back.
    let back = swarm.core.mail.nextVisible(for: agent, replyTo: nil).flatMap { $0 > swarm.now ? $0 : nil }
    let repetition = isIdle ? swarm.now + IdleAgents.repetition : nil
    return .wait(
      .init(key: .concerns(keys: !keys.isEmpty), until: [back, repetition].compactMap(\.self).min()) {
        core, _ in
        core.hasJustChanged(keys)
      })
  }
}

extension SwarmState {
  /// Whether the last entry has changed a key that begins as one of these.
  fileprivate func hasJustChanged(_ prefixes: [UTF8String]) -> Bool {
    var found = false
    state.keys.forEachChanged(after: revision - 1) { slot in
      let key = state.keys.id(of: slot).name.string.utf8
      found = prefixes.contains { key.starts(with: $0.string.utf8) }
      return !found
    }
    return found
  }
}

extension SwarmMachine {
  fileprivate mutating func concerns(of agent: AgentID, since: Cursor?, keys: [UTF8String]) -> [AgentConcerns.Kind] {
    // Of another epoch nothing is known to have been seen.
    let known = since.flatMap { $0.epoch == epoch ? $0.revision : nil }
    let position = known.map { CatchUpPosition(after: $0) } ?? core.roster.catchUps[agent].position
    var found = Set(
      core.concerns(of: agent, after: position, keys: keys).map { kind -> AgentConcerns.Kind in
        switch kind {
        case .lease, .task: .outcome
        case .decision: .decision
        case .answer: .answer
        case .voteWanted: .voteWanted
        case .message: .message
        case .agent: .agent
        case .state: .state
        }
      })
    // It may all be taken, and not acknowledged yet: there is nothing to read then.
    if found.contains(.message), core.mail.boxes[agent]?.hasNews(at: now) != true { found.remove(.message) }
    if lastClaimableAt > known ?? -1, notice(for: agent).tasks > 0 { found.insert(.task) }
    if reservationQueue.hasWish(of: agent) {
      let held = core.reservations.holdings(core.tasks)
      // It may have it by a task, or through another hub.
      for own in held where own.agent == agent {
        reservationQueue.fulfil(own.request, of: agent, at: instant.monotonic)
      }
      let freed = reservationQueue.lastFreed(for: agent, among: held, at: core.revision, instant.monotonic)
      if let freed, freed > known ?? -1 { found.insert(.reservation) }
    }
    return AgentConcerns.Kind.allCases.filter { found.contains($0) }
  }
}
