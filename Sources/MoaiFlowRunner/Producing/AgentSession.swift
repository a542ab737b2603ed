import MoaiFlow
import MoaiFlowWorkspace

/// The part of an attempt that concerns the agent and its folder.
struct AgentSession: Sendable {
  let folder: WorkFolder
  /// The ``Assignment/instructions`` of the agent's last turn. Nil before its first turn.
  private(set) var instructions: String?
  /// Names the agent's changes that cannot be a part of its commit.
  private(set) var leftOutWarning: String?
  private let attempt: Attempt
  private let lease: Lease
  private var call: AgentCall
  /// The merge that was last put into the folder, until its conflicts are resolved.
  private var merge: Merge?
  /// The tip up to which the agent knows the target's history.
  private var seenTip = ""
  private var isContinuing = false

  init(_ attempt: Attempt, lease: Lease, account: AgentAccount, context: RunContext) {
    self.attempt = attempt
    self.lease = lease
    folder = WorkFolder(in: attempt.worker.slot, of: attempt.project)
    call = AgentCall(
      account, in: folder.checkout.folder, permissions: attempt.project.settings.agents.permissions, task: lease.task,
      on: attempt.worker, context: context)
    let variables = [
      "MOAI_FLOW_TASK": "\(lease.task)", "MOAI_FLOW_TASK_TITLE": attempt.title, "MOAI_FLOW_ATTEMPT": "\(lease.attempt)",
    ]
    call.template.variables.merge(variables) { $1 }
  }

  var attemptID: String { "\(lease.task)/\(lease.token.revision)" }

  mutating func prepare(at tip: ObjectID, continuing work: ObjectID?) async throws {
    attempt.log.enter(.preparing)
    let record = WorkRecord(attempt: attemptID, title: attempt.title, base: tip)
    let earlier = try await onThread { [attempt, folder] in
      let earlier = try work.map { work in
        var merge = try attempt.builder.merge(work, onto: tip, since: ["\(work)^"])
        merge.conflicts = Set(try merge.conflicts + ConflictMarkers.files(in: merge.tree, using: attempt.git)).sorted()
        return merge
      }
      try folder.open(record, with: attempt.commands)
      return earlier
    }
    seenTip = work.map { "\($0)^" } ?? tip
    isContinuing = work != nil
    if let earlier { try await update(to: earlier) }
  }

  mutating func update(to merge: Merge) async throws {
    self.merge = merge
    attempt.task?.record {
      $0.conflicts = Array(Set($0.conflicts + merge.conflicts).sorted().prefix(RunnerLimits.listLength))
      $0.addKeptBoth(of: merge)
    }
    try await onThread { [folder] in try folder.update(to: merge) }
  }

  mutating func save() async throws -> Work {
    await keepLeftOutFiles()
    guard
      let work = try await onThread({ [folder, merge] in try folder.save(note: "waiting to land", resolving: merge) })
    else {
      throw WorkspaceError(
        .system, "cannot save the agent's work because the files in its clone were deleted during the attempt")
    }
    if work.unresolved.isEmpty { merge = nil }
    return work
  }

  /// A failure here must not cost the work itself.
  mutating func keepLeftOutFiles() async {
    guard let warning = try? await onThread({ [folder] in try folder.keepLeftOutFiles() }) else { return }
    leftOutWarning = "\(attempt.title): \(warning)"
  }

  mutating func settle() async throws { try await call.settle(stop: attempt.stop) }

