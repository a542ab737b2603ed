import MoaiCRDT

/// The tasks of a swarm, and who holds them (rules §9.1 to §9.4).
///
/// At any revision a task has at most one lease. Claims, ends and expiries cost what they change, and O(log n) in the tasks.
struct TaskTable: Sendable {
  /// When an entry applies, and the epoch in which it was asked.
  struct Moment {
    let epoch: Epoch
    let revision: Revision
    let time: Int64
  }

  private let limits: TableLimits
  var tasks: [TaskID: TaskRecord] = [:]
  /// How many there are in each state.
  private(set) var counts: [TaskState: Int] = [:]
  /// By holder.
  var held: [AgentID: Set<TaskID>] = [:]
  /// Those that are held and name files.
  var withFiles: Set<TaskID> = []
  /// Whether one of them ever did.
  var nameFiles = false
  /// The tasks that wait for one, of those that have not ended.
  private(set) var dependents: [TaskID: [TaskID]] = [:]
  /// The tasks that wait for a vote.
  private var voters: [ProposalID: [TaskID]] = [:]
  var queue = ReadyQueue()
  var demands = ReadyDemands()
  var limiter = TaskLimiter()
  var index = TaskIndex()
  var counter = TaskNumbers()
  var ends = TaskEnds()
  var expiry = TaskExpiry()
  var steps = StepTable()
  var handlers = HandlerTable()
  var order = TaskOrder()

  /// What was taken from holders who did not ask for it.
  var lost: LostLeases
  /// Whether a claim may find something after the entry that found nothing before: a task is ready, or a holder has room.
  var feedsClaims = false
  /// Whether the entry ended a task.
  var hasNewEnd = false
  /// The tasks that the entry added or changed, possibly with repetitions.
  var touched: [TaskID] = []
  /// The tasks that the entry has cancelled, and the approvals that it has made needless, until they are withdrawn.
  var newlyCancelled: [TaskID] = []
  /// The same for the tasks that have missed their deadline.
  var newlyGivenUp: [TaskID] = []
  var abandoned: [ApprovalID] = []

  var dirty: Set<TaskID> = []

  init(_ limits: TableLimits) {
    self.limits = limits
    lost = LostLeases(limits)
  }

  subscript(task: TaskID) -> TaskRecord? { tasks[task] }

  /// Tasks that have not been completed or cancelled.
  private var openCount: Int { tasks.count - ends.settled }

  // MARK: Commands

  /// Refuses new tasks, which may depend on each other, unless all of them can be added.
  func requireRoom(for made: [(id: TaskID, specification: TaskSpecification)]) throws(TaskRefusal) {
    guard openCount + made.count <= limits.tasks else { throw .tooMany(limit: limits.tasks) }
    let own = Set(made.map(\.id))
    for dependency in made.lazy.flatMap(\.specification.dependencies)
    where tasks[dependency] == nil && !own.contains(dependency) {
      throw .unknown(dependency)
    }
    for (_, specification) in made { try requireUniqueName(of: specification) }
    for (_, specification) in made { try requireKnownLimits(of: specification) }
  }

  /// Adds tasks that ``requireRoom(for:)`` has accepted.
  ///
  /// - Parameter approvals: the standing of the votes for which they wait.
  mutating func insert(
    _ made: [(id: TaskID, specification: TaskSpecification)], by author: AgentID,
    approvals: [ProposalID: TaskRecord.Approval], _ moment: Moment, _ deadlines: inout Deadlines
  ) {
    for (id, specification) in made {
      var record = TaskRecord(specification.normalized, by: author, at: moment.revision, moment.time)
      if let vote = specification.approval { record.approval = approvals[vote] ?? .open }
      insert(record, id)
    }
    // A task waits for what is there.
    for (id, specification) in made {
      link(id)
      if let deadline = specification.deadline { deadlines.set(.giveUpTask(id), at: deadline) }
    }
    for (id, _) in made { settle(id, moment, &deadlines) }
  }

