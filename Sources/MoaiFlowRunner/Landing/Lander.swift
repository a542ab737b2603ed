package import MoaiFlow
import MoaiFlowWorkspace

/// Lands one existing commit through the same queue and gates as the runner's tasks.
package final class Lander: Sendable {
  /// How a commit is to be landed.
  private struct Source {
    var message: CommitMessage
    /// The trailer that shows that the work has landed.
    var identity: Trailer
    /// Whether only the commit's own change lands, because it is a task's commit that was reverted or dropped.
    var isSingleCommit = false
  }

  private let project: RunnerProject
  private let site: LandingSite
  private let stop: StopSignal

  package init(project: RunnerProject, swarm: StateReader, progress: RunProgress) {
    self.project = project
    site = LandingSite(project.settings, state: RunnerState(swarm), progress: progress)
    stop = StopSignal(waking: progress.wakeup)
  }

  private var connection: any SwarmConnection { site.state.reader.connection }

  package func interrupt() { stop.raise(.interrupted) }

  /// - Parameters:
  ///   - name: the name of the commit's branch.
  ///   - task: the task that the commit completes.
  ///   - callers: the agents whose lease on the task may be used.
  package func land(_ commit: ObjectID, named name: String, task: TaskID?, callers: Set<AgentID>) async throws
    -> LandingMachine.Result
  {
    await Worker.recoverAbandonedSlots(of: project, connection: connection, progress: site.progress)
    let worker = try await Worker(in: project, connection: connection, stop: stop)
    do {
      let result = try await land(commit, named: name, task: task, callers: callers, on: worker)
      LogFolder(path: project.slots.logFolder).deleteOldLogs()
      // Leaving releases a task that the worker has claimed and not completed.
      await worker.leave()
      return result
    } catch {
      await worker.leave()
      throw error
    }
  }

  private func land(_ commit: ObjectID, named name: String, task: TaskID?, callers: Set<AgentID>, on worker: Worker)
    async throws
    -> LandingMachine.Result
  {
    let git = project.git(in: worker.slot)
    var source = try await onThread {
      try RunnerProject.withoutWaiting { try self.source(of: commit, named: name, using: git) }
    }
    var held: HeldTask?
    if let task {
      guard let status = try await site.state.task(task) else { throw SwarmError.refused(.task(.unknown(task))) }
      if status.record.state == .completed {
        try await onThread { try self.requireRepeatable(task, as: commit, using: git) }
      } else {
        held = try await hold(status, on: worker, callers: callers)
        source.identity = Trailer(task: task)
      }
      source.message.text = status.specification.commitTitle
      source.message.task = task
    }
    var taskCheck: String?
    if let id = source.message.task, let status = try await site.state.task(id) {
      taskCheck = try await TaskChecks(in: project.slots).command(for: status, in: site.state)
    }
    let log = try AttemptLog(AttemptRecord(title: name.harmless), on: worker, in: nil, progress: site.progress)
    let attempt = Attempt(on: worker, at: site, log: log, stop: stop, task: held)
    let landing = Landing(
      attempt: attempt, submission: Submission(work: commit), message: source.message, taskCheck: taskCheck
    ) { [source] history in
      var reading = TargetReading(tip: history.tip)
      reading.landed = try history.findIntact(source.identity, using: git)?.holder
      return reading
    } mergeBases: { [source, project] tip in
      source.isSingleCommit
        ? ["\(commit)^"] : [tip] + (try project.target.landedSources(of: "\(commit)^@", notIn: tip, using: git))
    }
    let renewals = Task { await attempt.task?.keep(stop: stop) }
    let result = await landing.run(LandingMachine.Rules())
    renewals.cancel()
    log.hide()
    guard case .decided(let outcome) = result, outcome.isCompletion else { return result }
    do {
      try await held?.report(outcome, branch: project.target.name, stop: stop)
      if let id = source.message.task { try await attempt.state.setReverted(false, id, by: worker.agent) }
    } catch {
      site.progress.note("\(error)")
    }
    return result
  }

  /// A completed task gets a second commit only after its first one was reverted.
  private func requireRepeatable(_ task: TaskID, as commit: ObjectID, using git: Git) throws {
    let isRepeatable = try project.target.read(using: git) { history in
      try history.knows(Trailer(source: commit))
        || history.knows(Trailer(task: task)) && history.findIntact(Trailer(task: task), using: git) == nil
    }
    guard !isRepeatable else { return }
    throw WorkspaceError(
      .refused, "task \(task) is already completed; to land this branch without linking it to the task, omit --task")
  }

  /// A failed landing costs the task no attempt, and a caller that holds the task keeps it.
  private func hold(_ status: TaskStatus, on worker: Worker, callers: Set<AgentID>) async throws -> HeldTask {
    if let lease = status.record.lease {
      guard callers.contains(lease.agent),
        let token = LeaseToken("\(status.id).\(Cursor(epoch: lease.epoch, revision: lease.revision))")
      else {
        throw WorkspaceError(
          .refused,
          "\(lease.agent) holds task \(status.id), and only its holder can land it; if you are that agent, pass its name with --agent"
        )
      }
      let allocator = TaskAllocator(connection: connection, agent: lease.agent)
      return HeldTask(
        allocator: allocator, token: token, length: .milliseconds(lease.milliseconds), reportsFailure: false)
    }
    if status.record.state == .dead { _ = try await worker.tasks.requeue(status.id) }
    let lease = try await retryingHub(stop) {
      try await worker.tasks.claim(status.id, lease: project.settings.lease, id: $0)
    }
    return HeldTask(allocator: worker.tasks, token: lease.token, length: project.settings.lease, reportsFailure: false)
  }

  /// A single commit keeps its message. Several commits are listed under the branch's name.
  private func source(of commit: ObjectID, named name: String, using git: Git) throws -> Source {
    let tip = try project.target.tip(using: git)
    let last = try git.output(["log", "-1", "--format=%an <%ae>%x00%B", commit, "--"]).fields
    var source = Source(
      message: CommitMessage(text: last.last ?? name, author: last.first, source: commit),
      identity: Trailer(source: commit))
    if let task = try git.commits(["-1", commit]).first?.task,
      case let earlier = try MergeSearch(for: "\(commit)^", in: tip, using: git),
      earlier.holders.count == earlier.commits.count
    {
      source.message.text = source.message.text.split(separator: "\n", omittingEmptySubsequences: false).filter {
        !$0.hasPrefix("Moai-")
      }.joined(separator: "\n")
      source.message.task = task
      return Source(message: source.message, identity: Trailer(task: task), isSingleCommit: true)
    }
    // Work that lands again after a revert still belongs to its task.
    if let before = try project.target.read(using: git, { [source] in try $0.find(source.identity, using: git) }) {
      source.message.task = try git.commits(["-1", before.commit]).first?.task
    }
    let range =
      ["-100", "--no-merges", commit, "--not", tip]
      + (try project.target.landedSources(of: "\(commit)^@", notIn: tip, using: git))
    let subjects = try git.output(["log", "-z", "--format=%s"] + range + ["--"]).fields
    // Conventional Commits hooks reject "Land" and git's own subject for a revert.
    source.message.fallbackSubject = subjects.last?.replacing(/^Revert\s/, with: "chore: revert ")
    guard subjects.count != 1 || last.count != 2 else { return source }
    let reverts = try git.commits(range).flatMap(\.reverted).map { "\n\(LoggedCommit.revertPrefix)\($0)." }
    source.message.text = (["Land \(name)\n"] + subjects.reversed().map { "- \($0)" } + reverts).joined(separator: "\n")
    return source
  }
}

extension TargetHistory {
  /// Like ``find(_:using:)``, but also returns nil for work that was undone, with or without `git revert`.
  fileprivate mutating func findIntact(_ trailer: Trailer, using git: Git) throws -> LandedWork? {
    guard let work = try find(trailer, using: git), !work.isReverted else { return nil }
    return try work.presence(in: tip, using: git) == .absent ? nil : work
  }
}
