import MoaiCRDT

// The commands with which people look after a task list (rule §9.16).
extension TaskTable {
  mutating func add(_ note: TaskNote, to task: TaskID, _ moment: Moment) throws(TaskRefusal) -> TaskOutcome {
    guard let state = tasks[task]?.state else { throw .unknown(task) }
    guard state != .completed else { throw .wrongState(task, state) }
    change(task, at: moment.revision) { $0.notes = $0.notes.suffix(TaskNote.limit - 1) + [note] }
    return .moved(task, state)
  }

  /// Makes a task available to all agents. Its holder loses it, and that attempt is not counted.
  mutating func unassign(
    _ task: TaskID, by author: AgentID, _ moment: Moment, _ deadlines: inout Deadlines
  ) throws(TaskRefusal) -> TaskOutcome {
    guard let record = tasks[task] else { throw .unknown(task) }
    guard record.state != .completed else { throw .wrongState(task, record.state) }
    if record.state == .ready { queue.remove(task, record) }
    change(task, at: moment.revision) { $0 = $0.unassigned }
    if record.state == .leased {
      lose(task, because: UTF8String("\(author) unassigned it"), at: moment)
      takeLease(of: task)
      change(task, at: moment.revision) { $0.attempt -= 1 }
      settle(task, moment, &deadlines)
    } else if record.state == .ready, let ready = tasks[task] {
      queue.insert(task, ready)
      feedsClaims = true
    }
    return .moved(task, tasks[task]?.state ?? .ready)
  }

  /// The completed and cancelled tasks that ended by a time, and that nothing needs any more. O(tasks).
  ///
  /// An unfinished task needs the results of its dependencies. An unfinished plan needs all its tasks, or the next import
  /// would add them again. A task that stays keeps its children.
  func prunable(endedBy time: Int64, includingDead: Bool) -> [TaskID] {
    func isFinished(_ record: TaskRecord) -> Bool {
      record.state.isSettled || includingDead && record.state == .dead && record.end?.time ?? .max <= time
    }
    var (needed, plans): (Set<TaskID>, Set<String>) = ([], [])
    var staying = tasks.compactMap { isFinished($1) ? nil : $0 }
    while let id = staying.popLast(), let specification = tasks[id]?.specification {
      var kept = specification.dependencies
      if let plan = specification.plan, plans.insert(plan).inserted { kept += index.byPlan[plan] ?? [] }
      // A dead task that stays can be retried, so it keeps what it needs in turn.
      for task in kept where needed.insert(task).inserted && tasks[task]?.state == .dead { staying.append(task) }
    }
    func isPrunable(_ id: TaskID) -> Bool {
      guard let record = tasks[id], isFinished(record), let end = record.end else { return false }
      return end.time <= time && !needed.contains(id)
    }
    var keepers = Set(steps.owners).union(steps.requests.owners).sorted().filter { !isPrunable($0) }
    while let id = keepers.popLast() { keepers += kept(by: id).filter { needed.insert($0).inserted } }
    return order.filter(isPrunable)
  }

  mutating func prune(endedBy time: Int64, includingDead: Bool) -> TaskOutcome {
    let pruned = prunable(endedBy: time, includingDead: includingDead)
    for task in pruned {
      if tasks[task]?.state != .dead { ends.reopen() }
      forget(task)
    }
    order.compact()
    return .pruned(count: pruned.count)
  }
}

extension TaskAllocator {
  /// Adds a note to a task that is not completed. The task keeps its last ten notes, and each claim includes them.
  ///
  /// - Parameters:
  ///   - text: 1 to 2,000 bytes.
  ///   - task: the task that gets the note.
  ///   - id: makes a retry safe, because a command with the same ID is applied once.
  public func addNote(_ text: String, to task: TaskID, id: CommandID? = nil) async throws(SwarmError) {
    _ = try await move(.note(task, text: text), id)
  }

  /// Takes a task from its holder and clears its assignee, so that any agent can claim it. No attempt is used up.
  @discardableResult
  public func unassign(_ task: TaskID, id: CommandID? = nil) async throws(SwarmError) -> TaskState {
    try await move(.unassign(task), id)
  }

  /// Removes completed and cancelled tasks from the list, and returns their number. Their history stays.
  ///
  /// It keeps the tasks of unfinished plans, and the dependencies of unfinished tasks.
  ///
  /// - Parameters:
  ///   - time: only tasks that ended by this time are removed, in milliseconds since 1970.
  ///   - includingDead: whether to remove dead tasks too.
  ///   - dryRun: if true, the tasks are only counted.
  ///   - id: makes a retry safe, because a command with the same ID is applied once.
  @discardableResult
  public func prune(endedBy time: Int64, includingDead: Bool = false, dryRun: Bool = false, id: CommandID? = nil)
    async throws(SwarmError) -> Int
  {
    var fields = WireFields(["ended_by": StateValue(Timestamp(milliseconds: time).rfc3339), "dry_run": .bool(dryRun)])
    if includingDead { fields.add("dead", true) }
    let request = RemoteRequest.post("prune", by: agent, fields)
    let decode: @Sendable (WireObject) throws -> Int = { try $0.count("tasks") }
    guard !dryRun else {
      let count = ReadOperation { $0.core.tasks.prunable(endedBy: time, includingDead: includingDead).count }
      return try await connection.run(SwarmOperation(count, request: request, decode: decode))
    }
    let operation = SwarmOperation(
      id: id,
      local: {
        CommandOperation(by: agent, via: via, id: $0, choices: includingDead ? .prunesDeadTasks : []) {
          .task(.prune(endedBy: time), $0)
        } read: { outcome, _ -> Int? in
          if case .task(.pruned(let count)) = outcome.result { count } else { nil }
        }
      }, request: { request }, decode: decode)
    return try await connection.run(operation)
  }
}