  /// Lets a task that nobody holds say something else. O(tasks that it waits for, and those that ask for the same capabilities).
  ///
  /// - Parameter keepingPlace: whether a task that stays ready keeps the time at which it became ready.
  mutating func change(
    _ task: TaskID, to specification: TaskSpecification, since: Revision, approval: TaskRecord.Approval?,
    keepingPlace: Bool, _ moment: Moment, _ deadlines: inout Deadlines
  ) throws(TaskRefusal) -> TaskOutcome {
    let specification = specification.normalized
    guard let record = tasks[task] else { throw .unknown(task) }
    guard record.revision == since else { throw .changedSince(task, current: record.revision) }
    guard record.lease == nil, record.state == .dead || !record.state.isFinal else {
      throw .wrongState(task, record.state)
    }
    // What it waited for already may have ended long ago, and be forgotten.
    let (known, lost) = (record.specification.dependencies, record.lostDependencies)
    for dependency in specification.dependencies where tasks[dependency] == nil && !known.contains(dependency) {
      throw .unknown(dependency)
    }
    let added = specification.dependencies.filter { !known.contains($0) }
    guard !waits(added, for: task) else { throw .circular(task) }
    try requireUniqueName(of: specification, except: task)
    try requireKnownLimits(of: specification, except: record.specification.limitNames)
    index.remove(task, record)
    defer { if let changed = tasks[task] { index.add(task, changed) } }
    if record.state == .ready { queue.remove(task, record) }
    unlink(task, record)
    // Which of the forgotten ones were cancelled is not known any more, only how many.
    let forgotten = known.count { tasks[$0] == nil && specification.dependencies.contains($0) }
    change(task, at: moment.revision) { record in
      record = record.changed(to: specification)
      record.lostDependencies = min(lost, forgotten)
      if let approval { record.approval = approval }
      if record.state != .dead { record.state = .waiting }
    }
    if !specification.files.isEmpty { nameFiles = true }
    expiry.remove(task, state: record.state, dependencies: record.specification.dependencies, in: tasks)
    if let changed = tasks[task] { expiry.add(task, changed) }
    link(task)
    if record.state != .dead {
      deadlines.set(.giveUpTask(task), at: specification.deadline)
      settle(task, readySince: keepingPlace && record.state == .ready ? record.readyAt : nil, moment, &deadlines)
    }
    return .moved(task, tasks[task]?.state ?? .waiting)
  }

  /// Whether one of these, or one that they wait for, is that task.
  private func waits(_ first: [TaskID], for task: TaskID) -> Bool {
    guard dependents[task]?.isEmpty == false else { return first.contains(task) }
    var (seen, left) = (Set(first), first)
    while let next = left.popLast() {
      if next == task { return true }
      guard let record = tasks[next], record.state != .completed else { continue }
      for dependency in record.specification.dependencies where seen.insert(dependency).inserted {
        left.append(dependency)
      }
    }
    return false
  }

  /// A proposal was decided for which tasks may wait.
  mutating func note(_ decision: Decision, on proposal: ProposalID, _ moment: Moment, _ deadlines: inout Deadlines) {
    for task in voters.removeValue(forKey: proposal) ?? [] where tasks[task] != nil {
      let approval = TaskRecord.Approval(decision)
      tasks[task]?.approval = approval
      dirty.insert(task)
      if approval == .given { tasks[task]?.missing -= 1 } else { tasks[task]?.broken += 1 }
      settleIfOpen(task, moment, &deadlines)
    }
  }

  mutating func renew(
    _ token: LeaseToken, by agent: AgentID, lease: Int64, _ moment: Moment, _ deadlines: inout Deadlines
  ) throws(TaskRefusal) -> TaskOutcome {
    try requireHeld(token, by: agent)
    let expiresAt = Deadlines.after(moment.time, lease)
    change(token.task, at: moment.revision) { record in
      record.lease?.expiresAt = expiresAt
      record.lease?.milliseconds = lease
    }
    deadlines.set(.moveTask(token.task), at: expiresAt)
    return .renewed(token.task, expiresAt: expiresAt)
  }

  /// After its writes were made.
  mutating func complete(
    _ completion: TaskCompletion, result: StateValue?, _ moment: Moment, _ deadlines: inout Deadlines
  ) {
    let token = completion.token
    takeLease(of: token.task)
    handlers.forget(token.task)
    dropRequests(of: token.task)
    change(token.task, at: moment.revision) { record in
      record.result = result
      record.dropFailureDetail()
    }
    finish(token.task, .completed, completing: completion, moment, &deadlines)
  }

