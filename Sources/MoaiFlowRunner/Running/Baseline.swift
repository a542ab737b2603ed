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
    let followsBase = try await onThread { try git.isAncestor(base.commit, of: tip) }
    let hint = try await onThread { try PullRequestHint(for: project, bodyFile: context.access.runs.reportFile) }
    try await context.run.update { run in
      run.pullRequest = hint
      guard followsBase, base.name != nil else { return }
      run.baseBranch = base.name
      run.baseCommit = base.commit
    }
    let unmerged = try await onThread { try git.commits(["--reverse", "--grep=^Moai-Task", "\(base.commit)..\(tip)"]) }
    try await context.run.carryOver(
      Dictionary(unmerged.compactMap { commit in commit.task.map { ($0, commit.id) } }) { $1 })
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
      guard attempt.project.settings.fixesBaseline else { throw AttemptAborted(outcome: .brokenTarget(failure)) }
      attempt.site.results.redBaseline = (commit, failure)
      attempt.progress.note("The check fails on \(attempt.title). Tasks run one at a time until one makes it pass.")
      try await context.run.update {
        $0.warnings.append("The check already failed before this run, on \(commit.abbreviated)")
      }
    default: break
    }
  }
}
