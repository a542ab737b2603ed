import Foundation
package import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// The result of one `moai-flow run`.
package struct RunResult: Sendable {
  /// The tasks that this process completed, in order.
  package fileprivate(set) var completed: [(task: TaskID, title: String, outcome: AttemptOutcome)] = []
  /// Nil if the hub did not list the tasks.
  package fileprivate(set) var report: RunReport?
  /// Why the run stopped early.
  package fileprivate(set) var ending: AttemptOutcome?
  /// The state of the budget, such as "$7.31 of $20.00".
  package fileprivate(set) var budget: String?
}

/// Claims a swarm's tasks and runs an attempt for each, until nothing more can be done.
package final class Runner: Sendable {
  private struct State {
    var idle: [(worker: Worker, account: AgentAccount)] = []
    /// The stop signals of the running attempts, by slot.
    var running: [Int: StopSignal] = [:]
    var result = RunResult()
    /// The commit after which the target should have only the runner's commits.
    var trustedTip: ObjectID?
  }

  private let context: RunContext
  private let pool: TaskPool
  private let state = Mutex(State())

  package init(_ context: RunContext) {
    self.context = context
    pool = TaskPool(context)
  }

  private var project: RunnerProject { context.project }
  private var connection: any SwarmConnection { context.connection }
  private var progress: RunProgress { context.progress }
  private var stop: StopSignal { context.run.stop }

  /// Returns when all work has landed or is saved, and all tasks are released.
  ///
  /// - Parameters:
  ///   - watching: whether to keep waiting for new tasks.
  ///   - planning: adds the run's tasks. If it throws, the run ends.
  package func run(watching: Bool, after planning: () async throws -> Void) async -> RunResult {
    // The dispatcher may be waiting for the hub, and the agents must stop at once.
    let forwarding = Task {
      await progress.wakeup.wait { stop.isRaised }
      for signal in state.withLock({ Array($0.running.values) }) { signal.raise(.interrupted) }
    }
    await withDiscardingTaskGroup { attempts in
      do {
        if let budget = context.budget { progress.note(budget.introduction(try await budget.ledger(stop: stop))) }
        try await planning()
        try await dispatch(watching: watching, to: &attempts)
      } catch {
        stop.raise((error as? AttemptAborted)?.outcome ?? .halted("\(error)"))
      }
    }
    forwarding.cancel()
    for (worker, _) in state.withLock({ exchange(&$0.idle, with: []) }) { await worker.leave() }
    await recoverAbandonedSlots()
    if let start = state.withLock({ $0.trustedTip }),
      let warning = try? await onThread({ [project] in try Baseline.foreignCommitWarning(for: project, since: start) })
    {
      try? await context.run.update { $0.warnings.append(warning) }
    }
    var result = state.withLock { $0.result }
    result.ending = stop.outcome
    if let budget = context.budget { result.budget = (try? await budget.ledger(stop: stop)).map(budget.text) }
    result.report = await context.run.end(reportingTo: context.access.runs)
    if result.report?.isComplete == true, let agent = try? AgentID(project.settings.namePrefix) {
      await context.budget?.close(nil, by: agent)
    }
    return result
  }

  private var hasFreeJob: Bool {
    let running = state.withLock { $0.running.count }
    // On a failing target, every agent would repair the same thing.
    if context.site.results.redBaseline?.commit == project.target.knownTip { return running == 0 }
    let parked = min(progress.rows.count(where: \.record.phase.isParked), RunnerLimits.waitingAttempts)
    return running - parked - context.site.queue.parallelCount < project.settings.jobs
  }

  private func dispatch(watching: Bool, to attempts: inout DiscardingTaskGroup) async throws {
    var submitted = try await onThread { [project] in
      try StoredSubmission.finishedTasks(using: project.repository.git).sorted()
    }
    try await Baseline(on: try await idleWorker(for: context.accounts[0]), context: context).findDiscardedWork()
    var revival = Revival()
    var nextRevival = ContinuousClock.now
    var hasBaseline = false
    var turn = 0
    // A task can become ready between a claim and the outlook, so the run ends only after two idle rounds for each agent.
    var idleRounds = 0
    while watching || idleRounds < 2 * context.accounts.count {
      await progress.wakeup.wait { stop.isRaised || hasFreeJob }
      guard !stop.isRaised else { return }
      let isIdle = state.withLock { $0.running.isEmpty }
      await recoverAbandonedSlots()
      let account = context.accounts[turn % context.accounts.count]
      turn += 1
      let worker = try await idleWorker(for: account)
      if idleRounds == 1 || .now >= nextRevival {
        let tasks = try await retryingHub(stop) { _ in try await worker.tasks.outlook() }
        if tasks.dead > 0, try await revival.requeueTasks(on: worker, context: context, completedCount: tasks.completed)
        {
          idleRounds = 0
        }
        nextRevival = .now + .seconds(2)
      }
      if !hasBaseline, try await pool.outlook(for: worker).ready > 0 || watching {
        try await Baseline(on: worker, context: context).establish()
        hasBaseline = true
        state.withLock { $0.trustedTip = context.run.record.ownsTarget ? project.base.commit : project.target.knownTip }
        revival.forgetResults()
      }
      var lease: Lease?
      // Finished work needs no agent, so it does not wait for the provider or the budget.
      while hasBaseline, lease == nil, !submitted.isEmpty {
        let task = submitted.removeFirst()
        if try await pool.contains(task) { lease = try? await worker.tasks.claim(task, lease: project.settings.lease) }
      }
      if hasBaseline, lease == nil, try await mayStart(account, on: worker, isIdle: isIdle) {
        lease = try await claim(for: worker, of: account, waiting: watching || !isIdle ? .milliseconds(250) : .zero)
      }
      if let lease {
        let signal = begin(worker)
        attempts.addTask { await self.attempt(lease, by: account, on: worker, stop: signal) }
        idleRounds = 0
      } else if isIdle {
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
      if isIdle, try await pool.outlook(for: worker).ready > 0, try await budget.isUsedUp(by: worker.agent, stop: stop)
      {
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
    guard let lease = try await pool.claim(for: worker, waiting: limit) else { return nil }
    guard !stop.isRaised, try await retryingHub(stop, { _ in try await account.pause.admit(worker.agent) }) else {
      _ = try? await worker.tasks.release(lease.token)
      return nil
    }
    progress.wait(for: nil)
    return lease
  }

  /// Whether no task can become available to this runner without a person's help.
  private func isFinished(_ worker: Worker, of account: AgentAccount) async throws -> Bool {
    let outlook = try await pool.outlook(for: worker)
    if outlook.ready > 0 {
      if try await retryingHub(stop, { _ in try await account.pause.reason() }) != nil { return false }
      if let budget = context.budget, !budget.isAvailable(in: try await budget.ledger(stop: stop)) { return false }
    }
    let reasons = outlook.delays
    if !reasons.isEmpty { progress.wait(for: "Waiting for \(reasons.joined(separator: " and ")).") }
    return reasons.isEmpty
  }

  private func begin(_ worker: Worker) -> StopSignal {
    let signal = StopSignal(waking: progress.wakeup)
    state.withLock { state in
      state.idle.removeAll { $0.worker === worker }
      state.running[worker.slot.number] = signal
    }
    if stop.isRaised { signal.raise(.interrupted) }
    return signal
  }

  private func attempt(_ lease: Lease, by account: AgentAccount, on worker: Worker, stop: StopSignal) async {
    defer {
      state.withLock { state in
        state.running[worker.slot.number] = nil
        state.idle.append((worker, account))
      }
      progress.wakeup.signal()
    }
    var specification = TaskSpecification(payload: lease.payload)
    specification.title = lease.title
    let title = specification.commitTitle
    let log: AttemptLog
    do { log = try context.newLog(title: title, task: lease, by: account, on: worker) } catch {
      return self.stop.raise(.halted("\(error)"))
    }
    let task = HeldTask(allocator: worker.tasks, token: lease.token, length: project.settings.lease)
    let attempt = Attempt(on: worker, at: context.site, log: log, stop: stop, task: task)
    var production = Production(attempt, holding: task, lease: lease, account: account, context: context)
    let (outcome, problem) = await production.run()
    log.finish(outcome.phase, outcome: outcome.description, commit: outcome.commit)
    let record = log.record
    progress.note("\(title): \(outcome)" + (record.cost.isKnown ? " (\(record.cost))" : ""), tone: outcome.phase.tone)
    if outcome.phase != .failed, !record.denied.isEmpty {
      progress.note("\(title): --permissions denied: \(record.denied.summarized)")
    }
    if outcome.isCompletion {
      await context.budget?.close(lease.task, by: worker.agent)
      state.withLock { $0.result.completed.append((lease.task, title, outcome)) }
    }
    if case .halted = outcome { self.stop.raise(outcome) } else if let problem { self.stop.raise(.halted(problem)) }
    LogFolder(path: project.slots.logFolder).deleteOldLogs()
  }
}

extension TaskSpecification {
  /// One line without control characters.
  var commitTitle: String {
    let line = label.split(whereSeparator: \.isNewline).joined(separator: " ").harmless
    return line.allSatisfy(\.isWhitespace) ? "Untitled task" : line
  }
}
