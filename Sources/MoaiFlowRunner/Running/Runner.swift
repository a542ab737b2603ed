import Foundation
import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// Claims a swarm's tasks and runs an attempt for each, until nothing more can be done.
package final class Runner: Sendable {
  private struct State {
    var idle: [(worker: Worker, account: AgentAccount)] = []
    /// The stop signals of the running attempts, by slot.
    var running: [Int: StopSignal] = [:]
    var report = RunReport()
    /// The dead tasks that were requeued because their commit had landed.
    var revived: Set<TaskID> = []
  }

  private let context: RunContext
  private let stop = StopSignal()
  private let state = Mutex(State())

  package init(_ context: RunContext) { self.context = context }

  private var project: RunnerProject { context.project }
  private var connection: any SwarmConnection { context.connection }
  private var progress: RunProgress { context.progress }

  /// Stops all agents. ``run(watching:)`` returns when their work is saved and their tasks are released.
  package func interrupt() { stopAll(.interrupted) }

  /// - Parameter watching: whether to keep waiting for new tasks.
  package func run(watching: Bool) async -> RunReport {
    let start = Int64(Date().timeIntervalSince1970 * 1_000)
    let notice = StopNotice(context)
    await notice.withdraw()
    await withDiscardingTaskGroup { attempts in
      do {
        if let budget = context.budget { progress.note(budget.introduction(try await budget.ledger(stop: stop))) }
        try await dispatch(watching: watching, to: &attempts)
      } catch {
        stopAll((error as? AttemptAborted)?.outcome ?? .halted("\(error)"))
      }
    }
    for (worker, _) in state.withLock({ exchange(&$0.idle, with: []) }) { await worker.leave() }
    await recoverAbandonedSlots()
    var report = state.withLock { $0.report }
    report.ending = stop.outcome
    await report.addUnfinishedTasks(since: start, connection: connection, repository: project.repository)
    if let budget = context.budget, let agent = notice.author {
      report.budget = (try? await budget.ledger(stop: stop)).map(budget.text)
      // The next plan starts with a new budget.
      if report.unfinished?.isEmpty == true { await budget.close(nil, by: agent) }
    }
    if case .halted(let reason) = report.ending { await notice.post(context.redactor.redact(reason)) }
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
    // A task can become ready between a claim and the outlook, so the run ends only after two idle rounds for each agent.
    var (idleRounds, isTargetChecked, turn) = (0, false, 0)
    while !stop.isRaised, watching || idleRounds < 2 * context.accounts.count {
      let running = state.withLock { $0.running.count }
      let waiting = min(progress.openQuestions.count, RunnerLimits.waitingAttempts) + (context.queue?.activeCount ?? 0)
      guard running - waiting < project.settings.jobs else {
        try await Task.sleep(for: .milliseconds(10))
        continue
      }
      await recoverAbandonedSlots()
      let account = context.accounts[turn % context.accounts.count]
      turn += 1
      let worker = try await idleWorker(for: account)
      if !isTargetChecked, try await outlook(of: worker).ready > 0 || watching {
        try await checkTarget(on: worker)
        isTargetChecked = true
      }
      if isTargetChecked, try await mayStart(account, on: worker, isIdle: running == 0),
        let lease = try await claim(
          for: worker, of: account, waiting: watching || running > 0 ? .milliseconds(250) : .zero)
      {
        let signal = begin(worker)
        attempts.addTask { await self.attempt(lease, by: account, on: worker, stop: signal) }
        idleRounds = 0
      } else if running == 0 {
        idleRounds = try await isFinished(worker, of: account) ? idleRounds + 1 : 0
        if watching || idleRounds == 0 { try await Task.sleep(for: .milliseconds(250)) }
      }
    }
  }

  /// Returns a worker that stays in the idle list.
  private func idleWorker(for account: AgentAccount) async throws -> Worker {
    if let idle = state.withLock({ $0.idle.last { $0.account === account } }) { return idle.worker }
    let worker = try await Worker(in: project, capability: account.choice.name, connection: connection, stop: stop)
    state.withLock { $0.idle.append((worker, account)) }
    return worker
  }

  private func recoverAbandonedSlots() async {
    await Worker.recoverAbandonedSlots(of: project, connection: connection, progress: progress)
  }

  /// Whether the provider and the budget allow another attempt. If they do not, this waits briefly.
  ///
  /// - Parameter isIdle: whether all attempts have saved their work, so that it is time to ask for more money.
  private func mayStart(_ account: AgentAccount, on worker: Worker, isIdle: Bool) async throws -> Bool {
    if let reason = try await retryingHub(stop, { _ in try await account.pause.reason() }) {
      progress.wait(for: context.accounts.count > 1 ? "\(account.choice.name): \(reason)" : reason)
    } else if let budget = context.budget, !budget.isAvailable(in: try await budget.ledger(stop: stop)) {
      if isIdle, try await outlook(of: worker).ready > 0, try await budget.isUsedUp(by: worker.agent, stop: stop) {
        guard try await budget.askForMore(with: PersonDesk(for: worker, stop: stop, progress: progress)) else {
          throw AttemptAborted(outcome: .outOfBudget)
        }
        return true
      }
    } else {
      return true
    }
    try await Task.sleep(for: .milliseconds(250))
    return false
  }

  private func claim(for worker: Worker, of account: AgentAccount, waiting limit: Duration) async throws -> Lease? {
    try project.slots.requireFreeSpace(for: project.repository)
    let leases = try await retryingHub(stop) {
      try await worker.tasks.claim(lease: project.settings.lease, waiting: limit, id: $0)
    }
    guard let lease = leases.first else { return nil }
    guard !stop.isRaised, try await retryingHub(stop, { _ in try await account.pause.admit(worker.agent) }) else {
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
  private func isFinished(_ worker: Worker, of account: AgentAccount) async throws -> Bool {
    let outlook = try await outlook(of: worker)
    if outlook.dead > 0, try await requeueLandedTasks(worker) { return false }
    if outlook.ready > 0 {
      if try await retryingHub(stop, { _ in try await account.pause.reason() }) != nil { return false }
      if let budget = context.budget, !budget.isAvailable(in: try await budget.ledger(stop: stop)) { return false }
    }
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
      state.idle.removeAll { $0.worker === worker }
      state.running[worker.slot.number] = signal
    }
    if stop.isRaised { signal.raise(.interrupted) }
    return signal
  }

  private func attempt(_ lease: Lease, by account: AgentAccount, on worker: Worker, stop: StopSignal) async {
    var specification = TaskSpecification(payload: lease.payload)
    specification.title = lease.title
    let (title, settings) = (specification.commitTitle, project.settings)
    var log: AttemptLog?
    do { log = try context.newLog(title: title, task: lease, by: account, on: worker) } catch {
      stop.raise(.halted("\(error)"))
    }
    let attempt = Attempt(
      worker: worker, title: title, message: CommitMessage(text: title, trailer: Trailer(task: lease.task)),
      task: HeldTask(allocator: worker.tasks, token: lease.token, length: settings.lease),
      session: AgentSession(worker: worker, lease: lease, title: title, account: account, context: context), stop: stop,
      progress: progress, log: log, queue: context.queue)
    let machine = AttemptMachine(
      rounds: settings.rounds, timeout: settings.timeout, needsReview: settings.agents.reviewer != nil,
      speculates: context.queue != nil)
    let (outcome, problem) = await attempt.run(machine)
    log?.finish(outcome.phase, outcome: outcome.description, commit: outcome.commit)
    let cost = log.flatMap { $0.record.usage == Usage() ? nil : " (\($0.record.costText))" } ?? ""
    progress.note("\(title): \(outcome)\(cost)")
    if outcome.phase != "failed", let denied = log?.record.denied, !denied.isEmpty {
      progress.note("\(title): --permissions denied: \(denied.summarized)")
    }
    if outcome.isCompletion { await context.budget?.close(lease.task, by: worker.agent) }
    if case .halted = outcome { stopAll(outcome) } else if let problem { stopAll(.halted(problem)) }
    LogFolder(path: project.slots.logFolder).deleteOldLogs()
    state.withLock { state in
      state.report.add(outcome, of: lease.task, title: title)
      state.running[worker.slot.number] = nil
      state.idle.append((worker, account))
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
