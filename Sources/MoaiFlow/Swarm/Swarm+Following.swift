import MoaiCRDT

extension Swarm: ChangeSource {
  public nonisolated func follow(since: ChangesStart, matching filter: KeyFilter) -> ChangeFeed {
    ChangeFeed(source: self, since: since, filter: filter)
  }

  package func attach(at start: ChangesStart, matching filter: KeyFilter) async throws(SwarmError) -> FeedAttachment {
    if let stopped = machine.stopped {
      guard stopped == .closed else { throw stopped }
      let ended = FeedMailbox(capacity: 1)
      ended.end(nil)
      return FeedAttachment(batches: [], next: nil, cursor: machine.cursor, mailbox: ended)
    }
    let mailbox = FeedMailbox(capacity: options.feedCapacity)
    let (batches, next, cursor) = try await retryingAfterCatchUp { (machine) throws(SwarmError) in
      try machine.attach(at: start, matching: filter, FollowerSink(mailbox: mailbox))
    }
    return FeedAttachment(batches: batches, next: next, cursor: cursor, mailbox: next == nil ? mailbox : nil)
  }

  /// How far the reader of a mailbox has come that has taken everything; nil while something waits for it.
  package func place(of mailbox: FeedMailbox) -> Cursor? { mailbox.isIdle ? machine.cursor : nil }
}

/// The way to a follower's mailbox, which only the follower keeps: one that leaves its loop by `break` says nothing.
private struct FollowerSink: FeedSink {
  weak var mailbox: FeedMailbox?

  var isOpen: Bool { mailbox?.isOpen ?? false }
  func put(_ batch: ChangeBatch, weight: Int) -> Bool { mailbox?.put(batch, weight: weight) ?? false }
  func overflow() { mailbox?.overflow() }
  func end(_ error: SwarmError?) { mailbox?.end(error) }
}

// What a hub asks of a swarm beside what callers ask.
extension Swarm {
  /// Notes that an agent lives: it has asked for something.
  package func hear(_ agent: AgentID) { step { $0.hear(agent) } }

  /// Notes that an agent's client has opened a stream.
  package func hearStream(of agent: AgentID) { step { $0.hearStream(of: agent) } }

  /// The same for who only looks: returns when its recovery is applied, so that what it sees is of afterwards (rule §7.4).
  @inline(never)  // Tools/async-frames
  package func hearReader(_ agent: AgentID) async {
    if let recovery = step({ $0.greet(agent) }) { _ = await submit(recovery) }
  }

  /// Notes that an agent's client is there, until it leaves.
  package func connect(_ agent: AgentID) { step { $0.health.connect(agent) } }

  /// Notes that it has left, in whatever way. What the agent holds goes to others soon, unless it is heard again.
  package func disconnect(_ agent: AgentID) { step { $0.health.disconnect(agent, at: $0.instant.monotonic) } }

  /// Vouches for an agent that may think for so long without a sign.
  package func vouch(for agent: AgentID, milliseconds: Int64) {
    step { $0.health.vouch(for: agent, milliseconds: milliseconds, at: $0.instant.monotonic) }
  }

  /// Looks after the agents. Who does, and how often, does not matter, as long as it is more often than
  /// ``SwarmOptions/pauseLimit``.
  ///
  /// - Parameter now: milliseconds since 1970.
  package func superviseAgents(now: Int64) {
    step { $0.superviseAgents(now: now, isWriting: writing.isTaken) }
    guard let neighbours = journal.neighbours else { return }
    for message in step({ $0.takeSigns() }) { neighbours.send(message.encoded()) }
  }

  /// A mailbox that gets the news about agents from now on, for as long as its reader keeps it; nil: the swarm is closed.
  package func watchAgents() -> AgentMailbox? {
    let mailbox = AgentMailbox(capacity: options.feedCapacity)
    let watcher = AgentWatcher(
      take: { [weak mailbox] in mailbox?.put($0) ?? false }, end: { [weak mailbox] in mailbox?.end($0) })
    return step { $0.watchAgents(watcher) == nil } ? nil : mailbox
  }

  /// A mailbox in which nothing comes, and which ends with the swarm; nil: it is closed.
  package func watchEnd() -> Mailbox<Never>? {
    let mailbox = Mailbox<Never>(capacity: 1)
    let watcher = AgentWatcher(take: { _ in mailbox.isOpen }, end: { mailbox.end($0) })
    return step { $0.watchAgents(watcher) == nil } ? nil : mailbox
  }

  /// Has an agent's session told from now on what concerns it, in place of the session before.
  ///
  /// - Parameter since: where its last session was; nil: it had none. Of another epoch it has missed everything.
  /// - Returns: what was missed, in the order of entries; what is told from now on begins behind the last of it.
  package func attend(
    as agent: AgentID, since: Cursor?, _ watcher: AgentWatcher, _ mail: MailListener, _ consensus: ConsensusListener
  ) -> [MissedNews] {
    step { $0.attend(as: agent, since: since, watcher, mail, consensus) }
  }

  /// - Throws: `.futureRevision` if a session cannot have been there yet.
  package func requirePast(_ cursor: Cursor) async throws(SwarmError) {
    try await retryingAfterCatchUp { (machine) throws(SwarmError) in try machine.requirePast(cursor) }
  }

  /// Whether an agent has signed two different votes.
  package func hasEquivocated(_ agent: AgentID, on id: ProposalID) -> Bool {
    machine.core.proposals[id]?.equivocations.contains { $0.agent == agent } ?? false
  }
}
