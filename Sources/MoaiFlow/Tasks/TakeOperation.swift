import MoaiCRDT

/// Takes one certain task, or one that is made for that.
struct TakeOperation: FacetErrand {
  let command: TaskCommand
  let agent: AgentID
  let via: AgentID?
  let id: CommandID?

  func work(id: CommandID) -> Work {
    Work(
      performance: CommandOperation(by: agent, via: via, id: self.id ?? id, { [command] in .task(command, $0) }) {
        outcome in
        if case .task(.claimed(let claimed)) = outcome.result {
          claimed.first.map { ($0, outcome.revision) }
        } else {
          nil
        }
      }, milliseconds: command.leaseMilliseconds, agent: agent)
  }

  var call: RemoteRequest {
    var body = WireFields()
    if case .begin(let specification, _) = command { body = TaskSpecification.form.fields(of: specification) }
    body.add("agent_id", .string(agent.name))
    body.add("lease_ms", .int(command.leaseMilliseconds))
    guard case .take(let task, _) = command else { return .post("tasks", id: id, body: body.json) }
    return .post("tasks", "\(task)", "claim", id: id, body: body.json)
  }

  func answer(_ fields: WireObject) throws(WireError) -> Lease {
    if case .take = command { return try Lease.form.read(fields) }
    let status = try TaskStatus.form.read(fields)
    guard let lease = status.record.lease else {
      throw WireError(fields.place.appending("lease"), "the field is missing")
    }
    return Lease(
      token: LeaseToken(task: status.id, epoch: lease.epoch, revision: lease.revision),
      payload: status.specification.payload, title: status.specification.title, files: status.specification.files,
      priority: status.specification.priority,
      attempt: status.record.attempt, lastFailure: status.record.failures.last, expiresAt: lease.expiresAt,
      milliseconds: lease.milliseconds)
  }

  struct Work: LocalOperation {
    var performance: CommandOperation<(ClaimedTask, Revision)>
    let milliseconds: Int64
    let agent: AgentID?

    mutating func step(_ news: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Lease>
    {
      switch try performance.step(news, in: &swarm) {
      case .done(let (claimed, revision)):
        let epoch = swarm.epoch(of: revision)
        return .done(Lease(claimed, swarm.core.tasks[claimed.task], revision, epoch, milliseconds))
      case .append(let entry, let readsBack): return .append(entry, readsBack: readsBack)
      case .find, .read, .wait: preconditionFailure("a command is done by one entry")
      }
    }
  }
}

extension TaskCommand {
  fileprivate var leaseMilliseconds: Int64 {
    switch self {
    case .take(_, let milliseconds), .begin(_, let milliseconds): milliseconds
    default: 0
    }
  }
}
