import Foundation
package import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// Claims a swarm's tasks and runs an attempt for each, until nothing more can be done.
package final class Runner: Sendable {
  private struct State {
    var idle: [Worker] = []
    /// The stop signals of the running attempts, by slot.
    var running: [Int: StopSignal] = [:]
    var awaitingApproval = 0
    var report = RunReport()
    /// The dead tasks that were requeued because their commit had landed.
    var revived: Set<TaskID> = []
  }

  private let project: RunnerProject
  private let agent: ShellAgent
  private let connection: any SwarmConnection
  private let progress: RunProgress
  private let pause: SharedPause
  private let stop = StopSignal()
  private let state = Mutex(State())

  package init(project: RunnerProject, agent: ShellAgent, swarm: StateReader, progress: RunProgress) {
    (self.project, self.agent, self.connection, self.progress) = (project, agent, swarm.connection, progress)
    pause = SharedPause(command: agent.command, length: project.settings.pause, reader: swarm)
  }

  /// Stops all agents. ``run(watching:)`` returns when their work is saved and their tasks are released.
  package func interrupt() { stopAll(.interrupted) }

  /// - Parameter watching: whether to keep waiting for new tasks.
  package func run(watching: Bool) async -> RunReport {
    let start = Int64(Date().timeIntervalSince1970 * 1_000)
    await withDiscardingTaskGroup { attempts in
      do {
        try await dispatch(watching: watching, to: &attempts)
      } catch {
        stopAll((error as? AttemptAborted)?.outcome ?? .halted("\(error)"))
      }
    }
    for worker in state.withLock({ exchange(&$0.idle, with: []) }) { await worker.leave() }
    await recoverAbandonedSlots()
    var report = state.withLock { $0.report }
    report.ending = stop.outcome
    await report.addUnfinishedTasks(since: start, connection: connection, repository: project.repository)
    return report
  }

  private func stopAll(_ outcome: AttemptOutcome) {
    stop.raise(outcome)
    for signal in state.withLock({ Array($0.running.values) }) { signal.raise(.interrupted) }
  }

  /// A check that fails on the target would fail for every task, so no agent starts before it has passed.
  private func checkTarget(on worker: Worker) async throws {
    defer { progress.clear(slot: worker.slot.number) }
    progress.set("checking", of: project.target.name, in: worker.slot.number)
    let commands = project.commands(in: worker.slot, logName: "target", stop: stop)
    let failure = try await onThread { [project] in
      let tip = try project.target.read([], using: project.git(in: worker.slot)).tip
      return try CandidateBuilder(in: worker.slot, of: project, commands: commands).check(tip)
    }
    guard let failure else { return }
    progress.note(failure, of: "\(project.target.name): the check")
    throw AttemptAborted(outcome: .halted(AttemptMachine.brokenTarget(failure)))
  }

  private func dispatch(watching: Bool, to attempts: inout DiscardingTaskGroup) async throws {
    // A task can become ready between a claim and the outlook, so the run ends only after two idle rounds in a row.
    var (idleRounds, isTargetChecked) = (0, false)
    while !stop.isRaised, watching || idleRounds < 2 {
      let (running, awaiting) = state.withLock { ($0.running.count, $0.awaitingApproval) }
      guard running - min(awaiting, RunnerLimits.waitingAttempts) < project.settings.jobs else {
        try await Task.sleep(for: .milliseconds(10))
        continue
      }
      await recoverAbandonedSlots()
      let worker = try await idleWorker()
      if !isTargetChecked, try await outlook(of: worker).ready > 0 || watching {
        try await checkTarget(on: worker)
        isTargetChecked = true
      }
      if isTargetChecked,
        let lease = try await claim(for: worker, waiting: watching || running > 0 ? .milliseconds(250) : .zero)
      {
        let signal = begin(worker)
        attempts.addTask { await self.attempt(lease, on: worker, stop: signal) }
        idleRounds = 0
      } else if running == 0 {
        idleRounds = try await isFinished(worker) ? idleRounds + 1 : 0
        if watching || idleRounds == 0 { try await Task.sleep(for: .milliseconds(250)) }
      }
    }
  }

  /// Returns a worker that stays in the idle list.
  private func idleWorker() async throws -> Worker {
    if let worker = state.withLock({ $0.idle.last }) { return worker }
    let worker = try await Worker(in: project, connection: connection, stop: stop)
    state.withLock { $0.idle.append(worker) }
    return worker
  }

  private func recoverAbandonedSlots() async {
    await Worker.recoverAbandonedSlots(of: project, connection: connection, progress: progress)
  }

  private func claim(for worker: Worker, waiting limit: Duration) async throws -> Lease? {
    if let end = try await retryingHub(stop, { _ in try await pause.end() }) {
      let time = Date(timeIntervalSince1970: Double(end / 1_000)).ISO8601Format()
      progress.wait(
        for:
          "The provider's usage limit is reached. Paused until \(time). To resume earlier: moai-flow state delete \(pause.key) --agent NAME"
      )
      try await Task.sleep(for: .milliseconds(250))
      return nil
    }
    try project.slots.requireFreeSpace(for: project.repository)
    let leases = try await retryingHub(stop) {
      try await worker.tasks.claim(lease: project.settings.lease, waiting: limit, id: $0)
    }
    guard let lease = leases.first else { return nil }
    guard !stop.isRaised, try await retryingHub(stop, { _ in try await pause.admit(worker.agent) }) else {
      _ = try? await worker.tasks.release(lease.token)
      return nil
    }
    progress.wait(for: nil)
    return lease
  }

  private func outlook(of worker: Worker) async throws -> TaskOutlook {
    try await retryingHub(stop) { _ in try await worker.tasks.outlook() }
  }

  /// Whether no task can become available to this runner without a person's help.
  private func isFinished(_ worker: Worker) async throws -> Bool {
    let outlook = try await outlook(of: worker)
    if outlook.dead > 0, try await requeueLandedTasks(worker) { return false }
    if outlook.ready > 0, try await retryingHub(stop, { _ in try await pause.end() }) != nil { return false }
    let delays: [(TaskOutlook.Reason, String)] = [
      (.time, "a start time"), (.vote, "a vote"), (.files, "reserved files"),
    ]
    let reasons =
      (outlook.held > 0 ? ["tasks that other agents hold"] : [])
      + delays.filter { outlook.reasons[$0.0] != nil }.map(\.1)
    if !reasons.isEmpty { progress.wait(for: "Waiting for \(reasons.joined(separator: " and ")).") }
    return reasons.isEmpty
  }

  /// A runner that crashed right after its push can have used up the task's last attempt. The next attempt completes it.
  private func requeueLandedTasks(_ worker: Worker) async throws -> Bool {
    let dead = try await retryingHub(stop) { _ in try await TaskReader(connection: connection).all(in: .dead) }.map(
      \.id)
    let landed = try await onThread { [project] in
      try project.target.read(dead.map { Trailer(task: $0) }, using: project.git(in: worker.slot)).landed
    }
    let tasks = dead.filter { task in
      landed[Trailer(task: task)] != nil && state.withLock { $0.revived.insert(task).inserted }
    }
    for task in tasks { _ = try? await worker.tasks.requeue(task) }
    return !tasks.isEmpty
  }

  private func begin(_ worker: Worker) -> StopSignal {
    let signal = StopSignal()
    state.withLock { state in
      state.idle.removeAll { $0 === worker }
      state.running[worker.slot.number] = signal
    }
    if stop.isRaised { signal.raise(.interrupted) }
    return signal
  }

  private func attempt(_ lease: Lease, on worker: Worker, stop: StopSignal) async {
    var specification = TaskSpecification(payload: lease.payload)
    specification.title = lease.title
    let title = specification.commitTitle
    let attempt = Attempt(
      worker: worker, title: title, message: CommitMessage(text: title, trailer: Trailer(task: lease.task)),
      task: HeldTask(allocator: worker.tasks, token: lease.token, length: project.settings.lease),
      session: AgentSession(worker: worker, lease: lease, title: title, agent: agent, pause: pause), stop: stop,
      progress: progress,
      isAwaitingApproval: { isAwaiting in self.state.withLock { $0.awaitingApproval += isAwaiting ? 1 : -1 } })
    let (outcome, problem) = await attempt.run(
      AttemptMachine(rounds: project.settings.rounds, timeout: project.settings.timeout))
    progress.note("\(title): \(outcome)")
    if case .halted = outcome { stopAll(outcome) } else if let problem { stopAll(.halted(problem)) }
    LogFolder(path: project.slots.logFolder).deleteOldLogs()
    state.withLock { state in
      state.report.add(outcome, of: lease.task, title: title)
      state.running[worker.slot.number] = nil
      state.idle.append(worker)
    }
  }
}

extension TaskSpecification {
  /// One line without control characters.
  var commitTitle: String {
    let line = label.split(whereSeparator: \.isNewline).joined(separator: " ").harmless
    return line.allSatisfy(\.isWhitespace) ? "Untitled task" : line
  }
}
