import MoaiFlow
import MoaiFlowWorkspace

/// Performs the steps of a ``WorkMachine`` with git, an agent and the hub.
struct Production {
  private let attempt: Attempt
  private let task: HeldTask
  private let context: RunContext
  private var session: AgentSession
  private var machine: WorkMachine
  /// The submission as it was last read or stored.
  private var stored: StoredSubmission?
  /// The saved attempt from which this one continues.
  private var continuedID: String?

  init(_ attempt: Attempt, holding task: HeldTask, lease: Lease, account: AgentAccount, context: RunContext) {
    self.attempt = attempt
    self.task = task
    self.context = context
    session = AgentSession(attempt, lease: lease, account: account, context: context)
    machine = WorkMachine(rounds: attempt.project.settings.rounds, timeout: attempt.project.settings.timeout)
  }

  /// - Returns: the outcome, and a problem that must stop the run although the outcome is decided.
  mutating func run() async -> (outcome: AttemptOutcome, problem: String?) {
    let renewals = Task { [task, attempt] in await task.keep(stop: attempt.stop) }
    let controls = Task { [attempt] in await RunControl.serve(attempt.log, on: attempt.worker, stop: attempt.stop) }
    defer { controls.cancel() }
    var problem: String?
    while true {
      do {
        switch machine.state {
        case .ended(let outcome): return (explained(outcome), problem)
        case .reporting: renewals.cancel()
        // A stop must not cost a turn that has already ended.
        case .saving, .submitting: break
        default: if machine.outcome == nil { try attempt.stop.throwIfRaised() }
        }
        machine.handle(try await perform(machine.state))
      } catch {
        if machine.outcome != nil {
          if let aborted = error as? AttemptAborted {
            attempt.progress.note("\(attempt.title): \(aborted.outcome)")
          } else {
            problem = problem ?? "\(error)"
          }
        }
        machine.handle(.aborted(attempt.outcome(after: error)))
      }
    }
  }

  private mutating func perform(_ state: WorkMachine.State) async throws -> WorkMachine.Event {
    let git = attempt.git
    let folder = session.folder
    let token = task.token
    switch state {
    case .recovering: try await onThread { try folder.saveLeftovers() }
    case .inspecting: return try await inspect()
    case .preparing(let tip, let work): try await session.prepare(at: tip, continuing: work)
    case .working(let feedback, let timeout):
      return try await session.runAgent(feedback, summary: machine.summary, timeout: timeout)
    case .saving: return .saved(try await session.save())
    case .submitting(let submission):
      let instructions = session.instructions ?? stored?.instructions ?? ""
      let new = StoredSubmission(
        task: token.task, revision: token.revision, submission: submission, instructions: instructions)
      try await onThread { try new.write(using: git) }
      stored = new
    case .readingQuestions:
      try await session.settle()
      try await task.flush(attempt.log.record.cost, to: attempt.state)
      return .question(unanswered: try await unansweredQuestion())
    case .submitted(let submission): return .landingEnded(try await land(submission))
    case .withdrawing:
      try await onThread { try StoredSubmission.delete(of: token.task, upTo: token.revision, using: git) }
      stored = nil
    case .updating(let merge): try await session.update(to: merge)
    case .closing(let note):
      await session.keepLeftOutFiles()
      _ = try await onThread { try folder.save(note: note) }
      folder.close()
    case .reporting(let outcome): try await report(outcome)
    case .discarding:
      folder.close()
      // A dropped edit exists only in the saved attempt.
      if (try? await attempt.site.state.work(on: token.task))?.droppedEdits.isEmpty == false { break }
      let ids = [session.attemptID] + (session.instructions == nil ? [continuedID].compactMap(\.self) : [])
      _ = try? await onThread {
        try git.run(["update-ref", "--stdin"], input: ids.flatMap { "delete \(SavedAttempt.refPrefix)\($0)\n".utf8 })
      }
    case .ended: preconditionFailure("the attempt is over")
    }
    return .done
  }

