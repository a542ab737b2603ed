import MoaiCRDT

extension SwarmOperation {
  static func mail(of agent: AgentID, dead: Bool, after: MessageID?, limit: Int) -> Self where Value == MessagePage {
    let query = [("dead", dead ? "true" : nil), ("after", after?.description), ("limit", "\(limit)")]
    return .read(.get("agents", "\(agent)", "inbox", query: query), as: MessagePage.form) { swarm throws(SwarmError) in
      try swarm.mail(of: agent, dead: dead, after: after, limit: try Swarm.checked(limit))
    }
  }

  /// - Precondition: the request's command is ``MessageCommand/receive(limit:visibilityMilliseconds:replyTo:)``.
  package static func receive(_ request: Request, timeout: Duration, clock: any Clock<Duration>) -> Self
  where Value == [Message] {
    guard case .message(let command) = request.body, case .receive(let limit, let visibility, let replyTo) = command
    else { preconditionFailure("not a receive command") }
    return Self(id: request.id, timeout: timeout, clock: clock) { id throws(SwarmError) in
      try ReceiveOperation(command, replyTo: replyTo, request: request, id: id)
    } request: {
      let fields = WireFields([
        "max": .int(Int64(limit)), "visibility_ms": .int(visibility), "reply_to": replyTo.map { StateValue("\($0)") },
      ])
      return .post("agents", "\(request.author)", "inbox", "receive", by: request.author, fields)
    } decode: {
      try $0.list("messages", Message.form.read)
    }
    .polling { $0.isEmpty }
  }

  /// Sends one message, or acknowledges some.
  package static func message(_ command: MessageCommand, by agent: AgentID, via: AgentID?, id: CommandID?) -> Self
  where Value == Outcome {
    Self(Request(author: agent, via: via, id: id, body: .message(command))) { () throws(SwarmError) in
      switch command {
      case .send(let messages):
        guard messages.count == 1 else { throw .invalid(field: "/messages", "a hub accepts one message at a time") }
        return .post("messages", by: agent, OutgoingMessage.form.fields(of: messages[0]))
      case .acknowledge(let ids):
        let fields = WireFields(["ids": .array(ids.map { StateValue("\($0)") })])
        return .post("agents", "\(agent)", "inbox", "ack", by: agent, fields)
      case .receive: throw .invalid(field: "", "a hub does not accept this command as a Request; use MessageQueue")
      }
    } decode: {
      Outcome(revision: try $0.optionalInteger("revision") ?? 0, message: try MessageOutcome(answer: $0))
    }
  }
}
