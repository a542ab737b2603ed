import MoaiCRDT

// Applies the entries that finish steps, add tasks beside writes, open waits and suspend tasks (rules §9.30 to §9.32).
extension SwarmState {
  /// Effects that can no longer be refused.
  struct AdmittedEffects {
    fileprivate let effects: TaskEffects
    fileprivate let token: LeaseToken?
    fileprivate let approvals: [ProposalID: TaskRecord.Approval]
    /// Set if another run can make the same transaction, with the tasks that an earlier run has added already.
    fileprivate let repeatable: (run: HandlerRun, earlier: [TaskRequest])?
  }

  /// Checks the effects of a command before its writes are made. Returns nil for a repeated completion.
  mutating func admit(_ effects: TaskEffects, of command: Command, in entry: Entry) throws -> AdmittedEffects? {
    let author = entry.author
    let token: LeaseToken? = if case .task(let command, _) = command { command.token } else { nil }
    if case .task(.complete(let token, _, _, _), _) = command, tasks.completion(under: token, by: author) != nil {
      return nil
    }
    if let step = effects.step, let token {
      try tasks.requireHeld(token, by: author)
      if try stored(step.name, as: step.kind, of: token.task) != nil {
        throw StepRefusal(.done, step.name, of: token.task)
      }
      try tasks.steps.requireRoom(for: step.name, bytes: step.record(endedAt: time).valueBytes, in: token.task)
    }
    var effects = effects
    var repeatable: (run: HandlerRun, earlier: [TaskRequest])?
    if effects.step == nil, !command.isCompletion, let run = handlerRun(of: entry) {
      let (new, earlier) = try separate(effects.tasks, in: run)
      (effects.tasks, repeatable) = (new, (run, earlier))
    }
    let made = effects.made(at: revision)
    let approvals = try approvals(of: made)
    if !made.isEmpty { try tasks.requireRoom(for: made) }
    return AdmittedEffects(effects: effects, token: token, approvals: approvals, repeatable: repeatable)
  }

  /// Call it after the command's writes.
  mutating func apply(_ admitted: AdmittedEffects, of entry: Entry) {
    let made = admitted.effects.made(at: revision)
    if !made.isEmpty {
      tasks.insert(made, by: entry.author, approvals: admitted.approvals, moment(), &deadlines)
      tasks.numberTasks(addedAt: revision)
    }
    if let (run, earlier) = admitted.repeatable {
      for request in earlier { tasks.match(request, in: run) }
      for (id, added) in made { note(.tasks(first: id, count: 1), TaskPlan(added).fingerprint, in: run) }
    }
    if let finished = admitted.effects.step, let task = admitted.token?.task {
      var step = finished.record(endedAt: time)
      if step.kind == .spawn { step.tasks = made.map(\.id) }
      tasks.add(step, to: task, moment(), &deadlines)
      tasks.finishRequests(in: step.name, of: task)
    }
    // An earlier expiry could have removed a dependency of the new tasks.
    if entry.command?.isCompletion == true { expireTasks(after: entry) }
  }

  /// A wait that is done stays as it is.
  mutating func wait(_ name: String, _ condition: TaskWait, under token: LeaseToken, by author: AgentID) throws {
    try tasks.requireHeld(token, by: author)
    if try stored(name, as: condition.kind, of: token.task)?.isDone == true { return }
    // This does not depend on whether the wait ends at once, so that the mistake shows in the first test.
    try requireNoLooseWrite(of: token, before: name)
    if case .proposal(let proposal) = condition, proposals[proposal] == nil { throw ConsensusRefusal.unknown(proposal) }
    _ = try tasks.open(name, condition, of: token.task, moment(), &deadlines)
    if case .proposal(let proposal) = condition { followDecision(on: proposal) }
  }

  /// Suspends the task, unless one of the waits has ended.
  mutating func suspend(_ token: LeaseToken, until names: [String], by author: AgentID) throws {
    try tasks.requireHeld(token, by: author)
    let waits = try names.map { try tasks.requireStep($0, of: token.task) }
    guard let first = waits.first, !waits.contains(where: \.isDone) else { return }
    try requireNoLooseWrite(of: token, before: first.name)
    tasks.suspend(token.task, until: waits, moment(), &deadlines)
  }

  /// Draws the consequences of an entry, or of its deadlines, for waits and for the approvals of tasks.
  mutating func followTasks(after entry: Entry) {
    if !tasks.steps.waitsByProposal.isEmpty || !tasks.steps.requests.isEmpty {
      for news in consensusNews where news.isDecided { followDecision(on: news.proposal) }
    }
    if !tasks.steps.toReview.isEmpty { tasks.reviewWaits(moment(), &deadlines) }
    guard
      !tasks.newlyCancelled.isEmpty || !tasks.newlyGivenUp.isEmpty || !tasks.abandoned.isEmpty
        || !questions.ofCancelledTasks.isEmpty
        || !proposals.ofCancelledTasks.isEmpty
    else { return }
    withdrawApprovals(rules: entry.rules)
  }

  /// - Throws: if the task has used the name for another kind of step.
  func stored(_ name: String, as kind: StepRecord.Kind, of task: TaskID) throws(StepRefusal) -> StepRecord? {
    guard let step = tasks.steps.step(name, of: task) else { return nil }
    guard step.kind == kind else { throw StepRefusal(.otherKind, name, of: task, what: step.kind.rawValue) }
    return step
  }

  /// Gives a proposal's decision to the task that has made it, and ends the waits for it.
  mutating func followDecision(on proposal: ProposalID) {
    guard let record = proposals[proposal], let verdict = record.end?.verdict else { return }
    if !record.isUnsettled {
      let kept = Verdict(verdict.decision, verdict.tally, isApplied: verdict.isApplied)
      tasks.noteEnd(of: .proposal(proposal), as: .proposal(proposal, verdict: kept), at: revision)
    }
    let outcome = ProposalOutcome(decision: verdict.decision, isApplied: verdict.isApplied, winner: record.winner)
    for id in (tasks.steps.waitsByProposal[proposal] ?? []).sorted() {
      tasks.end(id, with: ProposalOutcome.form.json(of: outcome), moment(), &deadlines)
    }
  }
}
