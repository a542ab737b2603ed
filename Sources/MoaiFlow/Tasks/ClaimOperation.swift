import MoaiCRDT

/// Takes tasks that an agent can do (rule §9.2), and waits for some if there are none: it is woken, it does not ask again.
///
/// A claim that finds nothing costs no entry. Repeated under its id it is answered the leases that it took then.
struct ClaimOperation: LocalOperation {
  private let request: Request
  private let command: TaskCommand
  private let lease: Int64
  private let hash: UInt64
  private let id: CommandID
  /// An attempt that found nothing is an outcome of its own, so the next one takes an id of its own.
  private var attempt = 0
  private var hasWaited = false
  private var mayTick = true
  /// When an entry found nothing although tasks are ready: others have their files.
  private var vainAt: Revision = -1

  static let isCancellable = true
  var agent: AgentID? { request.author }

  /// - Throws: `.invalid` for a count or a lease that is out of its bounds.
  init(_ count: Int, leaseMilliseconds: Int64, as agent: AgentID, via: AgentID?, id: CommandID) throws(SwarmError) {
    command = .claim(count: count, leaseMilliseconds: leaseMilliseconds)
    try command.check()
    lease = leaseMilliseconds
    request = Request(author: agent, via: via, id: id, body: .task(command))
    hash = request.hash()
    self.id = id
  }

  mutating func step(_ news: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<[Lease]>
  {
    let agent = request.author
    switch news {
    case .begun, .read: break
    case .woken: (hasWaited, mayTick) = (true, true)
    case .applied(let aftermath):
      // Of a tick nothing is expected but that time passes.
      if case .journal = aftermath.outcome.result { break }
      if let taken = try leases(of: aftermath.outcome, in: swarm) {
        swarm.idle.remove(agent)
        return taken
      }
      vainAt = aftermath.outcome.revision
      attempt += 1
    case .failed(let error):
      // It may have been woken in place of others.
      swarm.wakeClaimers()
      // It may speak of a tick, and the claim be in the journal.
      throw swarm.answer(to: id.attempt(attempt), by: agent, after: error)
    case .timedOut:
      swarm.idle.add(agent, at: swarm.instant.monotonic)
      return .done([])
    case .abandoned:
      swarm.wakeClaimers()
      return .done([])
    }
    while let earlier = swarm.core.outcome(of: id.attempt(attempt), by: agent, requestHash: hash) {
      if let taken = try leases(of: earlier, in: swarm) { return taken }
      attempt += 1
    }
    if mayTick, let tick = swarm.tick(at: swarm.instant.wall) {
      mayTick = false
      return .append(tick)
    }
    // Who asks is heard, and recovers before its entry; who was declared failed while it waited has to speak again.
    if !hasWaited || swarm.core.roster[agent]?.failure == nil, swarm.lastClaimableAt > vainAt,
      swarm.core.hasTask(for: agent)
    {
      let (id, command) = (id.attempt(attempt), Command.task(command, swarm.epoch))
      return .append(Entry(author: agent, via: request.via, id: id, requestHash: hash, command: command))
    }
    swarm.idle.add(agent, at: swarm.instant.monotonic)
    return .wait(.init(key: .tasks) { core, _ in core.roster[agent]?.failure == nil && core.hasTask(for: agent) })
  }

  /// Nil: that attempt found nothing.
  private func leases(of outcome: Outcome, in swarm: SwarmMachine) throws(SwarmError) -> OperationStep<[Lease]>? {
    switch outcome.result {
    case .refused(let refusal): throw .refused(refusal)
    case .task(.claimed(let claimed)) where claimed.isEmpty: return nil
    case .task(.claimed(let claimed)):
      let (epoch, milliseconds) = (swarm.epoch(of: outcome.revision), lease)
      // Only their records: whoever holds the table has the next entry copy it.
      let records = claimed.map { swarm.core.tasks[$0.task] }
      let now = zip(claimed, records).map { Lease($0, $1, outcome.revision, epoch, milliseconds) }
      // Of a claim that is repeated, a task may have ended long ago.
      if records.allSatisfy({ $0 != nil }) || outcome.revision < swarm.horizon { return .done(now) }
      return .find { journal async throws(SwarmError) in
        guard let past = try await SwarmState.kept(by: journal, at: outcome.revision) else { return now }
        return zip(claimed, records).map { one, record in
          Lease(one, record ?? past.tasks[one.task], outcome.revision, epoch, milliseconds)
        }
      }
    default: preconditionFailure("a claim is answered with tasks")
    }
  }
}

extension Lease {
  init(
    _ claimed: ClaimedTask, _ record: TaskRecord?, _ revision: Revision, _ epoch: Epoch, _ milliseconds: Int64
  ) {
    let begun = claimed.expiresAt - milliseconds
    self.init(
      token: LeaseToken(task: claimed.task, epoch: epoch, revision: revision),
      payload: record?.specification.payload ?? .null, title: record?.specification.title,
      files: record?.specification.files ?? [], priority: record?.specification.priority ?? .medium,
      attempt: claimed.attempt, lastFailure: record?.failures.last { $0.time <= begun }, expiresAt: claimed.expiresAt,
      milliseconds: milliseconds)
  }
}
