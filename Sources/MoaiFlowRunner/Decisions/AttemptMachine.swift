/// Decides each step of one attempt at a task, from resetting the agent's folder to reporting the outcome.
///
/// The machine performs no I/O. Perform ``effect``, pass the result to ``handle(_:)``, and repeat until `effect` is nil.
/// The process may crash or stall between any two effects. The order of the effects keeps three invariants:
///
/// - **A task lands at most once.** A push is conditional on the tip whose history was searched for the task's commit.
/// - **A replaced attempt cannot land.** The lease is verified after the fence is written, and the push is conditional on
///   the fence. Any later attempt writes a new fence before it lands or reports that no change is needed.
/// - **No work is lost.** The agent's folder is saved before anything overwrites it.
///
/// A speculating attempt builds and checks its candidate on a predicted tip before it takes the lock. It then lands that
/// candidate only if the prediction has come true, so speculation does not affect the invariants.
package struct AttemptMachine: Sendable {
  /// How often in a row a push may be rejected. Races for the target are rare, because the lock orders the pushes.
  static let pushLimit = 5
  /// How many conflicts go back to the agent without using up a round.
  static let freeConflictLimit = 10
  /// How often the same work may be reviewed because other tasks have changed its files.
  static let reviewLimit = 10

  /// The effect to perform next. Nil once the attempt is over.
  package private(set) var effect: AttemptEffect?
  /// Set as soon as the outcome is decided, before the final effects.
  package private(set) var outcome: AttemptOutcome?

  /// Effects that follow the current one whatever its result, unless it aborts the attempt.
  private var queue: [AttemptEffect] = []
  private let hasAgent: Bool
  private let rounds: Int
  private var needsReview = false
  private var speculates = false
  private var roundsUsed = 0
  private var conflictCount = 0
  private var rejectedPushes = 0
  private var agentTimeLeft: Duration
  /// Whether the agent's folder may hold work of this attempt.
  private var hasStartedAgent = false
  /// Whether the lock may be held: from the request for it until its release is confirmed.
  private var isLocked = false
  private var isQueued = false
  private var fence: ObjectID?
  private var work: ObjectID?
  private var noChangeReason: String?
  /// The latest candidate for ``work``, and the result of its check.
  private var candidate: Candidate?
  private var hasPassed = false
  private var checkFailure: CommandFailure?
  /// The changes to protected files that a person approved for ``work``.
  private var approved: [FileChange] = []
  /// The changes that the reviewer last approved.
  private var reviewed: [FileChange]?
  private var reviewCount = 0

  /// An attempt in which an agent does the work.
  ///
  /// - Parameters:
  ///   - rounds: how often work may go back to the agent.
  ///   - timeout: the agent's total running time, over all rounds.
  ///   - speculates: whether the attempt uses the runner's ``CheckQueue``.
  package init(rounds: Int, timeout: Duration, needsReview: Bool = false, speculates: Bool = false) {
    (self.needsReview, self.speculates) = (needsReview, speculates)
    (hasAgent, self.rounds, agentTimeLeft) = (true, rounds, timeout)
    perform([.saveLeftovers, .readTarget])
  }

  /// An attempt to land an existing commit.
  package init(landing commit: ObjectID) {
    (hasAgent, rounds, agentTimeLeft, work) = (false, 0, .zero, commit)
    enterQueue()
  }

  package mutating func handle(_ event: AttemptEvent) {
    guard let finished = effect else { preconditionFailure("the attempt is over") }
    // The final effects are independent. For example, the task is released even if the lock cannot be.
    guard outcome == nil else { return advance() }
    if finished == .unlock, event == .done { (isLocked, isQueued, fence) = (false, false, nil) }
    switch (finished, event) {
    case (_, .aborted(let outcome)): finish(outcome)
    case (.readTarget, .target(let tip, let landed)): didReadTarget(tip: tip, landed: landed)
    case (.runAgent, .agentEnded(let ending, let elapsed)): agentDidEnd(ending, after: elapsed)
    case (.saveWork, .saved(let work)): didSave(work)
    case (.writeFence, .fenced(let value)):
      fence = value
      advance()
    case (.joinQueue, .predicted(let tip)): didPredict(tip)
    case (.check, .superseded) where isSpeculating, (.awaitTurn, .superseded): perform([.joinQueue])
    case (.buildCandidate, .built(let result)) where isSpeculating: didSpeculate(result)
    case (.review(let candidate), .reviewed(let objection)): didReview(candidate, objection: objection)
    case (.buildCandidate, .built(let result)): didBuild(result)
    case (.check(let commit), .checked(let failure)): didCheck(commit, failure)
    case (.askApproval(let candidate), .answered(let isApproved)): didAsk(about: candidate, isApproved: isApproved)
    case (.push(let candidate, _), .done): finish(.landed(candidate.commit))
    case (.push, .pushRejected(let message)): pushWasRejected(message)
    case (_, .done) where !queue.isEmpty: advance()
    default: preconditionFailure("\(event) is not a result of \(finished)")
    }
  }

  // MARK: Working

  private mutating func agentDidEnd(_ ending: AgentEnding, after elapsed: Duration) {
    agentTimeLeft -= elapsed
    switch ending {
    case .finished(let reason):
      noChangeReason = reason
      perform([.saveWork(note: "in progress")])
    case .limitReached: finish(.paused)
    case .failed(let failure): finish(.failed(failure.text(about: "the agent"), mayRetry: true))
    }
  }

  private mutating func didSave(_ saved: Work) {
    (work, approved, reviewCount) = (saved.commit, [], 0)
    setCandidate(nil)
    if saved.unresolved.isEmpty { enterQueue() } else { sendBack(.conflict(saved.unresolved), merge: nil) }
  }

  /// Starts another round, or fails the attempt if no round is left.
  private mutating func sendBack(_ feedback: Feedback, merge: Merge?) {
    guard roundsUsed < rounds else { return finish(.failed(feedback.description, mayRetry: true)) }
    roundsUsed += 1
    perform(unlocking + (merge.map { [.updateFolder($0)] } ?? []) + [.runAgent(feedback, timeout: agentTimeLeft)])
  }

  /// A new conflict means that another task landed first, which must not starve this task.
  ///
  /// The first conflict is an ordinary round. Later ones are free, and the lock stays held while the agent resolves them, so
  /// the target cannot move again.
  private mutating func didConflict(_ merge: Merge) {
    conflictCount += 1
    let isOrdinary = conflictCount == 1 && roundsUsed < rounds
    guard !isOrdinary, rounds > 0, conflictCount <= AttemptMachine.freeConflictLimit else {
      return sendBack(.conflict(merge.conflicts), merge: merge)
    }
    perform([.updateFolder(merge), .runAgent(.conflict(merge.conflicts), timeout: agentTimeLeft)])
  }

  // MARK: Landing

  private var isSpeculating: Bool { isQueued && !isLocked }

  private mutating func enterQueue() {
    perform(isLocked ? [.writeFence, .readTarget] : speculates ? [.joinQueue] : [.lock, .writeFence, .readTarget])
  }

  private mutating func awaitTurn() { perform([.awaitTurn, .lock, .writeFence, .readTarget]) }

  private mutating func setCandidate(_ new: Candidate?) { (candidate, hasPassed, checkFailure) = (new, false, nil) }

  /// The commit on which the next attempt in the queue should build. Nil if this attempt will not land as it is.
  package var promisingCommit: ObjectID? { checkFailure == nil ? candidate?.commit : nil }

  private mutating func didPredict(_ tip: ObjectID) {
    guard let work else { preconditionFailure("only saved work is queued") }
    if candidate?.merge.tip == tip, hasPassed || checkFailure != nil { return awaitTurn() }
    perform([.buildCandidate(work: work, tip: tip)])
  }

  /// A conflict or a failure may be caused by work that never lands, so it counts only on the real tip.
  private mutating func didSpeculate(_ result: BuildResult) {
    guard case .candidate = result else {
      setCandidate(nil)
      return awaitTurn()
    }
    didBuild(result)
  }

  private mutating func didReadTarget(tip: ObjectID, landed: ObjectID?) {
    if let landed { return finish(landed == candidate?.commit ? .landed(landed) : .alreadyLanded(landed)) }
    guard let work else { return perform([.resetFolder(to: tip), .runAgent(nil, timeout: agentTimeLeft)]) }
    if let candidate, hasPassed, candidate.merge.tip == tip { return land(candidate) }
    if speculates, checkFailure != nil, candidate?.merge.tip == tip { return perform([.check(tip)]) }
    perform([.buildCandidate(work: work, tip: tip)])
  }

  private mutating func didBuild(_ result: BuildResult) {
    setCandidate(nil)
    switch result {
    case .candidate(let built):
      setCandidate(built)
      perform([.check(built.commit)])
    case .conflict(let merge): didConflict(merge)
    case .rejectedByHook(let merge, let failure): sendBack(.hookFailed(failure), merge: merge)
    case .empty:
      if let noChangeReason { finish(.needsNoChange(reason: noChangeReason)) } else { sendBack(.noChanges, merge: nil) }
    }
  }

  /// A failure counts against the work only if the tip still passes. Otherwise the target or the machine is broken.
  private mutating func didCheck(_ commit: ObjectID, _ failure: CommandFailure?) {
    guard let candidate else { preconditionFailure("a check needs a candidate") }
    switch (commit == candidate.commit, failure, checkFailure) {
    case (true, nil, _):
      hasPassed = true
      land(candidate)
    case (true, let failure?, _):
      checkFailure = failure
      if isSpeculating { awaitTurn() } else { perform([.check(candidate.merge.tip)]) }
    case (false, let failure?, _): finish(.halted(AttemptMachine.brokenTarget(failure)))
    case (false, nil, let failure?): sendBack(.checkFailed(failure), merge: candidate.merge)
    case (false, nil, nil): preconditionFailure("the tip is checked only after a failure")
    }
  }

  static func brokenTarget(_ failure: CommandFailure) -> String {
    failure.text(about: "the check fails on the target branch itself: it")
  }

  private mutating func land(_ candidate: Candidate) {
    if needsReview, reviewed != candidate.changes {
      reviewCount += 1
      guard reviewCount > AttemptMachine.reviewLimit else { return perform(unlocking + [.review(candidate)]) }
      return finish(.failed("other tasks kept changing the reviewed files", mayRetry: true))
    }
    guard candidate.protectedChanges.allSatisfy(approved.contains) else {
      return perform(unlocking + [.askApproval(candidate)])
    }
    if isSpeculating { return awaitTurn() }
    guard let fence else { preconditionFailure("the fence is written before a candidate is built") }
    perform([.verifyLease, .push(candidate, fence: fence)])
  }

  private mutating func didReview(_ candidate: Candidate, objection: String?) {
    // The candidate's parent may never land, so the folder is not updated to it.
    if let objection { return sendBack(.rejected(objection: objection), merge: nil) }
    reviewed = candidate.changes
    enterQueue()
  }

  private mutating func didAsk(about candidate: Candidate, isApproved: Bool) {
    guard isApproved else {
      let files = candidate.protectedChanges.map(\.path).summarized
      return finish(.failed("the change to \(files) was not approved", mayRetry: false))
    }
    approved = candidate.protectedChanges
    enterQueue()
  }

  /// The lock may have passed to another attempt, or the push may have succeeded after all. Queueing again finds out.
  private mutating func pushWasRejected(_ message: String) {
    rejectedPushes += 1
    guard rejectedPushes < AttemptMachine.pushLimit else {
      return finish(.halted("cannot update the target branch: \(message)"))
    }
    perform([.unlock, .lock, .writeFence, .readTarget])
  }

  // MARK: Ending

  private mutating func finish(_ result: AttemptOutcome) {
    outcome = result
    guard case .landed = result else {
      // Saving comes first, so that the task's next attempt finds the work.
      return perform(unlocking + (hasStartedAgent ? [.saveWork(note: result.description)] : []) + [.report(result)])
    }
    perform([.report(result)] + unlocking + (hasAgent ? [.discardSavedWork] : []))
  }

  private var unlocking: [AttemptEffect] { isLocked || isQueued ? [.unlock] : [] }

  private mutating func perform(_ effects: [AttemptEffect]) {
    queue = effects
    advance()
  }

  private mutating func advance() {
    effect = queue.isEmpty ? nil : queue.removeFirst()
    switch effect {
    case .lock: isLocked = true
    case .joinQueue: isQueued = true
    case .runAgent: hasStartedAgent = true
    default: break
    }
  }
}
