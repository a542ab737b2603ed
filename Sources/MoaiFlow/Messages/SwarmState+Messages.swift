import MoaiCRDT

extension SwarmState {
  mutating func apply(
    _ command: MessageCommand, of epoch: Epoch, by entry: Entry
  ) throws(MessageRefusal) -> MessageOutcome {
    let agent = entry.author
    switch command {
    case .send(let messages):
      let plan = try plan(messages, by: entry)
      return send(messages, plan, by: agent, of: epoch)
    case .receive(let limit, let visibility, let replyTo):
      return mail.receive(limit, for: agent, visibility: visibility, replyTo: replyTo, at: time)
    case .acknowledge(let ids): return mail.acknowledge(ids, for: agent)
    }
  }

  /// - Throws: if one of the recipients is unknown, cannot be reached, or has no room.
  mutating func plan(_ messages: [OutgoingMessage], by entry: Entry) throws(MessageRefusal) -> MailTable.Plan {
    let links = messages.contains { $0.isRouted } ? topology() : nil
    var plan = try mail.plan(
      messages, by: entry.author, to: roster, along: links, at: time,
      skippingFailedIfFull: entry.rules.contains(.skipsFullMailboxes))
    guard entry.rules.contains(.reservesRepliesForRequester) else { return plan }
    plan.requesters = messages.enumerated().map { index, message in
      guard let request = message.replyTo else { return [] }
      return Set(plan.recipients(of: index).filter { hasSent(request, $0) })
    }
    return plan
  }

  /// Whether an agent sent a message. The message may be gone, so this looks at the agent's remembered commands.
  private func hasSent(_ message: MessageID, _ agent: AgentID) -> Bool {
    agents.number(of: agent).map { remembered.contains(revision: message.revision, by: $0) } ?? false
  }

  @discardableResult
  mutating func send(
    _ messages: [OutgoingMessage], _ plan: MailTable.Plan, by sender: AgentID, of epoch: Epoch
  ) -> MessageOutcome {
    mail.send(messages, plan, by: sender, epoch: epoch, revision: revision, time: time)
  }
}

// MARK: - Checkpoints

extension MailTable.Address: RecordID {
  /// The agent's name, a zero byte, which no name has, and the message.
  var bytes: [UInt8] { Array(agent.name.string.utf8) + [0] + message.bytes }

  init(bytes: [UInt8]) throws(DecodingFailure) {
    let reader = ByteReader(bytes)
    let length = bytes.count - MessageID.byteCount - 1
    guard length > 0, bytes[length] == 0, let name = String(validating: bytes[..<length], as: UTF8.self) else {
      throw reader.failure(.malformed("must be the place of a message"), "mail.id")
    }
    let agent: AgentID
    do { agent = try AgentID(author: name) } catch { throw reader.failure(.malformed(error.problem), "mail.agent") }
    self.init(agent: agent, message: try MessageID(bytes: bytes[(length + 1)...]))
  }
}
