package import MoaiFlow
import MoaiFlowWorkspace

/// Lands one existing commit through the same queue as the runner's tasks.
package final class Lander: Sendable {
  private let project: RunnerProject
  private let connection: any SwarmConnection
  private let progress: RunProgress
  private let stop = StopSignal()

  package init(project: RunnerProject, connection: any SwarmConnection, progress: RunProgress) {
    (self.project, self.connection, self.progress) = (project, connection, progress)
  }

  package func interrupt() { stop.raise(.interrupted) }

  /// - Parameters:
  ///   - name: the name of the commit's branch.
  ///   - task: the task that the commit completes.
  ///   - callers: the agents whose lease on the task may be used.
  package func land(_ commit: ObjectID, named name: String, task: TaskID?, callers: Set<AgentID>) async throws
    -> AttemptOutcome
  {
    await Worker.recoverAbandonedSlots(of: project, connection: connection, progress: progress)
    let worker = try await Worker(in: project, connection: connection, stop: stop)
    do {
      var message = try await onThread { [self] in
        try self.message(for: commit, named: name, using: project.git(in: worker.slot))
      }
      var held: HeldTask?
      if let task {
        guard let status = try await TaskReader(connection: connection).status(of: task) else {
          throw SwarmError.refused(.task(.unknown(task)))
        }
        if status.record.state == .completed {
          let source = message.trailer
          let landed = try await onThread { [project] in
            try project.target.read([source], using: project.repository.git).landed
          }
          guard let commit = landed[source] else {
            throw WorkspaceError(
              .refused,
              "task \(task) is already completed; to land this branch without linking it to the task, omit --task")
          }
          await worker.leave()
          return .alreadyLanded(commit)
        }
        held = try await hold(status, on: worker, callers: callers)
        (message.text, message.trailer) = (status.record.specification.commitTitle, Trailer(task: task))
      }
      let attempt = Attempt(
        worker: worker, title: name.harmless, message: message, task: held, session: nil, stop: stop, progress: progress
      )
      let (outcome, problem) = await attempt.run(AttemptMachine(landing: commit))
      if let problem { progress.note(problem) }
      LogFolder(path: project.slots.logFolder).deleteOldLogs()
      // Leaving releases a task that the worker has claimed and not completed.
      await worker.leave()
      return outcome
    } catch {
      await worker.leave()
      throw error
    }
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
  private func message(for commit: ObjectID, named name: String, using git: Git) throws -> CommitMessage {
    let tip = try project.target.read([], using: git).tip
    let range = [commit, "--not", tip] + (try project.target.landedSources(of: commit, notIn: tip, using: git))
    let subjects = try git.output(["log", "-z", "-100", "--no-merges", "--format=%s"] + range + ["--"]).fields
    let last = try git.output(["log", "-1", "--format=%an <%ae>%x00%B", commit, "--"]).fields
    let list = subjects.reversed().map { "- \($0)" }.joined(separator: "\n")
    let text = subjects.count == 1 && last.count == 2 ? last[1] : "Land \(name)\n\n\(list)"
    return CommitMessage(text: text, trailer: Trailer(source: commit), author: last.first, source: commit)
  }
}
