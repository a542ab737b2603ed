import MoaiCRDT

extension SwarmOperation {
  static func task(_ id: TaskID, timeout: Duration) -> Self where Value == TaskStatus? {
    let read = ReadOperation<TaskStatus?>(
      pendingOn: { $0.core.tasks[id]?.state.isFinal == false ? .end(id) : nil },
      { swarm in swarm.core.tasks[id].map { TaskStatus(id: id, record: $0) } })
    return Self(read, timeout: timeout, clock: .continuous, request: .get("tasks", "\(id)")) {
      try TaskStatus(answer: $0)
    }
    .polling { $0?.record.state.isFinal == false }.nilIfNotFound()
  }

  static func tasks(in state: TaskState?, plan: String? = nil, after: TaskID?, limit: Int) -> Self
  where Value == TaskPage {
    let query = [("state", state?.rawValue), ("plan", plan), ("after", after?.description), ("limit", "\(limit)")]
    return .read(.get("tasks", query: query), as: TaskPage.form) { swarm throws(SwarmError) in
      swarm.core.tasks.page(
        in: state, plan: plan, after: after, limit: try Swarm.checked(limit), at: swarm.core.revision)
    }
  }

  package static func claim(
    _ count: Int, lease: Int64, separatingFiles: Bool = false, capability: String? = nil, declaringSteps: Bool = false,
    timeout: Duration, by agent: AgentID, via: AgentID?, id: CommandID?, clock: any Clock<Duration>
  ) -> Self where Value == [Lease] {
    Self(id: id, timeout: timeout, clock: clock) { id throws(SwarmError) in
      try ClaimOperation(
        count, leaseMilliseconds: lease, separatingFiles: separatingFiles, capability: capability,
        declaringSteps: declaringSteps, as: agent, via: via, id: id)
    } request: {
      var fields = WireFields(["brief": true, "count": .int(Int64(count)), "lease_ms": .int(lease)])
      if separatingFiles { fields.add("separate_files", true) }
      if declaringSteps { fields.add("steps", true) }
      fields.add("capability", capability.map { StateValue($0) })
      return .post("tasks", "claim", by: agent, fields)
    } decode: {
      try $0.list("tasks", Lease.form.read)
    }
    .polling { $0.isEmpty }
  }

  /// Claims one particular task.
  static func take(_ task: TaskID, lease: Int64, by agent: AgentID, via: AgentID?, id: CommandID?) -> Self
  where Value == Lease {
    Self(id: id) {
      leasing(.take(task, leaseMilliseconds: lease), for: lease, by: agent, via: via, id: $0)
    } request: {
      .post("tasks", "\(task)", "claim", by: agent, WireFields(["lease_ms": .int(lease)]))
    } decode: {
      try Lease(answer: $0)
    }
  }

  /// Adds a task and claims it in the same entry.
  static func begin(_ task: TaskSpecification, lease: Int64, by agent: AgentID, via: AgentID?, id: CommandID?) -> Self
  where Value == Lease {
    Self(id: id) {
      leasing(.begin(task, leaseMilliseconds: lease), for: lease, by: agent, via: via, id: $0)
    } request: {
      var fields = TaskSpecification.form.fields(of: task)
      fields.add("lease_ms", .int(lease))
      return .post("tasks", by: agent, fields)
    } decode: { fields in
      let status = try TaskStatus(answer: fields)
      guard let held = status.record.lease else { throw fields.missing("lease") }
      let claimed = ClaimedTask(task: status.id, attempt: status.record.attempt, expiresAt: held.expiresAt)
      return Lease(claimed, status.record, held.revision, held.epoch, held.milliseconds)
    }
  }

  private static func leasing(
    _ command: TaskCommand, for lease: Int64, by agent: AgentID, via: AgentID?, id: CommandID
  ) -> CommandOperation<Lease> {
    CommandOperation(by: agent, via: via, id: id) {
      .task(command, $0)
    } read: { outcome, swarm in
      guard case .task(.claimed(let claimed)) = outcome.result, let task = claimed.first else { return nil }
      return Lease(task, swarm.core.tasks[task.task], outcome.revision, swarm.epoch(of: outcome.revision), lease)
        .withDependencies(in: swarm.core.tasks)
    }
  }

