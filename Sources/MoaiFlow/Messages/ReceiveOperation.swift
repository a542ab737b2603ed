import MoaiCRDT

/// Receives messages from an agent's mailbox (rule §9.7), and waits without polling if there are none. Received
/// messages are hidden for a while, and are redelivered unless they are acknowledged.
///
/// An empty mailbox costs no entry. A retry with the same ID returns the same messages, including those acknowledged
/// since, until that history is trimmed.
struct ReceiveOperation: LocalOperation {
  private let request: Request
  private let command: MessageCommand
  private let replyTo: MessageID?
  private let hash: UInt64
  private let id: CommandID
  /// An empty attempt is recorded as an outcome, so each attempt needs its own command ID.
  private var attempt = 0
  private var hasWaited = false

  static let isCancellable = true
  var agent: AgentID? { request.author }

  /// - Throws: `.invalid` if an argument is out of range.
  init(_ command: MessageCommand, replyTo: MessageID?, request: Request, id: CommandID) throws(SwarmError) {
    try command.check()
    (self.command, self.replyTo, self.request, self.id, hash) = (command, replyTo, request, id, request.hash())
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    [Message]
  > {
    let agent = request.author
    switch event {
    case .begun, .read: break
    case .woken: hasWaited = true
    case .applied(let aftermath):
      if let taken = try messages(of: aftermath.outcome, in: swarm) { return taken }
      attempt += 1
    case .failed(let error):
      // Pass on the wake-up that this caller may have consumed.
      swarm.wakeReceivers(of: agent)
      throw error
    case .timedOut: return .done([])
    case .abandoned:
      swarm.wakeReceivers(of: agent)
      return .done([])
    }
    guard swarm.core.roster[agent] != nil || swarm.core.mail.boxes[agent] != nil else {
      throw .refused(.agent(.unknown(agent)))
    }
    while let earlier = swarm.core.outcome(of: id.attempt(attempt), by: agent, requestHash: hash) {
      if let taken = try messages(of: earlier, in: swarm) { return taken }
      attempt += 1
    }
    let next = swarm.core.mail.nextVisible(for: agent, replyTo: replyTo)
    if let next, next <= swarm.now, !hasWaited || swarm.core.roster[agent]?.failure == nil {
      let (id, command) = (id.attempt(attempt), Command.message(command, swarm.epoch))
      return .append(Entry(author: agent, via: request.via, id: id, requestHash: hash, command: command))
    }
    let replyTo = replyTo
    // Hidden messages become visible without an entry. Visible ones wait until the failed agent calls again.
    let hiddenUntil = next.flatMap { $0 > swarm.now ? $0 : nil }
    return .wait(
      .init(key: replyTo == nil ? .mail(agent) : .replies(agent), until: hiddenUntil) { core, now in
        core.mail.nextVisible(for: agent, replyTo: replyTo).map { $0 <= now } ?? false
      })
  }

  /// Returns nil if the attempt found nothing.
  private func messages(of outcome: Outcome, in swarm: SwarmMachine) throws(SwarmError) -> OperationStep<[Message]>? {
    switch outcome.result {
    case .refused(let refusal): throw .refused(refusal)
    case .message(.received(let deliveries)):
      guard !deliveries.isEmpty else { return nil }
      let agent = request.author
      let now = swarm.core.mail.messages(deliveries, for: agent)
      if now.count == deliveries.count || outcome.revision < swarm.horizon { return .done(now) }
      return .find { journal async throws(SwarmError) in
        try await SwarmState.kept(by: journal, at: outcome.revision)?.mail.messages(deliveries, for: agent) ?? now
      }
    default: preconditionFailure("a receive is answered with messages")
    }
  }
}

extension MailTable {
  /// The messages as they were delivered.
  fileprivate func messages(_ deliveries: [Delivery], for agent: AgentID) -> [Message] {
    deliveries.compactMap { delivery in
      message(delivery.message, for: agent).map { message in
        Message(
          id: message.id, sender: message.sender, body: message.body, sentAt: message.sentAt,
          replyTo: message.replyTo, delivery: delivery.number, hiddenUntil: delivery.hiddenUntil, path: message.path)
      }
    }
  }
}
