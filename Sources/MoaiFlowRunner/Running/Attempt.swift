import MoaiFlow
import MoaiFlowWorkspace

/// The landing queue and the records that all attempts of one process share.
struct LandingSite: Sendable {
  let state: RunnerState
  let progress: RunProgress
  let queue: LandingQueue
  let results = CheckResults()

  init(_ settings: RunnerSettings, state: RunnerState, progress: RunProgress) {
    self.state = state
    self.progress = progress
    queue = LandingQueue(window: settings.checkJobs, wakeup: progress.wakeup)
  }
}

/// The slot, the task and the record of one attempt. ``Production`` and ``Landing`` perform their steps with it.
struct Attempt: Sendable {
  let worker: Worker
  let site: LandingSite
  let log: AttemptLog
  let stop: StopSignal
  /// Nil for the check at the start of a run, and when `land` runs without a task.
  let task: HeldTask?
  let ticket: QueueTicket

  init(on worker: Worker, at site: LandingSite, log: AttemptLog, stop: StopSignal, task: HeldTask? = nil) {
    self.worker = worker
    self.site = site
    self.log = log
    self.stop = stop
    self.task = task
    ticket = QueueTicket(in: site.queue, for: worker, stop: stop)
  }

  var project: RunnerProject { worker.project }
  var progress: RunProgress { site.progress }
  var state: RunnerState { site.state.waiting(until: stop) }
  var title: String { log.record.title }
  var git: Git { project.git(in: worker.slot) }

  var commands: CommandRunner {
    var commands = project.commands(in: worker.slot, logName: task.map { "\($0.token.task)" } ?? "target", stop: stop)
    commands.log = log
    return commands
  }

  var builder: CandidateBuilder { CandidateBuilder(in: worker.slot, of: project, commands: commands) }

  /// The outcome with which an error ends the attempt.
  func outcome(after error: any Error) -> AttemptOutcome {
    (error as? AttemptAborted)?.outcome ?? stop.outcome ?? .halted("\(error)")
  }

  /// Returns nil if the question was not answered.
  func ask(_ text: String, choices: [String]) async throws -> String? {
    log.enter(.waitingForApproval)
    return try await PersonDesk(for: worker, stop: stop, progress: progress).ask(text, choices: choices)
  }

  /// Repeats a blocking step while the target is unavailable. The other agents keep working meanwhile.
  func withTarget<Value: Sendable>(_ step: @escaping @Sendable (TargetBranch) throws -> Value) async throws -> Value {
    let phase = log.record.phase
    defer { log.enter(phase) }
    var idleSince = SuspendingClock.now
    var pauses = 1
    while true {
      do { return try await onThread { try step(project.target) } } catch let error as TargetUnavailable {
        log.enter(.waitingForTarget)
        if pauses == 2 { progress.wait(for: "Landing is paused: \(error.cause)") }
        if progress.rows.contains(where: { $0.record.phase.state == .working }) { idleSince = .now }
        guard SuspendingClock.now - idleSince < error.patience else { throw error.cause }
        for _ in 0..<pauses where !stop.isRaised { try await Task.sleep(for: .milliseconds(250)) }
        pauses = min(2 * pauses, 16)
        try stop.throwIfRaised()
      }
    }
  }
}
