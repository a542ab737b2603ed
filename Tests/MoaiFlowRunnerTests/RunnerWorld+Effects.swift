import MoaiFlowRunner
import MoaiFlowTesting

extension RunnerWorld {
  /// Returns nil while the effect has to wait.
  mutating func perform(_ effect: AttemptEffect, by index: Int) throws(Violation) -> AttemptEvent? {
    let runner = runners[index]
    let holdsLease = tasks[runner.task] == .leased(token: runner.token)
    if hasRandomFaults, runner.machine?.outcome == nil, chance(1) { return .aborted(.interrupted) }
    switch effect {
    case .saveLeftovers:
      if bug != .resetBeforeSave, let edit = runner.edit { saved.insert(edit) }
    case .readTarget:
      return .target(
        tip: tip, landed: bug == .noTrailerLookup ? nil : history.first { commits[$0]?.task == runner.task })
    case .resetFolder(let base):
      try requireSaved(runner.edit)
      (runners[index].base, runners[index].edit) = (base, nil)
    case .updateFolder(let merge):
      try requireSaved(runner.edit)
      runners[index].base = merge.tip
    case .runAgent: return .agentEnded(runAgent(index), elapsed: .seconds(1))
    case .saveWork:
      if let edit = runner.edit { saved.insert(edit) }
      return .saved(Work(commit: commit(runner.edit, on: runner.base)))
    case .joinQueue:
      // The real queue predicts better. The invariants must hold for any candidate on the tip, even one that never lands.
      let candidates = commits.filter { $0.value.parent == tip && $0.value.task.map { $0 != runner.task } == true }
      let choices = [tip] + candidates.keys.sorted()
      return .predicted(choices[random.below(choices.count)])
    case .awaitTurn: if isFaulty, chance(20) { return .superseded }
    case .review(let candidate):
      guard !isFaulty || chance(70), let edit = commits[candidate.commit]?.edits.last else {
        return .reviewed(objection: "no")
      }
      reviewed.insert(edit)
      return .reviewed(objection: nil)
    case .lock:
      guard lock == nil || lock == runner.token else { return nil }
      (lock, runners[index].hasLocked) = (runner.token, true)
    case .unlock:
      runners[index].hasLocked = false
      if lock == runner.token { lock = nil }
    case .writeFence:
      fence = "fence-\(newID())"
      return .fenced(fence)
    case .buildCandidate(let work, let tip): return .built(build(work, onto: tip, for: runner.task))
    case .check(let requested):
      if isFaulty, speculates, !runner.hasLocked, chance(10) { return .superseded }
      let id = bug == .checkOnWrongCommit ? commit(runner.edit, on: runner.base) : requested
      guard commits[id]?.passes == true else { return .checked(CommandFailure(summary: "failed", log: "")) }
      checked.insert(requested)
      return .checked(nil)
    case .askApproval(let candidate):
      guard chance(80), let edit = commits[candidate.commit]?.edits.last else { return .answered(isApproved: false) }
      approved.insert(edit)
      return .answered(isApproved: true)
    case .verifyLease: if !holdsLease { return .aborted(.leaseLost) }
    case .push(let candidate, let expected):
      guard tip == candidate.merge.tip, fence == expected || bug == .noFence else { return .pushRejected("stale") }
      (tip, fence) = (candidate.commit, candidate.commit)
      if hasRandomFaults, chance(10) { return .pushRejected("the connection was lost") }
    case .report(let outcome): if holdsLease { tasks[runner.task] = try state(after: outcome) }
    case .discardSavedWork:
      guard let edit = runner.edit, commits[tip]?.edits.contains(edit) == true else {
        throw Violation(rule: "only landed work is discarded")
      }
      runners[index].edit = nil
    }
    return .done
  }

  private func requireSaved(_ edit: Edit?) throws(Violation) {
    if let edit, !saved.contains(edit) { throw Violation(rule: "work is saved before it is overwritten") }
  }

  private mutating func runAgent(_ index: Int) -> AgentEnding {
    if runners[index].edit == nil, isFaulty, chance(15) { return .finished(noChangeReason: chance(70) ? "done" : nil) }
    runners[index].edit = Edit(
      id: newID(), task: runners[index].task, file: random.below(2),
      flaws: isFaulty && chance(40) ? 1 + random.below(2) : 0,
      isProtected: chance(10))
    if isFaulty, chance(5) { return .limitReached }
    return isFaulty && chance(5) ? .failed(CommandFailure(summary: "failed", log: "")) : .finished(noChangeReason: nil)
  }

  private mutating func commit(_ edit: Edit?, on parent: ObjectID, task: Int? = nil) -> ObjectID {
    guard let edit else { return parent }
    let id = "commit-\(newID())"
    commits[id] = Commit(parent: parent, edits: (commits[parent]?.edits ?? []) + [edit], task: task)
    return id
  }

  private mutating func build(_ work: ObjectID, onto tip: ObjectID, for task: Int) -> BuildResult {
    let (own, landed) = (commits[work]?.edits ?? [], commits[tip]?.edits ?? [])
    guard let edit = own.last, !landed.contains(edit) else { return .empty }
    if landed.contains(where: { $0.file == edit.file && !own.contains($0) }) {
      return .conflict(Merge(tip: tip, tree: "", conflicts: ["file-\(edit.file)"]))
    }
    let changes = [FileChange(path: "file-\(edit.file)", old: nil, new: "\(edit.id)")]
    let merge = Merge(tip: tip, tree: "")
    return .candidate(
      Candidate(
        commit: commit(edit, on: tip, task: task), merge: merge, changes: changes,
        protectedChanges: edit.isProtected ? changes : []))
  }

  private func state(after outcome: AttemptOutcome) throws(Violation) -> TaskState {
    switch outcome {
    case .landed(let commit), .alreadyLanded(let commit): return .completed(commit: commit)
    case .needsNoChange: return .completed(commit: nil)
    case .failed(let reason, let mayRetry):
      // The simulated agents always resolve their conflicts.
      guard !reason.contains("conflict") else { throw Violation(rule: "conflicts do not starve a task") }
      return mayRetry ? .ready : .dead
    case .paused, .outOfBudget, .interrupted, .leaseLost, .halted: return .ready
    }
  }
}
