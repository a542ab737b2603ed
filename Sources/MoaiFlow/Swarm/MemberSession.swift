import Synchronization

/// An agent's session in this process. It passes requests and notifications to the agent's handler, one at a time.
actor MemberSession {
  nonisolated let agent: AgentID
  private weak var swarm: Swarm?
  private let handler: SwarmCoordinator.Handler
  /// Taken while the handler runs.
  private let handling = InFlightGate()
  private nonisolated let hasEnded = Atomic(false)

  init(of agent: AgentID, in swarm: Swarm, _ handler: @escaping SwarmCoordinator.Handler) {
    (self.agent, self.swarm, self.handler) = (agent, swarm, handler)
  }

  nonisolated var isOpen: Bool { !hasEnded.load(ordering: .acquiring) }

  /// Called when the session is closed or replaced.
  nonisolated func end() { hasEnded.store(true, ordering: .releasing) }

  func hear(_ message: AgentMessage) async throws -> AgentReply? {
    while handling.isTaken { await handling.over() }
    try Task.checkCancellation()
    handling.begin()
    defer { handling.end() }
    return try await handler(message)
  }

  private func notify(of message: AgentMessage) async {
    guard case .vote(let choice)? = try? await hear(message), case .voteWanted(let proposal) = message, let swarm
    else { return }
    _ = try? await ConsensusManager(connection: swarm, agent: agent).vote(choice, on: proposal.id)
  }

  /// Delivers notifications until the session or the swarm ends. If the handler is too slow and its buffer overflows,
  /// the session catches up like a client that reconnects.
  func tell(_ news: SessionNews) async {
    var (mailbox, place, ready) = (news.mailbox, news.place, news.missed)
    while true {
      for one in ready {
        for message in one.messages { await notify(of: message) }
        if let cursor = one.cursor, cursor.revision > place.revision { place = cursor }
      }
      ready = []
      switch await mailbox.take() {
      case .elements(let news): ready = news
      case .poked: break
      case .overflowed:
        guard let news = await swarm?.attend(self, since: place) else { return }
        (mailbox, place, ready) = (news.mailbox, news.place, news.missed)
      case .ended: return
      }
    }
  }
}

/// The missed and the future notifications of a session.
struct SessionNews: Sendable {
  let missed: [MissedNews]
  /// The position up to which ``missed`` is complete.
  let place: Cursor
  /// Receives the notifications after ``place``.
  let mailbox: Mailbox<MissedNews>
}

extension Swarm {
  /// Subscribes an in-process session to its agent's notifications, replacing the previous session.
  ///
  /// - Parameter since: the last position that was delivered, or nil for a new session.
  /// - Returns: nil if the session or the swarm has ended.
  func attend(_ session: MemberSession, since: Cursor?) -> SessionNews? {
    guard session.isOpen, machine.stopped == nil else { return nil }
    let mailbox = Mailbox<MissedNews>(capacity: SwarmCoordinator.sessionLimit)
    let agent = session.agent
    let watcher = AgentWatcher(
      take: { news in
        guard case .leaseLost(agent, _, _, let cursor) = news else { return mailbox.isOpen }
        return mailbox.put(MissedNews(content: .agents(news), cursor: cursor))
      }, end: { mailbox.end($0) })
    let mail = MailListener { messages, cursor in
      mailbox.put(MissedNews(content: .mail(messages), cursor: cursor), weight: messages.count)
    }
    let consensus = ConsensusListener { news in
      mailbox.put(MissedNews(content: .proposal(news.status, isDecided: news.isDecided), cursor: news.cursor))
    }
    let missed = attend(as: agent, since: since, watcher, mail, consensus)
    return SessionNews(missed: missed, place: machine.cursor, mailbox: mailbox)
  }
}

extension MissedNews {
  /// The messages for an in-process agent. Events about other agents go to ``Swarm/agentNews``.
  fileprivate var messages: [AgentMessage] {
    switch content {
    case .agents(.leaseLost(_, let task, let reason, _)): [.leaseLost(task, reason: reason)]
    case .agents, .nothing: []
    case .mail(let messages): messages.map { .message($0) }
    case .proposal(let status, let isDecided): [isDecided ? .decision(status) : .voteWanted(status)]
    }
  }
}
