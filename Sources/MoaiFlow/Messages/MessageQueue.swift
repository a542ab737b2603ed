import MoaiCRDT

/// An agent's mail: durable, in order, delivered until it is acknowledged (rules §9.6, §9.7).
///
/// A message that was received is hidden for a while from others that receive for the same agent. Whoever has dealt with it
/// acknowledges it; else it comes again, at most five times, and is dead then: ``peek(dead:after:limit:)`` shows it.
public struct MessageQueue: Sendable {
  public let connection: any SwarmConnection
  public let agent: AgentID
  /// The host that acts for the agent.
  public let via: AgentID?

  /// How long a message is hidden that says nothing else: as long as dealing with one should take.
  public static let visibility = Duration.seconds(30)

  public init(connection: any SwarmConnection, agent: AgentID, via: AgentID? = nil) {
    self.connection = connection
    self.agent = agent
    self.via = via
  }

  // MARK: Sending

  /// Sends a message to one agent; returns its id when it is durable.
  ///
  /// - Throws: `.refused(.message(.unknownRecipient))`, `.refused(.message(.mailboxFull))`; `.invalid` for a name or a body that
  ///   is none.
  @discardableResult
  public func send(
    to recipient: String, _ body: StateValue, replyTo: MessageID? = nil, id: CommandID? = nil
  ) async throws(SwarmError) -> MessageID {
    try await send(OutgoingMessage(to: .agent(try name(recipient)), body, replyTo: replyTo), id: id)
  }

  /// Sends a message to every agent that is registered now, less this one: all of them get it or none.
  @discardableResult
  public func broadcast(_ body: StateValue, id: CommandID? = nil) async throws(SwarmError) -> MessageID {
    try await send(OutgoingMessage(to: .everyone, body), id: id)
  }

  @discardableResult
  public func send(_ message: OutgoingMessage, id: CommandID? = nil) async throws(SwarmError) -> MessageID {
    guard case .sent(let ids, _) = try await perform(.send([message]), id: id), let sent = ids.first else {
      connection.mismatch()
    }
    return sent
  }

  /// Answers a message.
  @discardableResult
  public func reply(
    to message: Message, _ body: StateValue, id: CommandID? = nil
  ) async throws(SwarmError) -> MessageID {
    try await send(OutgoingMessage(to: .agent(message.sender), body, replyTo: message.id), id: id)
  }

  /// Sends a message and waits for its reply, which no other receive of this agent gets; acknowledges it.
  ///
  /// The limit is 1 ms to an hour.
  ///
  /// - Returns: nil when the time is over. A reply that comes later is mail like any other.
  public func request(
    _ recipient: String, _ body: StateValue, within limit: Duration, clock: any Clock<Duration> = .continuous
  ) async throws(SwarmError) -> Message? {
    let request = try await send(
      OutgoingMessage(
        to: .agent(try name(recipient)), body, replyWithinMilliseconds: max(1, limit.milliseconds)))
    let replies = try await receive(1, replyTo: request, waiting: limit, clock: clock)
    guard let reply = replies.first else { return nil }
    try await acknowledge([reply.id])
    return reply
  }

  private func name(_ text: String) throws(SwarmError) -> AgentID {
    do { return try AgentID(text) } catch { throw .invalid(field: "/to", error.problem) }
  }

  // MARK: Receiving

  /// Takes up to `limit` messages (1 to 100), the oldest first; waits for one if there is none.
  ///
  /// `visibility` is 100 ms to a day: a message that is dealt with later comes again. With `replyTo` only replies to that message come, also
  /// those that are kept for the caller that waits for them.
  ///
  /// - Throws: `.refused(.agent(.unknown))` if this agent is not registered and has no mail.
  public func receive(
    _ limit: Int = 10, visibility: Duration = MessageQueue.visibility, replyTo: MessageID? = nil,
    waiting patience: Duration = .zero, id: CommandID? = nil, clock: any Clock<Duration> = .continuous
  ) async throws(SwarmError) -> [Message] {
    let command = MessageCommand.receive(
      limit: limit, visibilityMilliseconds: visibility.milliseconds, replyTo: replyTo)
    return try await connection.run(
      .receive(Request(author: agent, via: via, id: id, body: .message(command)), timeout: patience, clock: clock))
  }

  /// Removes messages that were dealt with; returns how many of them were still there.
  @discardableResult
  public func acknowledge(_ ids: [MessageID], id: CommandID? = nil) async throws(SwarmError) -> Int {
    guard !ids.isEmpty else { return 0 }
    guard case .acknowledged(let count) = try await perform(.acknowledge(ids), id: id) else { connection.mismatch() }
    return count
  }

  /// Looks into the mailbox and takes nothing. `dead`: at what was delivered five times and never acknowledged, of which the
  /// newest 1,000 stay.
  public func peek(
    dead: Bool = false, after: MessageID? = nil, limit: Int = 100
  ) async throws(SwarmError) -> MessagePage {
    try await connection.run(.mail(of: agent, dead: dead, after: after, limit: limit))
  }

  private func perform(_ command: MessageCommand, id: CommandID?) async throws(SwarmError) -> MessageOutcome {
    let outcome = try await connection.run(.message(command, by: agent, via: via, id: id))
    guard case .message(let result) = try outcome.accepted() else { connection.mismatch() }
    return result
  }
}