  mutating func release(
    _ token: LeaseToken, by agent: AgentID, after: Int64, _ moment: Moment, _ deadlines: inout Deadlines
  ) throws(TaskRefusal) -> TaskOutcome {
    try requireHeld(token, by: agent)
    takeLease(of: token.task)
    change(token.task, at: moment.revision) { record in
      record.attempt -= 1
      if after > 0 { record.notBefore = Deadlines.after(moment.time, after) }
    }
    // A handler that delays its task wants to try again. A worker that stops gives no delay.
    if after > 0 { forgetHandledErrors(of: token.task) }
    settle(token.task, moment, &deadlines)
    return position(of: token.task)
  }

  /// Reopens a task and the descendants that were cancelled with it, and returns them all.
  ///
  /// - Parameter step: the first step to remove.
  mutating func requeue(
    _ task: TaskID, forgetting step: String?, _ moment: Moment, _ deadlines: inout Deadlines
  ) throws -> [TaskID] {
    guard let record = tasks[task] else { throw TaskRefusal.unknown(task) }
    guard record.state == .dead || record.state == .cancelled else { throw TaskRefusal.wrongState(task, record.state) }
    let forgotten = try step.map { try self.forgotten(from: $0, of: task) }
    let reopened = [task] + cancelled(with: task, before: forgotten)
    let added = reopened.count { tasks[$0]?.state == .cancelled }
    guard added == 0 || openCount + added <= limits.tasks else {
      throw TaskRefusal.tooMany(limit: limits.tasks)
    }
    if let forgotten { forgetSteps(from: forgotten, of: task, moment, &deadlines) }
    for task in reopened { reopen(task, moment, &deadlines) }
    return reopened
  }

  private mutating func reopen(_ task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines) {
    guard let record = tasks[task] else { return }
    if record.state == .cancelled { ends.reopen() }
    change(task, at: moment.revision) { record in
      record.attempt = 0
      record.end = nil
      record.notBefore = nil
      record.result = nil
    }
    // Requeueing overrules a deadline that has passed.
    if let deadline = record.deadline, deadline <= moment.time { tasks[task]?.deadline = nil }
    deadlines.set(.giveUpTask(task), at: tasks[task]?.deadline)
    endSuspension(of: task)
    steps.toReview += steps[task].filter { !$0.isDone }.map { StepTable.ID(task: task, number: $0.number) }
    settle(task, moment, &deadlines)
    for dependent in dependents[task] ?? [] {
      tasks[dependent]?.broken -= 1
      settleIfOpen(dependent, moment, &deadlines)
    }
  }

  mutating func cancel(
    _ task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines
  ) throws(TaskRefusal) -> TaskOutcome {
    guard let record = tasks[task] else { throw .unknown(task) }
    guard !record.state.isSettled else { throw .wrongState(task, record.state) }
    cancel([task], moment, &deadlines)
    return .moved(task, .cancelled)
  }

  /// The outcome of a command that has left a task in its current state.
  func position(of task: TaskID) -> TaskOutcome { .moved(task, tasks[task]?.state ?? .ready) }

  // MARK: Time, and agents

  /// A lease has run out, or the time for a task has come.
  mutating func move(_ task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines) {
    guard let record = tasks[task], !record.state.isFinal else { return }
    guard let lease = record.lease else { return settle(task, moment, &deadlines) }
    guard lease.expiresAt <= moment.time else { return deadlines.set(.moveTask(task), at: lease.expiresAt) }
    lose(task, because: "the lease expired", at: moment)
    giveBack(task, reason: "the lease expired", retry: true, after: 0, moment, &deadlines)
  }

  /// Ends a task at its deadline, together with its children and approvals.
  mutating func giveUp(_ task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines) {
    guard let record = tasks[task], !record.state.isFinal else { return }
    lose(task, because: "its deadline has passed", at: moment)
    note(
      TaskFailure(
        attempt: record.attempt, agent: record.lease?.agent, reason: "its deadline has passed", time: moment.time),
      of: task)
    takeLease(of: task)
    finish(task, .dead, moment, &deadlines)
    cancel(steps.children(of: task), moment, &deadlines)
    newlyGivenUp.append(task)
  }

  /// An agent has failed or left: what it holds goes to others (rule §7.4).
  mutating func returnLeases(
    of agent: AgentID, because reason: UTF8String, _ moment: Moment, _ deadlines: inout Deadlines
  ) {
    for task in (held[agent] ?? []).sorted() {
      lose(task, because: reason, at: moment)
      giveBack(task, reason: reason, retry: true, after: 0, moment, &deadlines)
    }
  }

