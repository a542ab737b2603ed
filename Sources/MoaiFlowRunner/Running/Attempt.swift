import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Performs the effects of an ``AttemptMachine`` with git, processes and the hub.
struct Attempt {
  let worker: Worker
  let title: String
  let message: CommitMessage
  /// Nil when `land` runs without a task.
  let task: HeldTask?
  /// Nil when the work already exists.
  let session: AgentSession?
  let stop: StopSignal
  let progress: RunProgress
  var log: AttemptLog?
  /// Needed by a machine that speculates.
  var queue: CheckQueue?

  private var project: RunnerProject { worker.project }

  /// - Returns: the outcome, and a problem that must stop the run although the outcome is decided.
  func run(_ initial: AttemptMachine) async -> (outcome: AttemptOutcome, problem: String?) {
    let renewals = Task { [task, stop] in await task?.keep(stop: stop) }
    let controls = log.map { log in Task { [worker, stop] in await RunControl.serve(log, on: worker, stop: stop) } }
    defer {
      renewals.cancel()
      controls?.cancel()
      queue?.leave(worker.slot.number)
    }
    var (machine, session, problem) = (initial, session, String?.none)
    while let effect = machine.effect {
      if let phase = effect.phase {
        progress.set(phase, of: title, in: worker.slot.number)
        log?.enter(phase, isInQueue: effect.isInQueue)
      }
      if case .report = effect { renewals.cancel() }
      do {
        if machine.outcome == nil { try stop.throwIfRaised() }
        let event = try await perform(effect, &session, isFinal: machine.outcome != nil)
        noteFailure(in: event)
        machine.handle(event)
        if machine.effect?.hasCandidate == true { queue?.publish(machine.promisingCommit, of: worker.slot.number) }
      } catch is CommandRunner.Superseded {
        machine.handle(.superseded)
      } catch let aborted as AttemptAborted {
        if machine.outcome != nil { progress.note("\(title): \(aborted.outcome)") }
        machine.handle(.aborted(aborted.outcome))
      } catch {
        if machine.outcome != nil { problem = problem ?? "\(error)" }
        machine.handle(.aborted(stop.outcome ?? .halted("\(error)")))
      }
    }
    progress.clear(slot: worker.slot.number)
    return (explained(machine.outcome ?? .interrupted), problem)
  }

  /// Adds the likely causes that a failure's own text does not show.
  private func explained(_ outcome: AttemptOutcome) -> AttemptOutcome {
    guard case .failed(var reason, let mayRetry) = outcome, let record = log?.record else { return outcome }
    if !record.denied.isEmpty { reason += "; --permissions denied: \(record.denied.summarized)" }
    if record.hasUnknownCost, project.settings.agents.taskBudget != nil {
      reason += "; an agent reported no cost, so it was charged the rest of --task-budget"
    }
    return .failed(reason, mayRetry: mayRetry)
  }

  private func noteFailure(in event: AttemptEvent) {
    switch event {
    case .agentEnded(.failed(let failure), _): progress.note(failure, of: "\(title): the agent")
    case .checked(let failure?): progress.note(failure, of: "\(title): the check")
    case .built(.rejectedByHook(_, let failure)): progress.note(failure, of: "\(title): a commit hook")
    default: break
    }
  }

