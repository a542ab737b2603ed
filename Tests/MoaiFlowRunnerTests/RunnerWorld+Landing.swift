import MoaiFlowRunner
import MoaiFlowTesting

extension RunnerWorld {
  /// Returns false while the step has to wait.
  mutating func advanceLanding(from state: LandingMachine.State, by index: Int) throws(Violation) -> Bool {
    if case .ended(let result) = state {
      switch result.outcome {
      case .interrupted, .leaseLost, .halted, .blocked: break
      default: finished.remove(runners[index].store)
      }
      runners[index].landing = nil
      runners[index].work?.handle(.landingEnded(result))
      return true
    }
    let isInterrupted = hasRandomFaults && chance(1) && state != .leaving
    guard let event = isInterrupted ? .aborted(.interrupted) : try perform(state, by: index) else { return false }
    runners[index].landing?.handle(event)
    return true
  }

  private mutating func perform(_ state: LandingMachine.State, by index: Int) throws(Violation) -> LandingMachine.Event?
  {
    let runner = runners[index]
    switch state {
    case .predicting:
      // The real queue predicts better. The invariants must hold for any candidate on the tip, even one that never lands.
      let candidates = commits.filter { $0.value.parent == tip && $0.value.task.map { $0 != runner.task } == true }
      let choices = [tip] + candidates.keys.sorted()
      return .predicted(choices[random.below(choices.count)])
    case .awaitingTurn:
      guard lock == nil || lock == runner.token else { return nil }
      if isFaulty, speculates, chance(20) { return .superseded }
      lock = runner.token
      runners[index].hasLocked = true
    case .leaving:
      runners[index].hasLocked = false
      if lock == runner.token, bug != .lockKept { lock = nil }
    case .fencing:
      fence = "f\(newID())"
      return .fenced(fence)
    case .reading: return .read(readTarget(for: runner.task))
    case .building(let tip):
      guard case .submitted(let submission) = runner.work?.state else {
        throw Violation(rule: "only submitted work lands")
      }
      return .built(build(submission.work, onto: tip, for: runner.task))
    case .readingPriority(let files):
      return .priority(priorities[files[0]].map { $0 == runner.token ? .own : .taken(files) } ?? .free)
    case .takingPriority(let files):
      releasePriorities(of: runner)
      guard priorities[files[0]] == nil else { return nil }
      priorities[files[0]] = runner.token
    case .passing(let gate, let candidate):
      try require(!gate.isJudgement || lock != runner.token, "no agent works under the landing lock")
      if isFaulty, speculates, !gate.isJudgement, !runner.hasLocked, chance(10) { return .superseded }
      return .judged(try judge(candidate, at: gate, for: runner))
    case .recording(let submission):
      for (token, stored) in submissions[runner.store] where stored.work == submission.work && token <= runner.token {
        submissions[runner.store][token]?.clearances = submission.clearances
      }
    case .checkingTarget(let tip, _): return .judged(try check(commits[tip]?.passes == true))
    case .verifying: if !holdsLease(runner) { return .aborted(.leaseLost) }
    case .pushing(let candidate, let expected):
      guard tip == candidate.merge.tip, fence == expected || bug == .noFence else { return .rejected("stale") }
      tip = candidate.commit
      fence = tip
      try require(checked.contains(tip) && commits[tip]?.passes == true, "every landed commit passed the check")
      try verify()
      if hasRandomFaults, chance(10) { return .rejected("the connection was lost") }
    case .ended: break
    }
    return .done
  }

  private mutating func judge(_ candidate: Candidate, at gate: MoaiFlowRunner.Gate, for runner: Runner)
    throws(Violation) -> MoaiFlowRunner.Verdict
  {
    let edit = candidate.changes.isEmpty ? nil : ownEdit(of: candidate.commit)
    switch gate {
    case .check:
      checked.insert(candidate.commit)
      return try check(bug == .checkOnWrongCommit ? edit?.flaws != 2 : commits[candidate.commit]?.passes == true)
    case .taskCheck: return try check(edit?.isStub == false)
    case .review:
      if isFaulty, chance(30) { return .objection("no") }
      if let edit { reviewed.insert(edit) } else { reviewedWithoutChange.insert(runner.task) }
    case .approval:
      guard chance(80), let edit else { return chance(50) ? .refused : .unanswered }
      approved.insert(edit)
    }
    return .passed
  }

  /// A check can fail by chance, but not twice in a row.
  private mutating func check(_ isCorrect: Bool) throws(Violation) -> MoaiFlowRunner.Verdict {
    var isFlaky = isFaulty && chance(15)
    let verdict = MoaiFlowRunner.Verdict.ofCheck(retries: bug == .noRerun ? 0 : 1) {
      exchange(&isFlaky, with: false) || !isCorrect ? CommandFailure(summary: "failed", log: "") : nil
    }
    if case .flaky = verdict { flakeCount += 1 }
    if case .failed = verdict { try require(!isCorrect, "one flaky failure costs no turn") }
    return verdict
  }
}