  /// Nobody could renew for so long: running leases end as much later (rule §9.5).
  mutating func prolongLeases(by milliseconds: Int64, at revision: Revision, _ deadlines: inout Deadlines) {
    for task in held.values.flatMap({ $0 }).sorted() {
      guard let lease = tasks[task]?.lease else { continue }
      let expiresAt = Deadlines.after(lease.expiresAt, milliseconds)
      change(task, at: revision) { $0.lease?.expiresAt = expiresAt }
      deadlines.set(.moveTask(task), at: expiresAt)
    }
  }

  mutating func lose(_ task: TaskID, because reason: UTF8String, at moment: Moment) {
    guard let lease = tasks[task]?.lease else { return }
    lost.note(LostLease(agent: lease.agent, task: task, reason: reason, revision: moment.revision))
  }

  // MARK: Moving through the states

  mutating func giveBack(
    _ task: TaskID, reason: UTF8String, detail: String? = nil, retry: Bool, after: Int64, _ moment: Moment,
    _ deadlines: inout Deadlines
  ) {
    guard let record = tasks[task] else { return }
    var failure = TaskFailure(attempt: record.attempt, agent: record.lease?.agent, reason: reason, time: moment.time)
    failure.detail = detail
    note(failure, of: task)
    takeLease(of: task)
    guard retry, record.attempt < record.specification.attempts else {
      return finish(task, .dead, moment, &deadlines)
    }
    change(task, at: moment.revision) { $0.notBefore = after > 0 ? Deadlines.after(moment.time, after) : nil }
    settle(task, moment, &deadlines)
  }

  private mutating func note(_ failure: TaskFailure, of task: TaskID) {
    tasks[task]?.dropFailureDetail()
    tasks[task]?.failures.append(failure)
    if let count = tasks[task]?.failures.count, count > TaskRecord.failureLimit { tasks[task]?.failures.removeFirst() }
  }

  /// Gives a task that nobody holds and that has not ended the state that fits.
  mutating func settle(_ task: TaskID, readySince: Int64? = nil, _ moment: Moment, _ deadlines: inout Deadlines) {
    guard let record = tasks[task] else { return }
    let isEarly = record.notBefore.map { $0 > moment.time } ?? false
    let suspended = record.usesSteps ? suspendedState(of: task) : nil
    let state: TaskState =
      record.broken > 0 ? .blocked : suspended ?? (record.missing > 0 || isEarly ? .waiting : .ready)
    deadlines.set(.moveTask(task), at: isEarly ? record.notBefore : nil)
    guard state != record.state else { return }
    change(task, at: moment.revision) { record in
      record.state = state
      if state == .ready { record.readyAt = readySince ?? moment.time }
    }
    guard state == .ready, let ready = tasks[task] else { return }
    feedsClaims = true
    queue.insert(task, ready)
  }

  mutating func finish(
    _ task: TaskID, _ state: TaskState, completing completion: TaskCompletion? = nil, _ moment: Moment,
    _ deadlines: inout Deadlines
  ) {
    hasNewEnd = true
    let wasBroken = tasks[task]?.state == .dead
    change(task, at: moment.revision) { record in
      record.state = state
      record.end = TaskEnd(revision: moment.revision, time: moment.time, completion: completion)
    }
    ends.note(TaskEnds.End(revision: moment.revision, task: task), isDead: state == .dead)
    ends.tidy(beyond: 2 * tasks.count + limits.gonePlaces, in: tasks)
    deadlines.set(.moveTask(task), at: nil)
    deadlines.set(.giveUpTask(task), at: nil)
    let waiting = dependents[task] ?? []
    if state == .completed { dependents[task] = nil }
    for dependent in waiting {
      if state == .completed {
        tasks[dependent]?.missing -= 1
      } else if !wasBroken {
        tasks[dependent]?.broken += 1
      }
      settleIfOpen(dependent, moment, &deadlines)
    }
  }

  private mutating func settleIfOpen(_ task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines) {
    if tasks[task]?.state.isFinal == false { settle(task, moment, &deadlines) }
  }

  /// The retention of entries without ``EntryRules/expiresTasksBySetting``.
  mutating func forgetBeyondFixedLimit() {
    while ends.settled > limits.endedTasks, let oldest = ends.popOldest(in: tasks) { forget(oldest) }
  }

