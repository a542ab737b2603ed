import MoaiCRDT

extension SwarmMachine {
  /// Wakes as many as there are tasks that they can do, who came first first.
  mutating func wakeClaimers() {
    waitQueues.wake(at: .tasks, supply: core.tasks.claimsToWake, in: &core, at: now)
  }

  /// What can never come true again: a lease that is over, a task that is gone. It needs no entry.
  func permanentRefusal(of command: TaskCommand, by agent: AgentID) -> TaskRefusal? {
    guard let token = command.token else { return nil }
    // Another hub may know of entries that this one has not applied yet.
    guard token.epoch != epoch || token.revision <= core.revision else { return nil }
    // What a backup has brought back nobody holds.
    guard token.epoch == epoch else { return .leaseLost(token.task) }
    // It may be of a reservation.
    if case .write = command, core.tasks[token.task] == nil { return nil }
    do throws(TaskRefusal) {
      try core.tasks.requireHeld(token, by: agent)
      return nil
    } catch {
      // What its holder completed is not lost; but state is written only while the task is held.
      if case .write = command { return error }
      return core.tasks.completion(under: token, by: agent) == nil ? error : .wrongState(token.task, .completed)
    }
  }

  // MARK: After an outage

  /// Lets leases go on that nobody could renew while this process had stood still, suspended or waiting for its disk: before
  /// anything else is stored, because any entry would end the leases that have run out meanwhile.
  mutating func resumeLeasesAfterPause() {
    if hasPaused { queue.prepend([queueItem(for: resumption)]) }
  }

  /// Whether leases are held that nobody could renew for a while.
  var hasPaused: Bool {
    guard options.resumesLeases else { return false }
    // Nor could anybody while nothing could be written.
    let mayHave = [supervisedAt?.monotonic, writesFailSince]
      .contains { $0.map { instant.monotonic - $0 > options.pauseLimit } ?? false }
    // Leases follow the wall clock. If it jumps forward, they lose time in which their holders could not renew.
    let hasJumped = supervisedAt.map { instant.wall - $0.wall > options.pauseLimit } ?? false
    return (mayHave || hasJumped || contact.owesResumption) && core.hasLeases
  }

  /// Notes that leases could be renewed all the time, here or at another hub.
  mutating func noteService() { (supervisedAt, writesFailSince, contact.owesResumption) = (instant, nil, false) }

  var resumption: Entry {
    entry(.journal(.resumed(after: core.revision)))
  }
}

extension TaskTable {
  /// A page of the tasks, in the order of their creation. A page of large payloads ends early.
  func page(
    in state: TaskState?, plan: String? = nil, after: TaskID?, limit: Int, at revision: Revision,
    where isIncluded: (TaskRecord) -> Bool = { _ in true }
  ) -> TaskPage {
    let planned = plan.map { index.byPlan[$0] ?? [] }?.filter { id in after.map { id > $0 } ?? true }.sorted()
    var page: [TaskStatus] = []
    var next: TaskID?
    var bytes = 0
    for id in planned.map({ AnySequence($0) }) ?? AnySequence(order.tasks(in: state, after: after)) {
      guard let record = self[id], state == nil || record.state == state, isIncluded(record) else { continue }
      if page.count == limit || bytes >= StateTable.pageBytes {
        next = page.last?.id
        break
      }
      bytes += record.specification.payload.encodedSize + (record.result?.encodedSize ?? 0)
      bytes += record.failures.last?.detail?.utf8.count ?? 0
      page.append(TaskStatus(id: id, record: record))
    }
    return TaskPage(tasks: page, next: next, revision: revision)
  }

  /// The most recently changed tasks, newest first.
  func recent(
    in state: TaskState?, limit: Int, at revision: Revision, where isIncluded: (TaskRecord) -> Bool = { _ in true }
  ) -> TaskPage {
    let found = order.recent(in: state, limit: limit) { tasks[$0].map(isIncluded) == true }
    var (page, bytes): ([TaskStatus], Int) = ([], 0)
    for id in found where bytes < StateTable.pageBytes {
      guard let record = tasks[id] else { continue }
      bytes += record.specification.payload.encodedSize + (record.result?.encodedSize ?? 0)
      page.append(TaskStatus(id: id, record: record))
    }
    return TaskPage(tasks: page, next: nil, revision: revision)
  }

  /// The first answer to a completion that is asked for again under the same lease; a refusal if it says something else, so that
  /// nobody takes that for done.
  func firstOutcome(of command: TaskCommand, by agent: AgentID, requestHash: UInt64) -> Outcome? {
    guard case .complete(let token, _, _, _) = command, let (first, revision) = completion(under: token, by: agent)
    else { return nil }
    guard [0, requestHash].contains(first.requestHash) else {
      return Outcome(revision: 0, result: .refused(.task(.wrongState(token.task, .completed))))
    }
    return Outcome(revision: revision, isRepeat: true, result: .task(.completed(token.task, first.keys)))
  }
}