  private func perform(_ effect: AttemptEffect, _ session: inout AgentSession?, isFinal: Bool) async throws
    -> AttemptEvent
  {
    let (target, git, message) = (project.target, project.git(in: worker.slot), message)
    let slot = worker.slot.number
    var commands = project.commands(in: worker.slot, logName: task.map { "\($0.token.task)" } ?? "land", stop: stop)
    commands.log = log
    if case .check = effect, let queue { commands.isSuperseded = { queue.isSuperseded(slot) } }
    let builder = CandidateBuilder(in: worker.slot, of: project, commands: commands)
    switch effect {
    case .saveLeftovers, .resetFolder, .runAgent, .saveWork, .updateFolder, .review, .discardSavedWork:
      return try await session?.perform(effect, isFinal: isFinal, with: commands) ?? .done
    case .readTarget:
      let (tip, landed) = try await onThread { try target.read([message.trailer], using: git) }
      if tip != queue?.base(for: slot) { queue?.begin(slot, on: tip, isTip: true) }
      return .target(tip: tip, landed: landed[message.trailer])
    case .joinQueue: return .predicted(try await predictTip())
    case .awaitTurn:
      while let queue {
        let isFirst = queue.isFirst(slot)
        if queue.isSuperseded(slot) { return .superseded }
        if isFirst { break }
        try await pauseBriefly()
      }
    case .lock: try await LandingLock(for: worker).acquire(stop: stop)
    case .unlock:
      queue?.leave(slot)
      try await LandingLock(for: worker).release(stop: stop)
    case .writeFence: return .fenced(try await onThread { try target.writeFence(using: git) })
    case .buildCandidate(let work, let tip):
      return .built(
        try await onThread { [log] in
          let result = try builder.build(work, onto: tip, message: message)
          if case .candidate(let candidate) = result, let log, let diff = try? git.diff(of: candidate) {
            log.add(.diff, diff)
          }
          return result
        })
    case .check(let commit):
      log?.add(.note, "Checking \(commit.abbreviated).")
      let failure = try await onThread { try builder.check(commit) }
      log?.add(.note, "The check \(failure?.summary ?? "passed").")
      return .checked(failure)
    case .askApproval(let candidate): return .answered(isApproved: try await askApproval(for: candidate))
    case .verifyLease: try await task?.renew(stop: stop)
    case .push(let candidate, let fence):
      let rejection = try await onThread { try target.land(candidate, fence: fence, using: git) }
      if rejection == nil { queue?.leave(slot, landed: candidate.commit) }
      return rejection.map(AttemptEvent.pushRejected) ?? .done
    case .report(let outcome):
      // The task's next attempt starts a new conversation, and reads the notes.
      for message in outcome.isCompletion ? [] : log?.latestMessages ?? [] {
        if let task { _ = try? await task.allocator.addNote(message.prefix(bytes: 1_990), to: task.token.task) }
      }
      try await task?.report(explained(outcome), branch: target.name, stop: stop)
    }
    return .done
  }

  private func askApproval(for candidate: Candidate) async throws -> Bool {
    let files = candidate.protectedChanges.map { String($0.path.harmless.prefix(100)) }.summarized
    let text =
      "'\(title.prefix(200))' changes protected files: \(files). Review it with 'git show \(candidate.commit)'. "
      + "May this commit land on \(project.target.name)?"
    return try await PersonDesk(for: worker, stop: stop, progress: progress).ask(text, choices: ["yes", "no"]) == "yes"
  }

  /// The first attempt in the queue builds on the real tip, and each other one on the candidate ahead of it.
  private func predictTip() async throws -> ObjectID {
    guard let queue else { preconditionFailure("a machine that speculates needs a queue") }
    let (slot, target, git) = (worker.slot.number, project.target, project.git(in: worker.slot))
    queue.join(slot)
    while !queue.isFirst(slot) {
      if let base = queue.base(for: slot) {
        queue.begin(slot, on: base, isTip: false)
        return base
      }
      try await pauseBriefly()
    }
    let tip = try await onThread { try target.read([], using: git).tip }
    queue.begin(slot, on: tip, isTip: true)
    return tip
  }

  private func pauseBriefly() async throws {
    try stop.throwIfRaised()
    try await Task.sleep(for: .milliseconds(10))
  }
}

extension AttemptEffect {
  fileprivate var isInQueue: Bool {
    switch self {
    case .joinQueue, .awaitTurn, .lock, .buildCandidate, .check: true
    default: false
    }
  }

  /// Whether the attempts behind this one can build on its result when this effect begins.
  fileprivate var hasCandidate: Bool {
    switch self {
    case .check, .awaitTurn, .updateFolder: true
    default: false
    }
  }

  /// The phase that begins with this effect.
  fileprivate var phase: String? {
    switch self {
    case .resetFolder: "preparing"
    case .runAgent(nil, _): "working"
    case .runAgent(.conflict, _): "resolving a conflict"
    case .runAgent(.noChanges, _): "retrying after no changes"
    case .runAgent(.rejected, _): "addressing the review"
    case .runAgent: "fixing a failed check"
    case .lock, .joinQueue, .awaitTurn: "queued"
    case .review: "in review"
    case .buildCandidate: "merging"
    case .check: "checking"
    case .askApproval: "waiting for approval"
    default: nil
    }
  }
}