  mutating func compactOrder() {
    if order.count > 2 * tasks.count + limits.gonePlaces { order.compact() }
  }

  /// Removes the record of a task that has ended.
  mutating func forget(_ task: TaskID) {
    guard let record = tasks.removeValue(forKey: task) else { return }
    if !steps.isEmpty { dropSteps(of: task, isSettled: record.state.isSettled) }
    handlers.forget(task)
    dropRequests(of: task)
    // A task that depends on a cancelled one stays blocked, so its own record must say so from now on.
    for dependent in dependents.removeValue(forKey: task) ?? [] where tasks[dependent] != nil {
      tasks[dependent]?.lostDependencies += 1
      dirty.insert(dependent)
    }
    expiry.remove(task, state: record.state, dependencies: record.specification.dependencies, in: tasks)
    tally(record.state, -1)
    index.remove(task, record)
    order.remove(task)
    dirty.insert(task)
  }

  mutating func takeLease(of task: TaskID) {
    guard let agent = tasks[task]?.lease?.agent else { return }
    feedsClaims = true
    tasks[task]?.lease = nil
    handlers.endLease(of: task)
    withFiles.remove(task)
    freeLimits(of: task)
    held[agent]?.remove(task)
    if held[agent]?.isEmpty == true { held[agent] = nil }
  }

  mutating func change(_ task: TaskID, at revision: Revision, _ body: (inout TaskRecord) -> Void) {
    guard let index = tasks.index(forKey: task) else { return }
    // A record is large, so this copies only the parts that the indexes need.
    func edit(_ record: inout TaskRecord) -> (old: IndexedParts, new: IndexedParts) {
      let old = IndexedParts(record)
      body(&record)
      record.revision = revision
      return (old, IndexedParts(record))
    }
    let (old, new) = edit(&tasks.values[index])
    order.update(task, new.state, changedAt: revision)
    demands.replace(old.demand, with: new.demand)
    if old.state != new.state, !steps.isEmpty { followState(of: task, from: old.state, to: new.state) }
    if old.state.isSettled != new.state.isSettled {
      expiry.remove(task, state: old.state, dependencies: old.dependencies, in: tasks)
      expiry.add(task, tasks.values[index])
    }
    if old.state != new.state {
      tally(old.state, -1)
      tally(new.state, 1)
      self.index.move(task, to: new.state)
    }
    dirty.insert(task)
    touched.append(task)
  }

  mutating func tally(_ state: TaskState, _ sign: Int) { counts[state, default: 0] += sign }

  private mutating func insert(_ record: TaskRecord, _ id: TaskID) {
    if !record.specification.files.isEmpty { nameFiles = true }
    tasks[id] = record
    demands.replace(nil, with: .init(record))
    tally(record.state, 1)
    order.append(id, record.state, changedAt: record.revision)
    expiry.add(id, record)
    index.add(id, record)
    dirty.insert(id)
    touched.append(id)
  }

  /// Forgets for what a task waited.
  private mutating func unlink(_ task: TaskID, _ record: TaskRecord) {
    for dependency in record.specification.dependencies { dependents[dependency]?.removeAll { $0 == task } }
    if let vote = record.specification.approval { voters[vote]?.removeAll { $0 == task } }
  }

  /// Notes for what a task waits.
  mutating func link(_ id: TaskID) {
    guard let record = tasks[id], record.state != .completed else { return }
    var missing = record.lostDependencies
    var broken = record.lostDependencies
    for dependency in record.specification.dependencies {
      // One that is gone was completed.
      guard let state = tasks[dependency]?.state, state != .completed else { continue }
      missing += 1
      if state == .dead || state == .cancelled { broken += 1 }
      dependents[dependency, default: []].append(id)
    }
    if let vote = record.specification.approval, record.approval != .given {
      missing += 1
      if record.approval == .refused { broken += 1 } else { voters[vote, default: []].append(id) }
    }
    tasks[id]?.missing = missing
    tasks[id]?.broken = broken
  }
}

/// The parts of a task that the table's indexes depend on.
private struct IndexedParts {
  let state: TaskState
  let demand: ReadyDemands.Demand?
  let dependencies: [TaskID]

  init(_ record: TaskRecord) {
    state = record.state
    demand = ReadyDemands.Demand(record)
    dependencies = record.specification.dependencies
  }
}
