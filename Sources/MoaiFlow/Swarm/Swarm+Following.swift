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

  /// The position of a subscriber that has drained its mailbox. Nil while the mailbox has unread changes.
  package func place(of mailbox: FeedMailbox) -> Cursor? { mailbox.isIdle ? machine.cursor : nil }
}

/// Holds a subscriber's mailbox weakly, because a subscriber that leaves its loop with `break` does not unsubscribe.
private struct FollowerSink: FeedSink {
  weak var mailbox: FeedMailbox?

  var isOpen: Bool { mailbox?.isOpen ?? false }
  func put(_ batch: ChangeBatch, weight: Int) -> Bool { mailbox?.put(batch, weight: weight) ?? false }
  func overflow() { mailbox?.overflow() }
  func end(_ error: SwarmError?) { mailbox?.end(error) }
}

// Calls that only a hub makes.
extension Swarm {
  /// Counts a request as a heartbeat.
  package func hear(_ agent: AgentID) { step { $0.hear(agent) } }

  /// Records that an agent's client has opened a stream.
  package func hearStream(of agent: AgentID) { step { $0.hearStream(of: agent) } }

  /// Counts a read as a heartbeat. It waits for a failed agent's recovery, so that the read sees it (rule §7.4).
  @inline(never)  // Keeps the caller's async frame small.
  package func hearReader(_ agent: AgentID) async {
    if let recovery = step({ $0.greet(agent) }) { _ = await submit(recovery) }
  }

  /// Records that an agent's client is connected.
  package func connect(_ agent: AgentID) { step { $0.health.connect(agent) } }

  /// Records a disconnect for any reason. Unless the agent is heard again, it soon loses what it holds.
  package func disconnect(_ agent: AgentID) { step { $0.health.disconnect(agent, at: $0.instant.monotonic) } }

  /// Grants an agent a grace period in which it needs no heartbeat.
  package func vouch(for agent: AgentID, milliseconds: Int64) {
    step { $0.health.vouch(for: agent, milliseconds: milliseconds, at: $0.instant.monotonic) }
  }

  /// Runs failure detection and forwards heartbeats. Call it more often than ``SwarmOptions/pauseLimit``.
  ///
  /// - Parameter now: milliseconds since 1970.
  package func superviseAgents(now: Int64) {
    step { $0.superviseAgents(now: now, isWriting: writing.isTaken) }
    guard let neighbours = journal.neighbours else { return }
    for message in step({ $0.takeSigns() }) { neighbours.send(message.encoded()) }
  }

  /// Subscribes to agent events for as long as the caller retains the mailbox. Nil if the swarm is closed.
  package func watchAgents() -> AgentMailbox? {
    let mailbox = AgentMailbox(capacity: options.feedCapacity)
    let watcher = AgentWatcher(
      take: { [weak mailbox] in mailbox?.put($0) ?? false }, end: { [weak mailbox] in mailbox?.end($0) })
    return step { $0.watchAgents(watcher) == nil } ? nil : mailbox
  }

  /// An empty mailbox that ends when the swarm does. Nil if the swarm is closed.
  package func watchEnd() -> Mailbox<Never>? {
    let mailbox = Mailbox<Never>(capacity: 1)
    let watcher = AgentWatcher(take: { _ in mailbox.isOpen }, end: { mailbox.end($0) })
    return step { $0.watchAgents(watcher) == nil } ? nil : mailbox
  }

  /// Subscribes a session to its agent's notifications, replacing the previous session.
  ///
  /// - Parameter since: where the last session stopped, or nil if there was none. From another epoch, it missed
  ///   everything.
  /// - Returns: the missed notifications in journal order. Live ones begin after the last of them.
  package func attend(
    as agent: AgentID, since: Cursor?, _ watcher: AgentWatcher, _ mail: MailListener, _ consensus: ConsensusListener
  ) -> [MissedNews] {
    step { $0.attend(as: agent, since: since, watcher, mail, consensus) }
  }

  /// - Throws: `.futureRevision` if the cursor is ahead of the journal.
  package func requirePast(_ cursor: Cursor) async throws(SwarmError) {
    try await retryingAfterCatchUp { (machine) throws(SwarmError) in try machine.requirePast(cursor) }
  }

  /// Whether an agent has signed two different votes.
  package func hasEquivocated(_ agent: AgentID, on id: ProposalID) -> Bool {
    machine.core.proposals[id]?.equivocations.contains { $0.agent == agent } ?? false
  }
}
