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
  /// Called with true while the attempt waits for a person, and with false afterwards.
  var isAwaitingApproval: @Sendable (Bool) -> Void = { _ in }

  private var project: RunnerProject { worker.project }

  /// - Returns: the outcome, and a problem that must stop the run although the outcome is decided.
  func run(_ initial: AttemptMachine) async -> (outcome: AttemptOutcome, problem: String?) {
    let renewals = Task { [task, stop] in await task?.keep(stop: stop) }
    defer { renewals.cancel() }
    var (machine, session, problem) = (initial, session, String?.none)
    while let effect = machine.effect {
      if let phase = effect.phase { progress.set(phase, of: title, in: worker.slot.number) }
      if case .report = effect { renewals.cancel() }
      do {
        if machine.outcome == nil { try stop.throwIfRaised() }
        let event = try await perform(effect, &session, isFinal: machine.outcome != nil)
        noteFailure(in: event)
        machine.handle(event)
      } catch let aborted as AttemptAborted {
        if machine.outcome != nil { progress.note("\(title): \(aborted.outcome)") }
        machine.handle(.aborted(aborted.outcome))
      } catch {
        if machine.outcome != nil { problem = problem ?? "\(error)" }
        machine.handle(.aborted(stop.outcome ?? .halted("\(error)")))
      }
    }
    progress.clear(slot: worker.slot.number)
    return (machine.outcome ?? .interrupted, problem)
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
    let commands = project.commands(in: worker.slot, logName: task.map { "\($0.token.task)" } ?? "land", stop: stop)
    let builder = CandidateBuilder(in: worker.slot, of: project, commands: commands)
    switch effect {
    case .saveLeftovers, .resetFolder, .runAgent, .saveWork, .updateFolder, .discardSavedWork:
      return try await session?.perform(effect, isFinal: isFinal, with: commands) ?? .done
    case .readTarget:
      let (tip, landed) = try await onThread { try target.read([message.trailer], using: git) }
      return .target(tip: tip, landed: landed[message.trailer])
    case .lock: try await LandingLock(for: worker).acquire(stop: stop)
    case .unlock: try await LandingLock(for: worker).release(stop: stop)
    case .writeFence: return .fenced(try await onThread { try target.writeFence(using: git) })
    case .buildCandidate(let work, let tip):
      return .built(try await onThread { try builder.build(work, onto: tip, message: message) })
    case .check(let commit): return .checked(try await onThread { try builder.check(commit) })
    case .askApproval(let candidate): return .answered(isApproved: try await askApproval(for: candidate))
    case .verifyLease: try await task?.renew(stop: stop)
    case .push(let candidate, let fence):
      let rejection = try await onThread { try target.land(candidate, fence: fence, using: git) }
      return rejection.map(AttemptEvent.pushRejected) ?? .done
    case .report(let outcome): try await task?.report(outcome, branch: target.name, stop: stop)
    }
    return .done
  }

  private func askApproval(for candidate: Candidate) async throws -> Bool {
    let files = candidate.protectedChanges.map { String($0.path.harmless.prefix(100)) }.summarized
    let question = Question(
      "'\(title.prefix(200))' changes protected files: \(files). Review it with 'git show \(candidate.commit)'. "
        + "May this commit land on \(project.target.name)?",
      choices: ["yes", "no"], timeout: RunnerLimits.approvalTimeout)
    let desk = QuestionDesk(connection: worker.connection, agent: worker.agent)
    var status = try await retryingHub(stop) { try await desk.ask(question, id: $0) }
    progress.note("\(question.text) Answer with: moai-flow answer \(status.id) yes")
    isAwaitingApproval(true)
    defer { isAwaitingApproval(false) }
    while status.state == .open {
      if let outcome = stop.outcome {
        _ = try? await desk.withdraw(status.id)
        throw AttemptAborted(outcome: outcome)
      }
      status = try await retryingHub(stop) { _ in
        try await QuestionReader(connection: worker.connection).status(of: status.id, waiting: .seconds(1))
      }
    }
    return status.state == .answered && status.end?.answer == "yes"
  }
}

extension AttemptEffect {
  /// The phase that begins with this effect.
  fileprivate var phase: String? {
    switch self {
    case .resetFolder: "preparing"
    case .runAgent(nil, _): "working"
    case .runAgent(.conflict, _): "resolving a conflict"
    case .runAgent(.noChanges, _): "retrying after no changes"
    case .runAgent: "fixing a failed check"
    case .lock: "queued"
    case .buildCandidate: "merging"
    case .check: "checking"
    case .askApproval: "waiting for approval"
    default: nil
    }
  }
}
