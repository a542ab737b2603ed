import MoaiFlowRunner
import MoaiFlowTesting

extension RunnerWorld {
  mutating func advanceWork(from state: WorkMachine.State, by index: Int) throws(Violation) {
    let isInterrupted = hasRandomFaults && runners[index].work?.outcome == nil && chance(1)
    if let event = isInterrupted ? .aborted(.interrupted) : try perform(state, by: index) {
      runners[index].work?.handle(event)
    }
    if state == .inspecting, case .preparing = runners[index].work?.state, holdsLease(runners[index]) {
      try require(!finished.contains(runners[index].store), "finished work needs no second turn")
    }
  }

  private mutating func perform(_ state: WorkMachine.State, by index: Int) throws(Violation) -> WorkMachine.Event? {
    let runner = runners[index]
    let isSaved = runner.edit.map(saved.contains) ?? true
    switch state {
    case .recovering, .closing:
      if bug != .resetBeforeSave || state != .recovering, let edit = runner.edit { saved.insert(edit) }
    case .inspecting:
      return .inspected(readTarget(for: runner.task), submissions[runner.store].max { $0.key < $1.key }?.value)
    case .preparing(let base, let earlier):
      try require(isSaved, "work is saved before it is overwritten")
      runners[index].base = base
      runners[index].edit = earlier.flatMap(ownEdit)
    case .updating(let merge):
      try require(isSaved, "work is saved before it is overwritten")
      runners[index].base = merge.tip
    case .working:
      try require(lock != runner.token, "no agent works under the landing lock")
      try require(!holdsLease(runner) || runner.work?.conflictCount ?? 0 <= 2, "a task is overtaken at most twice")
      try require(
        runner.task != RunnerWorld.dependentTask || tasks[0] == .unchanged
          || edits(of: runner.base).contains { $0.task == 0 },
        "a task starts with its dependency's code")
      return .agentEnded(runAgent(index), elapsed: .seconds(1))
    case .saving:
      if let edit = runner.edit { saved.insert(edit) }
      return .saved(Work(commit: commit(runner.edit.map { [$0] } ?? [], on: runner.base)))
    case .submitting(let submission):
      if holdsLease(runner), submission.state == .finished { finished.insert(runner.store) }
      if bug != .submissionNotStored { submissions[runner.store][runner.token] = submission }
    case .readingQuestions:
      guard isFaulty, chance(2) else { return .question(unanswered: nil) }
      finished.remove(runner.store)
      return .question(unanswered: "Which?")
    case .submitted(let submission):
      runners[index].landing = LandingMachine(submission, rules: rules(for: runner))
      return nil
    case .withdrawing: submissions[runner.store] = submissions[runner.store].filter { $0.key > runner.token }
    case .reporting(let outcome):
      releasePriorities(of: runner)
      if outcome.commit != nil { finished.remove(runner.store) }
      if holdsLease(runner) { tasks[runner.task] = try self.state(after: outcome) }
      try verify()
    case .discarding:
      try require(
        edits(of: tip).contains { $0.task == runner.task } || discarded.contains(runner.task),
        "only landed work is discarded")
      runners[index].edit = nil
    case .ended:
      runners[index].work = nil
      return nil
    }
    return .done
  }

  private func rules(for runner: Runner) -> LandingMachine.Rules {
    var rules = LandingMachine.Rules()
    let hasCheck = runner.task == RunnerWorld.checkedTask && bug != .noTaskCheck
    rules.gates = [.check] + (hasCheck ? [.taskCheck] : []) + (needsReview ? [.review] : []) + [.approval]
    rules.speculates = speculates
    rules.wasOvertaken = runner.work?.conflictCount != 0 && bug != .noPriority
    return rules
  }

  private mutating func runAgent(_ index: Int) -> AgentEnding {
    if runners[index].edit == nil, isFaulty, chance(15) {
      return .finished(AgentReport(chance(70) ? .needsNoChange(reason: "done") : .done))
    }
    var edit = Edit(id: newID(), task: runners[index].task)
    edit.flaws = isFaulty && chance(30) ? 1 + random.below(2) : 0
    edit.isProtected = chance(10)
    edit.isStub = edit.task == RunnerWorld.checkedTask && isFaulty && chance(20)
    edit.isDisowned = isFaulty && chance(5)
    runners[index].edit = edit
    if edit.isDisowned, bug != .blockedIgnored { return .finished(AgentReport(.blocked(reason: "no key"))) }
    if isFaulty, chance(5) { return .limitReached }
    return isFaulty && chance(5) ? .failed(CommandFailure(summary: "failed", log: "")) : .finished(AgentReport())
  }

  private mutating func state(after outcome: AttemptOutcome) throws(Violation) -> TaskState {
    switch outcome {
    case .landed, .alreadyLanded: return .landed
    case .needsNoChange: return .unchanged
    case .failed(let reason, let mayRetry):
      // The simulated agents always resolve their conflicts.
      try require(!reason.contains("conflict"), "conflicts do not starve a task")
      return mayRetry ? .ready : .dead
    // The user retries most blocked tasks.
    case .blocked: return isFaulty && chance(70) ? .ready : .dead
    case .paused, .outOfBudget, .interrupted, .leaseLost, .halted: return .ready
    }
  }
}
