import MoaiCRDT
public import MoaiFlow

extension HubSwarm {
  func perform(_ command: MessageCommand, as agent: AgentID, _ id: CommandID) async throws(SwarmError) -> Outcome {
    switch command {
    case .send(let messages):
      guard messages.count == 1, let message = messages.first else {
        throw .invalid(field: "/messages", "a hub takes one message at a time")
      }
      var body = OutgoingMessage.form.fields(of: message)
      body.add("agent_id", .string(agent.name))
      return try await outcome(of: call(.post, "messages", body: body.json), id) { fields in
        Outcome(revision: try fields.integer("revision"), message: try MessageOutcome(answer: fields))
      }
    case .receive: throw .invalid(field: "", "a receive must go through its own call")
    case .acknowledge(let ids):
      let body: StateValue = ["ids": .array(ids.map { StateValue($0.description) })]
      return try await outcome(of: call(.post, "agents", agent.description, "inbox", "ack", body: body), id) {
        Outcome(revision: 0, message: try MessageOutcome(answer: $0))
      }
    }
  }

  public func receive(
    _ limit: Int, visibilityMilliseconds: Int64, replyTo: MessageID?, waiting patience: Duration, as agent: AgentID,
    via: AgentID?, id: CommandID?, clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Message] {
    let deadline = ContinuousClock.now + patience
    while true {
      let begun = ContinuousClock.now
      let rest = max(.zero, min(deadline - .now, transport.options.longestWait))
      var body = WireFields()
      body.add("max", integer: limit)
      body.add("visibility_ms", .int(visibilityMilliseconds))
      body.add("wait_ms", .int(rest.milliseconds))
      body.add("reply_to", replyTo.map { StateValue($0.description) })
      // A receive that found nothing is over; the next one is another.
      let answer = try await transport.write(
        call(
          .post, "agents", agent.description, "inbox", "receive", body: body.json, wait: rest, isCancellable: true),
        id: id ?? transport.newID())
      let messages = try answer.reading {
        try $0.list("messages") { fields throws(WireError) in try Message(answer: fields) }
      }
      if !messages.isEmpty || deadline <= .now { return messages }
      await transport.rest(after: begun, until: deadline)
    }
  }
}