  static func add(_ plan: TaskPlan, by agent: AgentID, via: AgentID?, id: CommandID?) -> Self where Value == [TaskID] {
    Self(id: id) {
      CommandOperation(by: agent, via: via, id: $0) {
        .task(.plan(plan), $0)
      } read: { outcome, _ in
        if case .task(.planned(let tasks)) = outcome.result { tasks } else { nil }
      }
    } request: {
      func name(_ place: Int) -> StateValue { StateValue(plan.steps[place].specification.name ?? "@\(place)") }
      let tasks = plan.steps.enumerated().map { place, step -> StateValue in
        let needs =
          step.specification.dependencies.map { StateValue("\($0)") } + step.needs.map(name)
        let fields = step.specification.json.objectValue ?? .empty
        return .object(fields.setting("depends_on", to: .array(needs)).setting("name", to: name(place)))
      }
      return .post("tasks", "plan", by: agent, WireFields(["tasks": .array(tasks)]))
    } decode: {
      try $0.list("tasks") { fields throws(WireError) in try fields.task("id") }
    }
  }

  static func change(_ change: TaskChange, id: CommandID?) -> Self where Value == TaskStatus {
    Self(id: id) {
      ChangeTaskOperation(change, id: $0)
    } request: {
      var body = change.fields.setting("agent_id", to: .string(change.agent.name))
      if let since = change.since { body = body.setting("if_revision", to: .int(since)) }
      if let step = change.forgotten { body = body.setting("forget", to: StateValue(step)) }
      return RemoteRequest(method: .patch, path: ["tasks", "\(change.task)"], body: .object(body))
    } decode: {
      try TaskStatus(answer: $0)
    }
  }

  /// Adds a task, changes its state, or writes under its lease.
  package static func task(
    _ command: TaskCommand, writes: [WriteRequest] = [], asking question: QuestionRequest? = nil,
    adding tasks: [TaskSpecification] = [], by agent: AgentID, via: AgentID?, id: CommandID?
  ) -> Self where Value == Outcome {
    var request = Request(author: agent, via: via, id: id, body: .task(command, writes: writes))
    (request.question, request.effects) = (question, TaskEffects(tasks: tasks))
    return Self(request) { () throws(SwarmError) in
      try command.remoteRequest(writes: writes, asking: question, adding: tasks, by: agent)
    } decode: { fields in
      switch command {
      case .write: return try Outcome(batch: fields)
      case .create:
        let status = try TaskStatus(answer: fields)
        return Outcome(revision: status.record.revision, task: .created(status.id, status.record.state))
      default: return Outcome(revision: try fields.integer("revision"), task: try TaskOutcome(answer: fields))
      }
    }
  }
}

extension TaskCommand {
  fileprivate func remoteRequest(
    writes: [WriteRequest], asking question: QuestionRequest?, adding tasks: [TaskSpecification], by agent: AgentID
  )
    throws(SwarmError) -> RemoteRequest
  {
    let writes: StateValue? = writes.isEmpty ? nil : .array(writes.map(\.json))
    let token = token.map { StateValue($0.description) }
    func move(_ task: TaskID, _ action: String, _ fields: KeyValuePairs<UTF8String, StateValue?> = [:]) -> RemoteRequest
    {
      var fields = WireFields(fields)
      fields.add(WireFields(["token": token, "writes": writes, "ask": question?.fields.json]))
      if !tasks.isEmpty { fields.add("tasks", .array(tasks.map(\.json))) }
      return .post("tasks", "\(task)", action, by: agent, fields)
    }
    switch self {
    case .create(let specification): return .post("tasks", by: agent, TaskSpecification.form.fields(of: specification))
    case .write: return .post("batch", by: agent, WireFields(["lease": token, "writes": writes]))
    case .renew(let lease, let time): return move(lease.task, "renew", ["lease_ms": .int(time)])
    case .complete(let lease, let result, _, let messages):
      return move(
        lease.task, "complete", ["result": result, "messages": messages.isEmpty ? .none : .array(messages.map(\.json))])
    case .fail(let lease, let reason, let retry, let delay, let detail):
      return move(
        lease.task, "fail",
        [
          "reason": .string(reason), "retry": .bool(retry), "after_ms": .int(delay),
          "detail": detail.map { StateValue($0) },
        ])
    case .release(let lease, let delay):
      return move(lease.task, "release", ["after_ms": delay == 0 ? .none : .int(delay)])
    case .requeue(let task, let step): return move(task, "requeue", ["forget": step.map { StateValue($0) }])
    case .cancel(let task): return move(task, "cancel")
    case .note(let task, let text): return move(task, "notes", ["text": StateValue(text)])
    case .unassign(let task): return move(task, "unassign")
    case .claim, .take, .begin, .plan, .change, .prune, .wait, .suspend:
      throw .invalid(field: "", "a hub does not accept this command as a Request; use TaskAllocator")
    }
  }
}
