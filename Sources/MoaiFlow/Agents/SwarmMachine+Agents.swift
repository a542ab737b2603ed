import MoaiCRDT

/// What somebody who watches a swarm's agents is told.
package enum AgentNews: Sendable, Hashable {
  /// What entries did, in their order, up to a cursor from which a watcher can go on.
  case event(AgentEvent, Cursor)
  /// What has become of the health of some, as this process sees it.
  case health([HealthReport])
  /// An agent lost a task without giving it back, and why; up to a cursor. Nil: its entry did more, which comes next.
  case leaseLost(AgentID, TaskID, reason: String, Cursor?)
}

package typealias AgentMailbox = Mailbox<AgentNews>

/// Somebody who is told the news about agents, at once and without waiting.
package struct AgentWatcher: Sendable {
  /// Returns whether he still wants to know.
  package let take: @Sendable (AgentNews) -> Bool
  /// Nothing comes any more.
  package let end: @Sendable (SwarmError?) -> Void

  package init(take: @escaping @Sendable (AgentNews) -> Bool, end: @escaping @Sendable (SwarmError?) -> Void = { _ in })
  {
    self.take = take
    self.end = end
  }
}

extension AgentRecord {
  /// What was last done to the agent, by the entry at a revision.
  func event(of agent: AgentID, at revision: Revision) -> AgentEvent {
    let kind: AgentEvent.Kind =
      if !isRegistered {
        .unregistered
      } else if failure != nil {
        .failed
      } else {
        incarnation == revision ? .registered : .recovered
      }
    return AgentEvent(kind: kind, agent: agent, incarnation: incarnation)
  }
}

extension Entry {
  /// Whom it declares failed.
  fileprivate var failing: AgentID? { if case .agent(.fail(let agent, _, _)) = command { agent } else { nil } }
}

extension SwarmMachine {
  // MARK: Signs of life

  /// Notes that an agent lives: it has asked for something. If it had been declared failed, the entry that recovers it goes
  /// before whatever it asks for.
  mutating func hear(_ agent: AgentID) {
    guard core.roster.count > 0 else { return }
    note(agent, nil)
    recover(agent)
  }

  /// The same for one whose client has opened a stream again, as clients do by themselves, or waits: silence that it may have announced goes
  /// on.
  mutating func hearStream(of agent: AgentID) {
    let trust = health[trustOf: agent]
    hear(agent)
    health[trustOf: agent] = trust
  }

  /// The same for an agent that waits until its recovery is applied, so that what it sees is of afterwards (rule §7.4).
  ///
  /// - Returns: the entry that recovers it; nil: it had not failed.
  mutating func greet(_ agent: AgentID) -> Entry? {
    guard core.roster.count > 0 else { return nil }
    note(agent, nil)
    return core.roster[agent].flatMap { $0.failure == nil ? nil : recovery(of: agent, $0) }
  }

  mutating func note(_ agent: AgentID, _ heartbeat: Heartbeat?) {
    if let report = health.hear(agent, heartbeat, at: instant.monotonic) { tell(.health([report])) }
  }

  private mutating func recover(_ agent: AgentID) {
    guard stopped == nil, let record = core.roster[agent], record.failure != nil else { return }
    // What it asks at the same time is behind the same entry.
    if let begun = recovering[agent], instant.monotonic - begun < HealthTracker.retry { return }
    recovering[agent] = instant.monotonic
    accept(recovery(of: agent, record))
  }

  private func recovery(of agent: AgentID, _ record: AgentRecord) -> Entry {
    entry(.agent(.recover(agent, incarnation: record.incarnation)))
  }

  // MARK: Watching

  /// Looks at whoever may have been silent for too long, and declares those failed that have been. Who looks, and how often,
  /// does not matter, as long as it is more often than ``SwarmOptions/pauseLimit``.
  ///
  /// - Parameters:
  ///   - now: milliseconds since 1970.
  ///   - isWriting: whether the journal has a batch in hand.
  mutating func superviseAgents(now: Int64, isWriting: Bool) {
    guard stopped == nil, !isStale else { return }
    if !hasPaused {
      (supervisedAt, contact.owesResumption) = (instant, false)
      retireAgents()
      sweepAgents()
    } else if !isWriting {
      // The writer sees it, too, and resumes the leases first.
      accept(entry(.journal(.tick)))
    }
    // Whoever waits for an answer is there. A command that waits in the background may outlive the client that tells of its life.
    for agent in waitQueues.agents where !health.isDisconnected(agent) { hearStream(of: agent) }
    let (reports, silent) = health.advance(to: instant.monotonic)
    if !reports.isEmpty { tell(.health(reports)) }
    let suspects = silent + askSilentHolders().filter { !silent.contains($0) }
    guard !suspects.isEmpty || !accused.isEmpty else { return }
    let unanswered = queue.authors
    let declared = Set((queue.written + queue.pending).compactMap(\.entry.failing))
    // What did not get into the journal says nothing of what another hub declares later.
    accused = accused.filter { declared.contains($0.key) }
    for suspect in suspects where !declared.contains(suspect.agent) {
      // It says nothing because it waits for this process, or for its disk.
      if unanswered.contains(suspect.agent) {
        note(suspect.agent, nil)
        continue
      }
      let lastSign = suspect.silence.map { now - $0 }
      accused[suspect.agent] = instant.monotonic
      var verdict = entry(
        .agent(.fail(suspect.agent, incarnation: suspect.incarnation, lastSign: lastSign)))
      verdict.failureCause =
        health.isDisconnected(suspect.agent) ? .disconnected : silent.contains(suspect) ? .silent : .unanswered
      accept(verdict)
    }
  }