  private mutating func inspect() async throws -> WorkMachine.Event {
    let git = attempt.git
    task.record { [run = context.run.record.number, id = attempt.log.id] work in
      if work.isOpen { work.cost.isIncomplete = true }
      work.run = run
      work.attempt = id
      work.isOpen = true
      work.blockCause = nil
    }
    let assignment = try await Assignment(task.token.task, of: attempt)
    let reading = try await attempt.withTarget { target in
      try target.read(using: git) { try assignment.read(&$0, of: target.name, using: git) }
    }
    if reading.landed == nil, let plan = assignment.task.specification.plan,
      let path = try await PlanCopy(of: plan, in: attempt.project.slots).fileThatDropped(
        assignment.task, in: attempt.state)
    {
      throw AttemptAborted(
        outcome: .failed(
          "\(PlanImport.droppedItem) in \(path); pass that file to 'moai-flow run' again", mayRetry: false))
    }
    stored = try await onThread { try StoredSubmission.list(of: assignment.task.id, using: git).last }
    continuedID = stored?.attemptID
    if stored?.instructions != assignment.instructions { stored?.submission.state = .unfinished }
    if stored?.submission.state == .finished, reading.outcome == nil {
      attempt.log.add(.note, "The work of an earlier attempt is finished, so no agent starts.")
    }
    return .inspected(reading, stored?.submission)
  }

  /// Only the questions of the attempt that produced the work count. The user may have replied to older ones with a note.
  private func unansweredQuestion() async throws -> String? {
    let since = session.instructions == nil ? stored?.revision ?? 0 : task.token.revision
    let open = try await attempt.state.allQuestions().filter { question in
      question.id.revision > since && question.question.fallback == nil && [.open, .expired].contains(question.state)
    }
    guard !open.isEmpty, let status = try await attempt.state.task(task.token.task) else { return nil }
    return open.last(where: status.hasAsked).map {
      attempt.project.redactor.redact($0.question.text).oneLine(bytes: 800)
    }
  }

  private func land(_ submission: Submission) async throws -> LandingMachine.Result {
    let git = attempt.git
    let settings = attempt.project.settings
    let assignment = try await Assignment(task.token.task, of: attempt)
    let title = assignment.task.isFollowUp ? attempt.title.inertInCommit : attempt.title
    let message = CommitMessage(title: title, of: submission, task: task.token.task)
    var landing = Landing(attempt: attempt, submission: submission, message: message, taskCheck: assignment.check) {
      try assignment.read(&$0, of: settings.branch, using: git)
    } mergeBases: { _ in
      // The work must not bring back commits that were removed from the target.
      ["\(submission.work)^"]
    }
    if settings.agents.reviewer != nil {
      landing.review = Review(context: context, attempt: attempt, task: assignment.task)
    }
    landing.store = { [stored] submission in
      var record = stored
      record?.submission = submission
      try record?.write(using: git)
    }
    var rules = LandingMachine.Rules()
    rules.reviewer = context.reviewer.map { SmallFile.name(for: "\($0.choice.name) \($0.choice.text)") } ?? "person"
    rules.speculates = settings.checkJobs > 1
    rules.wasOvertaken = machine.conflictCount > 0
    rules.isLastChance =
      machine.roundsLeft == 0 && assignment.task.record.attempt >= assignment.task.specification.attempts
    return await landing.run(rules)
  }

  private mutating func report(_ outcome: AttemptOutcome) async throws {
    var problem: (any Error)?
    if outcome != .leaseLost {
      task.record { work in
        work.isOpen = false
        if case .blocked(let cause, _) = outcome { work.blockCause = cause }
      }
    }
    do {
      try await session.settle()
      try await attempt.ticket.close()
      try await task.flush(attempt.log.record.cost, to: attempt.state)
    } catch {
      problem = error
    }
    if let warning = session.leftOutWarning {
      attempt.progress.note(warning, tone: .warning)
      try? await context.run.update { if $0.warnings.count < RunnerLimits.listLength { $0.warnings.append(warning) } }
    }
    // The task's next attempt starts a new conversation, and reads the notes.
    let isUpToDate = stored?.submission.state == .finished && !attempt.log.hasWaitingMessages
    for message in outcome.isCompletion || isUpToDate ? [] : attempt.log.latestMessages {
      _ = try? await task.allocator.addNote(message.prefix(bytes: 1_990), to: task.token.task)
    }
    try await task.report(explained(outcome), branch: attempt.project.target.name, stop: attempt.stop)
    if let problem { throw problem }
  }

  /// Adds the likely causes that a failure's own text does not show.
  private func explained(_ outcome: AttemptOutcome) -> AttemptOutcome {
    guard case .failed(var reason, let mayRetry) = outcome else { return outcome }
    let record = attempt.log.record
    if !record.denied.isEmpty { reason += "; --permissions denied: \(record.denied.summarized)" }
    if record.cost.isIncomplete, attempt.project.settings.agents.taskBudget != nil {
      reason += "; an agent reported no cost, so it was charged the rest of --task-budget"
    }
    return .failed(reason, mayRetry: mayRetry)
  }
}