  mutating func runAgent(_ feedback: Feedback?, summary: String, timeout: Duration) async throws -> WorkMachine.Event {
    attempt.log.enter(AttemptPhase(answering: feedback))
    var prompt = try await prompt(feedback ?? merge.flatMap { $0.conflicts.isEmpty ? nil : .conflict($0.conflicts) })
    prompt.summary = summary
    let name = call.account.choice.name + TaskStatus.agentSuffix(of: lease.task, number: lease.number)
    try call.addTools(as: name, followUps: prompt.assignment.task.isFollowUp ? 0 : RunnerLimits.followUps)
    attempt.task?.record { $0.turns &+= 1 }
    try await attempt.task?.flush(attempt.log.record.cost, to: attempt.state)
    instructions = prompt.assignment.instructions
    let result = try await call.run(prompt.text, followUp: prompt.followUp, timeout: timeout, with: attempt.commands)
    if case .failed(let failure) = result.ending { attempt.progress.note(failure, of: "\(attempt.title): the agent") }
    return .agentEnded(withRelativePaths(result.ending), elapsed: result.elapsed)
  }

  /// Agents often name files by their absolute paths, which mean nothing in a commit or a pull request.
  private func withRelativePaths(_ ending: AgentEnding) -> AgentEnding {
    guard case .finished(var report) = ending else { return ending }
    report.summary = report.summary.replacing((attempt.project.sandbox?.root ?? folder.checkout.folder) + "/", with: "")
    return .finished(report)
  }

  private mutating func prompt(_ feedback: Feedback?) async throws -> AgentPrompt {
    let state = attempt.state
    let git = attempt.git
    let assignment = try await Assignment(lease.task, of: attempt)
    var prompt = AgentPrompt(
      assignment: assignment, check: attempt.project.settings.check, isClient: call.account.choice.kind != .command)
    prompt.plan = try await PlanBrief(for: assignment.task, in: folder.checkout.folder, of: attempt)
    prompt.feedback = feedback
    prompt.project = attempt.project
    prompt.driverErrors = merge?.driverErrors ?? ""
    prompt.isContinuing = isContinuing
    prompt.questions = try await state.allQuestions().filter(assignment.task.hasAsked)
    // Ready tasks are read first, so that a task that starts meanwhile is not missed.
    for taskState in [TaskState.ready, .leased] {
      let page = try await state.request { _ in try await state.tasks.list(in: taskState, limit: RunnerLimits.jobCount)
      }
      prompt.others =
        page.tasks.filter { $0.id != lease.task }
        + prompt.others.filter { other in !page.tasks.contains { $0.id == other.id } }
    }
    if attempt.project.settings.jobs > 1, !prompt.others.isEmpty {
      prompt.runNotes = try await RunNotes(ofRun: call.context.run.record.number, in: state)
    }
    let base = folder.record?.base ?? seenTip
    if let red = attempt.site.results.redBaseline, red.commit == base { prompt.baselineFailure = red.failure }
    // After a review, the folder lacks the work that has landed meanwhile.
    var tip = base
    if case .rejected = feedback {
      tip = (try? await onThread { [attempt] in try attempt.project.target.tip(using: git) }) ?? base
    }
    prompt.hasLandedWork = tip == base
    if tip != seenTip {
      prompt.landed = try await onThread { [seenTip, tip] in try LandedCommit.list(in: "\(seenTip)..\(tip)", using: git)
      }
    }
    if tip == base { seenTip = tip }
    let saved = try await onThread { try SavedAttempt.list(of: "\(assignment.task.id)", using: git) }
    prompt.earlierWork = saved.last { $0.id != attemptID }?.commit
    return prompt
  }
}

/// A commit on the target that an agent has not seen.
struct LandedCommit: Sendable {
  let title: String
  let summary: String
  let files: [String]

  /// The latest commits, newest first.
  static func list(in range: String, using git: Git) throws -> [LandedCommit] {
    var git = git
    git.settings.append("core.quotePath=false")
    let log = [
      "log", "-\(RunnerLimits.listLength)", "--no-merges", "--name-only", "--format=%x00%s%n%b%x00", range, "--",
    ]
    let parts = try git.output(log).fields.map { $0.split(separator: "\n").map(String.init) }
    return stride(from: 0, to: parts.count - 1, by: 2).map { index in
      let body = parts[index].dropFirst().filter { !$0.hasPrefix("Moai-") }
      return LandedCommit(
        title: parts[index].first ?? "", summary: body.joined(separator: " "), files: parts[index + 1])
    }
  }
}
