import MoaiCRDT

// Stores and removes steps, and keeps what follows from them: parents, and the tasks that must not expire (rule §9.30).
extension TaskTable {
  /// What a step counts towards the retention of finished tasks, beside its value.
  private static let stepOverheadBytes = 128

  /// Stores a new step of a held task. That is progress, so the task has all its attempts again.
  @discardableResult
  mutating func add(_ step: StepRecord, to task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines) -> StepTable.ID
  {
    let id = steps.append(step, to: task)
    if let record = tasks[task], record.attempt != 1 || !record.usesSteps {
      change(task, at: moment.revision) { ($0.attempt, $0.usesSteps) = (1, true) }
    }
    if let stored = steps[id] { link(stored, of: task, at: moment.time, &deadlines) }
    return id
  }

  func requireStep(_ name: String, of task: TaskID) throws(StepRefusal) -> StepRecord {
    guard let step = steps.step(name, of: task) else { throw StepRefusal(.unknown, name, of: task) }
    return step
  }

  /// Refuses a new payload if steps before `first` were computed from the old one.
  func requireNoResults(of task: TaskID, before first: Forgotten?) throws(StepRefusal) {
    let stale = steps[task].first { [.step, .spawn].contains($0.kind) && $0.number < first?.number ?? .max }
    if let stale { throw StepRefusal(.payloadChanged, stale.name, of: task) }
  }

  /// Removes a step and all later ones from a task that nobody holds. It cancels the children that they have added.
  mutating func forgetSteps(from first: Forgotten, of task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines) {
    forgetRequests(from: first, of: task)
    removeSteps(of: task, moment, &deadlines) { $0.number >= first.number }
  }

  /// Removes steps, cancels the children that they have added, and has the entry withdraw their questions.
  mutating func removeSteps(
    of task: TaskID, _ moment: Moment, _ deadlines: inout Deadlines, where isRemoved: (StepRecord) -> Bool
  ) {
    let removed = steps.remove(of: task, where: isRemoved)
    guard let record = tasks[task], !removed.isEmpty else { return }
    for step in removed {
      unlink(step, of: task, isSettled: record.state.isSettled)
      abandonQuestion(of: step)
    }
    // The next step can get the number of a removed one.
    let last = steps[task].last?.number ?? 0
    for request in steps.requests.all(of: task) where request.lastStep > last {
      steps.requests.update(request.id) { $0.lastStep = last }
    }
    cancel(removed.flatMap { $0.kind == .spawn ? $0.tasks : [] }, moment, &deadlines)
    guard record.lease == nil else { return change(task, at: moment.revision) { $0.usesSteps = last > 0 } }
    endSuspension(of: task)
    let usesSteps = last > 0
    // The flag decides which claims can get a ready task.
    if record.state == .ready { queue.remove(task, record) }
    change(task, at: moment.revision) { $0.usesSteps = usesSteps }
    guard let changed = tasks[task], !changed.state.isFinal else { return }
    if changed.state == .ready { queue.insert(task, changed) } else { settle(task, moment, &deadlines) }
    feedsClaims = true
  }

  /// Lets the steps whose errors were handled run again.
  mutating func forgetHandledErrors(of task: TaskID) {
    for step in steps[task] where !step.handles.isEmpty {
      steps.update(StepTable.ID(task: task, number: step.number)) { $0.handles = [] }
    }
  }

  /// Has the entry withdraw the question of an open wait.
  mutating func abandonQuestion(of step: StepRecord) {
    if !step.isDone, let question = step.question { abandoned.append(.question(question)) }
  }

  /// Removes the steps of a task that is no longer kept.
  mutating func dropSteps(of task: TaskID, isSettled: Bool) {
    for step in steps.remove(of: task, where: { _ in true }) {
      unlink(step, of: task, isSettled: isSettled)
      abandonQuestion(of: step)
    }
    expiry.stepBytes[task] = nil
  }

  /// Follows a change of a task's state, as the owner of steps and as a task that others wait for.
  mutating func followState(of task: TaskID, from old: TaskState, to new: TaskState) {
    steps.note(task, from: old, to: new)
    guard old.isSettled != new.isSettled else { return }
    for step in steps[task] {
      let id = StepTable.ID(task: task, number: step.number)
      if new.isSettled { deactivate(step, id) } else { activate(step, id) }
      guard new == .completed else { continue }
      abandonQuestion(of: step)
      if let proposal = step.proposal, !step.isDone { steps.unwatch(proposal, for: id) }
      if step.value != nil { steps.update(id) { $0.value = nil } }
    }
    noteStepBytes(of: task, isSettled: new.isSettled)
  }

  /// Rebuilds what follows from the steps, before the tasks of a checkpoint are indexed.
  mutating func linkSteps(at time: Int64, _ deadlines: inout Deadlines) {
    for task in steps.owners.sorted() {
      tasks[task]?.usesSteps = true
      for step in steps[task] { link(step, of: task, at: time, &deadlines) }
      noteStepBytes(of: task, isSettled: tasks[task]?.state.isSettled == true)
    }
    // The checkpoint was made after every review.
    steps.toReview = []
  }

  /// The tasks that stay as long as this one does.
  func kept(by task: TaskID) -> [TaskID] {
    let stepped = tasks[task]?.state.isSettled == false ? steps[task].flatMap(\.tasks) : steps.children(of: task)
    return stepped + steps.requests.all(of: task).flatMap(\.tasks)
  }

  mutating func link(_ step: StepRecord, of task: TaskID, at time: Int64, _ deadlines: inout Deadlines) {
    guard let state = tasks[task]?.state else { return }
    let id = StepTable.ID(task: task, number: step.number)
    if step.kind == .spawn {
      for child in step.tasks {
        tasks[child]?.parent = task
        expiry.pin(child)
      }
    }
    if !state.isSettled { activate(step, id) }
    guard !step.isDone, state != .completed else { return }
    if let proposal = step.proposal { steps.watch(proposal, for: id) }
    if let until = step.until, until > time { deadlines.set(.endWait(id), at: until) }
  }

  /// Reverses ``link(_:of:at:_:)``. A deadline that stays set only causes a review.
  mutating func unlink(_ step: StepRecord, of task: TaskID, isSettled: Bool) {
    let id = StepTable.ID(task: task, number: step.number)
    if step.kind == .spawn {
      for child in step.tasks {
        tasks[child]?.parent = nil
        expiry.unpin(child, in: tasks)
      }
    }
    if !isSettled { deactivate(step, id) }
    if let proposal = step.proposal { steps.unwatch(proposal, for: id) }
  }

  /// A wait keeps its tasks while the handler can still run, because each run reads their results.
  private mutating func activate(_ step: StepRecord, _ id: StepTable.ID) {
    if !step.isDone { steps.toReview.append(id) }
    guard step.kind == .tasks else { return }
    for task in step.tasks { expiry.pin(task) }
    if !step.isDone { steps.watch(step.tasks, for: id, in: tasks) }
  }

  private mutating func deactivate(_ step: StepRecord, _ id: StepTable.ID) {
    guard step.kind == .tasks else { return }
    for task in step.tasks { expiry.unpin(task, in: tasks) }
    steps.unwatch(step.tasks, for: id)
  }

  private mutating func noteStepBytes(of task: TaskID, isSettled: Bool) {
    let bytes = steps[task].count * Self.stepOverheadBytes + steps.valueBytes(of: task)
    expiry.stepBytes[task] = isSettled && bytes > 0 ? bytes : nil
  }
}
