import MoaiCRDT
public import MoaiFlow

extension HubSwarm {
  func perform(
    _ command: TaskCommand, _ writes: [WriteRequest], as agent: AgentID, _ id: CommandID
  ) async throws(SwarmError) -> Outcome {
    var body = WireFields()
    body.add("agent_id", .string(agent.name))
    if !writes.isEmpty { body.add("writes", .array(writes.map(\.json))) }
    func move(_ task: TaskID, _ name: String) async throws(SwarmError) -> Outcome {
      try await outcome(of: call(.post, "tasks", task.description, name, body: body.json), id) { fields in
        Outcome(revision: try fields.integer("revision"), task: try TaskOutcome(answer: fields))
      }
    }
    if let token = command.token {
      if case .write = command {
        body.add("lease", text: token.description)
        return try await outcome(of: call(.post, "batch", body: body.json), id) { try Outcome(batch: $0) }
      }
      body.add("token", text: token.description)
    }
    switch command {
    case .create(let specification):
      guard case .object(let object) = specification.json else { throw .invalid(field: "", "must be an object") }
      for field in object.fields { body.add(field.name, field.value) }
      return try await outcome(of: call(.post, "tasks", body: body.json), id) { fields in
        let status = try TaskStatus(answer: fields)
        return Outcome(revision: status.record.revision, task: .created(status.id, status.record.state))
      }
    case .claim, .take, .begin, .plan, .change: throw .invalid(field: "", "this must go through its own call")
    case .renew(let token, let lease):
      body.add("lease_ms", .int(lease))
      return try await move(token.task, "renew")
    case .complete(let token, let result, _, let messages):
      body.add("result", result)
      if !messages.isEmpty { body.add("messages", .array(messages.map(\.json))) }
      return try await move(token.task, "complete")
    case .fail(let token, let reason, let retry, let after):
      body.add("reason", .string(reason))
      body.add("retry", .bool(retry))
      body.add("after_ms", .int(after))
      return try await move(token.task, "fail")
    case .release(let token): return try await move(token.task, "release")
    case .requeue(let task): return try await move(task, "requeue")
    case .cancel(let task): return try await move(task, "cancel")
    case .write: throw .invalid(field: "", "a write must go as a batch")
    }
  }

  public func claim(
    _ count: Int, leaseMilliseconds: Int64, waiting limit: Duration, as agent: AgentID, via: AgentID?, id: CommandID?,
    clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Lease] {
    let deadline = ContinuousClock.now + limit
    while true {
      let begun = ContinuousClock.now
      let rest = max(.zero, min(deadline - .now, transport.options.longestWait))
      let body: StateValue = [
        "agent_id": .string(agent.name), "count": .int(Int64(count)), "lease_ms": .int(leaseMilliseconds),
        "wait_ms": .int(rest.milliseconds),
      ]
      // A claim that found nothing is over; the next one is another.
      let answer = try await transport.write(
        call(.post, "tasks", "claim", body: body, wait: rest, isCancellable: true), id: id ?? transport.newID())
      let leases = try answer.reading { try $0.list("tasks") { fields throws(WireError) in try Lease(answer: fields) } }
      if !leases.isEmpty || deadline <= .now { return leases }
      await transport.rest(after: begun, until: deadline)
    }
  }

  func status(of task: TaskID, waiting limit: Duration) async throws(SwarmError) -> TaskStatus? {
    let deadline = ContinuousClock.now + limit
    while true {
      let begun = ContinuousClock.now
      let rest = max(.zero, min(deadline - .now, transport.options.longestWait))
      let answer = try await transport.find(
        call(.get, "tasks", task.description, query: [("wait_ms", "\(rest.milliseconds)")], wait: rest))
      let status = try answer?.reading { try TaskStatus(answer: $0) }
      guard let status, !status.record.state.isFinal, deadline > .now else { return status }
      await transport.rest(after: begun, until: deadline)
    }
  }
}