  /// Watches whoever is registered: silence counts from now on (rule §7.2).
  mutating func admitAgents() {
    for slot in core.roster.rows.rows.indices where core.roster.rows[slot].record.isRegistered {
      admit(core.roster.rows.id(of: slot), core.roster.rows[slot].record)
    }
  }

  /// Vouches for those who hold tasks until their leases end: they may have announced their silence while this process was away.
  mutating func trustHolders() {
    for (agent, held) in core.tasks.held {
      // By the journal's own time: leases that ended during an outage may still be resumed.
      guard let end = held.compactMap({ core.tasks[$0]?.lease?.expiresAt }).max(), end > core.time else { continue }
      health.trust(agent, milliseconds: end - core.time, at: instant.monotonic)
    }
  }

  private mutating func admit(_ agent: AgentID, _ record: AgentRecord) {
    health.admit(
      agent, incarnation: record.incarnation, interval: record.profile.heartbeatInterval,
      isFailed: record.failure != nil, at: instant.monotonic)
  }

  /// Notes what an entry did to an agent, and tells whoever watches.
  mutating func publish(_ event: AgentEvent) {
    let now = instant.monotonic
    recovering[event.agent] = nil
    tell(.event(event, cursor))
    switch event.kind {
    case .registered:
      guard let record = core.roster[event.agent] else { return }
      admit(event.agent, record)
      _ = health.hear(event.agent, at: now)
    case .unregistered: health.dismiss(event.agent)
    case .failed, .recovered:
      let report = health.declare(
        event.agent, incarnation: event.incarnation, isFailed: event.kind == .failed, at: now)
      if let report { tell(.health([report])) }
      // It was heard while the entry was on its way.
      let accusedAt = accused.removeValue(forKey: event.agent)
      if event.kind == .failed, health.isSpeaking(event.agent, since: accusedAt, at: now) { recover(event.agent) }
    }
  }

  /// Lets somebody watch from now on; returns what he has missed since a cursor: for each agent what was last done to it, and
  /// what he has lost himself. Of another epoch he has missed everything.
  ///
  /// - Parameter agent: who watches; nil: nobody who could lose anything.
  /// - Returns: nil if the swarm is closed.
  mutating func watchAgents(
    _ watcher: AgentWatcher, by agent: AgentID? = nil, since: Cursor? = nil
  ) -> [(news: AgentNews, cursor: Cursor)]? {
    guard stopped == nil else { return nil }
    agentWatchers.append(watcher)
    guard let since else { return [] }
    let known = since.epoch == epoch ? since.revision : 0
    var missed: [(news: AgentNews, cursor: Cursor)] = []
    let losses = agent.map { core.tasks.lost.losses(of: $0, after: known) } ?? []
    for lost in losses {
      let cursor = Cursor(epoch: epoch, revision: lost.revision)
      missed.append((.leaseLost(lost.agent, lost.task, reason: lost.reason.string, cursor), cursor))
    }
    core.roster.rows.forEachChanged(after: known) { slot in
      let row = core.roster.rows[slot]
      let cursor = Cursor(epoch: epoch, revision: row.revision)
      missed.append((.event(row.record.event(of: core.roster.rows.id(of: slot), at: row.revision), cursor), cursor))
      return true
    }
    return missed
  }

  /// - Parameter areLast: whether the entry did nothing more that agents are told.
  mutating func tell(_ losses: [LostLease], areLast: Bool) {
    for (index, lost) in losses.enumerated() {
      let isLast = areLast && !losses[(index + 1)...].contains { $0.agent == lost.agent }
      tell(.leaseLost(lost.agent, lost.task, reason: lost.reason.string, isLast ? cursor : nil))
    }
  }

  mutating func tell(_ news: AgentNews) {
    guard !agentWatchers.isEmpty else { return }
    agentWatchers.removeAll { !$0.take(news) }
  }

  // MARK: Reading

  /// How an agent was in a state; its signs of life are those of now.
  func agentStatus(of agent: AgentID, in state: SwarmState) -> AgentStatus? {
    state.roster.rows.slot(of: agent).flatMap { agentStatus(at: $0, in: state) }
  }

  func agents(after: AgentID?, limit: Int) -> AgentPage {
    let (slots, next) = core.roster.page(after: after, limit: limit)
    return AgentPage(agents: slots.compactMap { agentStatus(at: $0, in: core) }, next: next, revision: core.revision)
  }

  private func agentStatus(at slot: Int, in state: SwarmState) -> AgentStatus? {
    let row = state.roster.rows[slot]
    let agent = state.roster.rows.id(of: slot)
    guard row.record.isRegistered else { return nil }
    // Who has left since has none.
    let standing = health.standing(of: agent, at: instant.monotonic) ?? .unheard
    return AgentStatus(
      agent: agent, incarnation: row.record.incarnation, revision: row.revision, profile: row.record.profile,
      registeredAt: row.record.registeredAt, failure: row.record.failure, standing: standing,
      lastSeen: standing.silence.map { instant.wall - $0 } ?? row.record.failure?.lastSign,
      leases: state.tasks.leases(of: agent))
  }
}
