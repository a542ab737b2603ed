import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// Brings the target up to date and checks it, before a run's first agent starts.
///
/// A check that fails on the target would fail for every task.
struct Baseline: Sendable {
  private let attempt: Attempt
  private let context: RunContext

  init(on worker: Worker, context: RunContext) throws {
    let log = try AttemptLog(
      AttemptRecord(title: context.project.target.name), on: worker, in: nil, progress: context.progress)
    attempt = Attempt(on: worker, at: context.site, log: log, stop: context.run.stop)
    self.context = context
  }

  func establish() async throws {
    defer { attempt.log.hide() }
    let project = attempt.project
    let base = project.base
    let git = attempt.git
    if base.unpushedCount > 0 {
      attempt.progress.note(
        "Note: the agents do not get \(counted(base.unpushedCount, "commit")) that you have not pushed.")
    }
    let refresh = TargetRefresh(
      project: project, base: base, run: context.run.record, builder: attempt.builder, git: git)
    var proposal = try await attempt.withTarget { _ in try refresh.propose() }
    if proposal.new == proposal.old {
      try await check(proposal.new)
    } else {
      do { proposal = try await move(to: proposal, or: refresh) } catch {
        try? await attempt.ticket.leave()
        throw error
      }
      try await attempt.ticket.leave()
    }
    if let note = proposal.note { attempt.progress.note(note) }
    let tip = proposal.new
    try await recordBlindSpots(on: tip)
    if let warning = proposal.warning { try await warn(warning) }
    if !proposal.keptBoth.isEmpty { try await warn(UnionFiles.warning(about: proposal.keptBoth.sorted())) }
    let hint = try await onThread { try PullRequestHint(for: project, bodyFile: context.access.runs.reportFile) }
    try await context.run.update { run in
      run.pullRequest = hint
      guard proposal.followsBase, base.name != nil else { return }
      run.baseBranch = base.name
      run.baseCommit = base.commit
    }
    let unmerged = try await onThread { try git.commits(["--reverse", "--grep=^Moai-Task", "\(base.commit)..\(tip)"]) }
    try await context.run.carryOver(
      Dictionary(unmerged.compactMap { commit in commit.task.map { ($0, commit.id) } }) { $1 })
  }

  /// Deleting or resetting the target discards its work. Those tasks then count as reverted, so that they can be retried.
  func findDiscardedWork() async throws {
    defer { attempt.log.hide() }
    let git = attempt.git
    let listed = Set(context.run.record.tasks)
    let landed = try await attempt.state.allTasks(in: .completed).filter { task in
      listed.contains(task.id) && task.record.result?["branch"]?.stringValue == attempt.title
    }
    guard !landed.isEmpty else { return }
    let gone = try await attempt.withTarget { target in
      try target.read(using: git) { history in
        try landed.filter {
          try history.knows(Trailer(task: $0.id)) && history.find(Trailer(task: $0.id), using: git)?.isReverted != false
        }
      }
    }
    let work = try await attempt.state.allWork()
    let new = gone.filter { work[$0.id]?.isReverted != true }
    for task in new { try await attempt.state.setReverted(true, task.id, by: attempt.worker.agent) }
    guard !new.isEmpty else { return }
    let names = new.map { "task \($0.reference) (\($0.record.result?["commit"]?.stringValue?.abbreviated ?? ""))" }
    try await warn(
      "\(attempt.title) no longer has the work of \(names.summarized). To restore it, run 'moai-flow land COMMIT'. To have it redone, run 'moai-flow tasks retry TASK'"
    )
  }

  /// Commits that were pushed to the target by hand, or by an agent, have passed none of the gates.
  static func foreignCommitWarning(for project: RunnerProject, since start: ObjectID) throws -> String? {
    let git = project.repository.git
    guard let tip = try project.target.currentTip(using: git) else { return nil }
    let range = ["--first-parent", tip, "^\(start)", "^\(project.base.commit)", "^HEAD"]
    let merges = Set(
      try git.commits(["--merges"] + range).filter { TargetRefresh.isOwnMerge($0, of: project) }.map(\.id))
    let foreign = try git.commits(range).filter { $0.trailers.isEmpty && !merges.contains($0.id) }
    return foreign.isEmpty
      ? nil
      : "\(project.target.name) has \(counted(foreign.count, "commit")) that no runner landed or checked: \(foreign.map(\.id.abbreviated).summarized)"
  }

  /// The summary and the report show these.
  private func recordBlindSpots(on tip: ObjectID) async throws {
    guard let run = attempt.site.results.latestRun(on: tip) else { return }
    let isFirstRun = context.run.record.number == 1
    let notices = try await onThread {
      try TestCoverage(of: tip, run: run, in: attempt.project).notices
        + [isFirstRun ? attempt.builder.missingFilesNotice(about: run.tests) : nil].compactMap(\.self)
    }
    if !notices.isEmpty { try await context.run.update { $0.warnings += notices } }
  }

  private func warn(_ text: String) async throws {
    attempt.progress.note("Note: \(text).")
    try await context.run.update { $0.warnings.append(text) }
  }

  /// Follows the same steps as a landing, so that other runners can keep working.
  private func move(to first: TargetRefresh.Proposal, or refresh: TargetRefresh) async throws -> TargetRefresh.Proposal
  {
    let git = attempt.git
    var rejection = ""
    attempt.log.enter(.queued)
    _ = try await attempt.ticket.awaitTurn()
    for _ in 0..<LandingMachine.pushLimit {
      let fence = try await attempt.withTarget { try $0.writeFence(using: git) }
      let proposal = try await attempt.withTarget {
        try $0.tip(using: git) == first.old ? first : try refresh.propose()
      }
      try await check(proposal.new)
      let message = try await attempt.withTarget { target in
        try target.retire(proposal.old, unlessIn: proposal.new, using: git)
        return try target.move(from: proposal.old, to: proposal.new, fence: fence, using: git)
      }
      guard let message else { return proposal }
      rejection = message
    }
    throw WorkspaceError(
      .refused,
      "cannot move \(attempt.title) to \(refresh.base.label); merge and delete it, or choose another target with --into (\(rejection))"
    )
  }

  private func check(_ commit: ObjectID) async throws {
    attempt.log.enter(.checking)
    try await onThread { try attempt.project.requireUsable(commit) }
    switch try await Checker(attempt: attempt, builder: attempt.builder).checkProject(on: commit) {
    case .flaky(let failure):
      try await context.run.update { $0.warnings.append(Checker.finding(about: failure, of: .check, on: commit)) }
    case .failed(let failure):
      guard attempt.project.settings.fixesBaseline else {
        throw AttemptAborted(
          outcome: .brokenTarget(try await onThread { attempt.builder.namingMissingFiles(in: failure) }))
      }
      attempt.site.results.redBaseline = (commit, failure)
      attempt.progress.note("The check fails on \(attempt.title). Tasks run one at a time until one makes it pass.")
      try await context.run.update {
        $0.warnings.append("The check already failed before this run, on \(commit.abbreviated)")
      }
    default: break
    }
  }
}
