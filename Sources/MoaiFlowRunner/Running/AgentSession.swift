import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The part of an attempt that concerns the agent and its folder.
struct AgentSession: Sendable {
  private let worker: Worker
  private let lease: Lease
  private let title: String
  private var call: AgentCall
  private let folder: WorkFolder
  /// The merge that was last put into the folder, until its conflicts are resolved.
  private var merge: Merge?
  private var landedTitles: [String] = []

  init(worker: Worker, lease: Lease, title: String, account: AgentAccount, context: RunContext) {
    (self.worker, self.lease, self.title) = (worker, lease, title)
    folder = WorkFolder(in: worker.slot, of: worker.project)
    call = AgentCall(
      account, in: folder.checkout.folder, permissions: worker.project.settings.agents.permissions, task: lease.task,
      on: worker, context: context)
    call.addTools()
    let variables = [
      "MOAI_FLOW_TASK": "\(lease.task)", "MOAI_FLOW_TASK_TITLE": title, "MOAI_FLOW_ATTEMPT": "\(lease.attempt)",
    ]
    call.template.variables.merge(variables) { $1 }
  }

  private var attemptID: String { "\(lease.task)/\(lease.token.revision)" }
  private var git: Git { worker.project.git(in: worker.slot) }

  /// - Parameter isFinal: whether the attempt's outcome is already decided.
  mutating func perform(_ effect: AttemptEffect, isFinal: Bool, with commands: CommandRunner) async throws
    -> AttemptEvent
  {
    let (folder, git, current) = (folder, git, self)
    switch effect {
    case .saveLeftovers: try await onThread { try folder.saveLeftovers() }
    case .resetFolder(let tip):
      let record = WorkRecord(attempt: attemptID, title: title, base: tip)
      try await onThread { try folder.open(record, with: commands) }
    case .runAgent(let feedback, let timeout): return try await runAgent(feedback, timeout: timeout, with: commands)
    case .saveWork(let note):
      let work = try await onThread { try folder.save(note: note, resolving: current.merge) }
      if isFinal {
        folder.close()
        return .done
      }
      guard let work else {
        throw WorkspaceError(
          .system, "cannot save the agent's work because the files in its clone were deleted during the attempt")
      }
      if work.unresolved.isEmpty { merge = nil }
      return .saved(work)
    case .updateFolder(let merge):
      self.merge = merge
      landedTitles = try await onThread {
        let titles = try current.titlesOfCommits(conflictingIn: merge)
        try folder.update(to: merge)
        return titles
      }
    case .review(let candidate):
      let review = Review(context: call.context, worker: worker, lease: lease, title: title)
      return .reviewed(objection: try await review.objection(to: candidate, with: commands))
    case .discardSavedWork:
      folder.close()
      _ = try? await onThread { try git.run(["update-ref", "-d", SavedAttempt.refPrefix + current.attemptID]) }
    default: preconditionFailure("\(effect) does not concern the agent")
    }
    return .done
  }

  private func titlesOfCommits(conflictingIn merge: Merge) throws -> [String] {
    guard !merge.conflicts.isEmpty, let base = folder.record?.base else { return [] }
    let paths = merge.conflicts.prefix(100).map { ":(literal)\($0)" }
    return try git.output(["log", "-z", "-20", "--format=%s", "\(base)..\(merge.tip)", "--"] + paths).fields
  }

  private mutating func runAgent(_ feedback: Feedback?, timeout: Duration, with commands: CommandRunner) async throws
    -> AttemptEvent
  {
    let prompt = try await prompt(stop: commands.stop)
    let result = try await call.run(
      prompt.text(feedback: feedback, landedTitles: landedTitles),
      followUp: feedback.map { prompt.text(of: $0, landedTitles: landedTitles) }, timeout: timeout, with: commands)
    return .agentEnded(result.ending, elapsed: result.elapsed)
  }

  private func prompt(stop: StopSignal) async throws -> AgentPrompt {
    func status(of task: TaskID) async throws -> TaskStatus? {
      try await retryingHub(stop) { _ in try await TaskReader(connection: worker.connection).status(of: task) }
    }
    guard let task = try await status(of: lease.task) else { throw AttemptAborted(outcome: .leaseLost) }
    var dependencies: [TaskStatus] = []
    for dependency in task.record.specification.dependencies {
      if let found = try await status(of: dependency) { dependencies.append(found) }
    }
    let saved = try await onThread { try SavedAttempt.list(of: "\(lease.task)", using: git) }
    return AgentPrompt(
      task: task, dependencies: dependencies, earlierWork: saved.last { $0.id != attemptID }?.commit,
      check: worker.project.settings.check, isClient: call.account.choice.kind != .command)
  }
}
