import MoaiFlow
import MoaiFlowWorkspace

/// Has an agent answer prompts in one conversation, within the budget.
struct AgentCall: Sendable {
  private static let continuePrompt = "You were interrupted. Continue where you left off."

  let context: RunContext
  let account: AgentAccount
  let worker: Worker
  let task: TaskID?
  /// The folder, permissions and variables of every turn.
  var template: AgentTurn
  private var gateway: HubGateway?
  private var conversation: Conversation?
  private var hasResponse = false
  /// Whether a new conversation has replaced one in which the provider rejected a request.
  private var hasRestarted = false
  /// The last turn, until the hub knows its cost.
  private var unsettled: (result: TurnResult, reservation: SharedBudget.Reservation?, elapsed: Duration)?

  init(
    _ account: AgentAccount, in folder: String, permissions: Permissions, task: TaskID?, on worker: Worker,
    context: RunContext
  ) {
    (self.context, self.account, self.worker, self.task) = (context, account, worker, task)
    template = AgentTurn(prompt: "", folder: folder)
    (template.permissions, template.variables) = (permissions, context.access.environment)
  }

  /// Gives the agent the swarm's tools.
  mutating func addTools(as name: String, followUps: Int) throws {
    let rights = AttemptRights(swarm: context.access.swarm, agent: try AgentID(name), followUps: followUps)
    template.toolServer = context.toolServer(with: rights, in: template.folder)
    template.variables["MOAI_FLOW_AGENT"] = name
    template.variables[AttemptRights.variable] = "\(rights)"
    gateway = HubGateway(rights: rights, relay: context.access.relay)
  }

  /// Runs turns until the agent finishes, fails, or must pause.
  ///
  /// If the agent finishes, store its work and then call ``settle(stop:)``. An outage of the hub then cannot cost the work.
  ///
  /// - Parameters:
  ///   - prompt: everything that a new conversation needs to know.
  ///   - followUp: the prompt for a conversation that already has the rest.
  /// - Returns: the ending, the agent's last message, and its running time.
  mutating func run(_ prompt: String, followUp: String? = nil, timeout: Duration, with commands: CommandRunner)
    async throws -> (ending: AgentEnding, reply: String, elapsed: Duration)
  {
    var (followUp, elapsed, continuations) = (followUp ?? prompt, Duration.zero, 0)
    let inbox = template.takesMessages ? commands.log : nil
    var messages = inbox?.takeMessages() ?? []
    while true {
      var turn = template
      turn.prompt = ([conversation == nil ? prompt : followUp] + messages).filter { !$0.isEmpty }.joined(
        separator: "\n\n")
      (turn.conversation, turn.timeout) = (conversation, timeout - elapsed)
      let (result, time) = try await run(turn, continuation: continuations, with: commands)
      (conversation, elapsed) = (result.conversation, elapsed + time)
      let waiting = result.ending == .finished || result.ending == .capReached ? inbox?.takeMessages() ?? [] : []
      if result.ending == .finished, waiting.isEmpty {
        return (.finished(result.report.redacted(by: context.redactor)), context.redactor.redact(result.reply), elapsed)
      }
      try await settle(stop: commands.stop)
      switch result.ending {
      case .finished: (followUp, messages) = ("", waiting)
      case .capReached: (followUp, messages, continuations) = (AgentCall.continuePrompt, waiting, continuations + 1)
      case .cannotResume:
        conversation = nil
        commands.log?.add(.note, "The conversation cannot be resumed, so a new one starts.")
      case .limitReached, .unavailable, .rejected, .unanswered: return (.limitReached, "", elapsed)
      case .needsUser(let advice): throw AttemptAborted(outcome: .halted(context.redactor.redact(advice)))
      case .aborted(let outcome): throw AttemptAborted(outcome: outcome)
      case .failed(let summary):
        let failure = CommandFailure(
          summary: context.redactor.redact(summary).oneLine(bytes: 400), log: commands.logs.latest(of: commands.logName)
        )
        return (.failed(failure), "", elapsed)
      }
    }
  }

  /// Like ``run(_:followUp:timeout:with:)``, but waits for the end of each pause. For work that holds no task to release.
  mutating func runWaiting(_ prompt: String, followUp: String? = nil, as subject: String, with commands: CommandRunner)
    async throws -> String
  {
    while true {
      while try await !retryingHub(commands.stop, { _ in try await account.pause.admit(worker.agent) }) {
        try commands.stop.throwIfRaised()
        context.progress.wait(for: try? await account.pause.reason())
        try await Task.sleep(for: .milliseconds(500))
      }
      let result = try await run(prompt, followUp: followUp, timeout: commands.timeout, with: commands)
      try await settle(stop: commands.stop)
      switch result.ending {
      case .finished: return result.reply
      case .failed(let failure): throw AttemptAborted(outcome: .failed(failure.text(about: subject), mayRetry: true))
      case .limitReached: continue
      }
    }
  }

  /// Reserves money for one turn, and runs it.
  private mutating func run(_ turn: AgentTurn, continuation: Int, with commands: CommandRunner) async throws
    -> (TurnResult, Duration)
  {
    let (stop, budget) = (commands.stop, context.budget)
    let reservation = try await budget?.reserve(for: task, continuation: continuation, by: worker.agent, stop: stop)
    var commands = commands
    commands.grants.hub = gateway
    var capped = turn
    capped.project = context.project.repository.checkout.root
    capped.cap = reservation?.amount
    capped.followsResponse = hasResponse
    commands.log?.add(.prompt, turn.prompt)
    let start = SuspendingClock.now
    var result: TurnResult
    do {
      result = try await onThread { [account, capped, commands] in try account.driver.run(capped, with: commands) }
    } catch {
      result = TurnResult(ending: .aborted(.halted("\(error)")), usage: .zero)
    }
    let elapsed = SuspendingClock.now - start
    hasResponse = hasResponse || result.hasResponse
    result.ending = reviewed(result, log: commands.log)
    let isUnknown = reservation.map { result.usage[$0.amount.unit] == nil } ?? (result.usage == Usage())
    commands.log?.charge(result.usage, isUnknown: isUnknown)
    if let reservation, isUnknown {
      commands.log?.add(.note, "The cost is unknown, so the reserved \(reservation.amount) is charged.")
    }
    // A turn that reaches its cap at no cost would be continued for ever.
    if result.ending == .capReached, reservation.map({ result.usage[$0.amount.unit] == 0 }) != false {
      result.ending = .failed("reached a spending limit of its own")
    }
    unsettled = (result, reservation, elapsed)
    return (result, elapsed)
  }

  /// Redacts and logs a provider's error, and decides what a rejection after the model's first response means.
  private mutating func reviewed(_ result: TurnResult, log: AttemptLog?) -> TurnEnding {
    func noted(_ label: String, _ message: String) -> String {
      let text = context.redactor.redact(message)
      log?.add(.note, "\(label): \(text)")
      return text
    }
    switch result.ending {
    case .unavailable(let message): return .unavailable(noted("The provider is unavailable", message))
    case .unanswered(let message): return .unanswered(noted("The model did not respond", message))
    case .rejected(let message):
      let text = noted("The provider rejected a request", message)
      guard result.hasResponse else { return .rejected(text) }
      // If the account is at fault, the first request of a new conversation is rejected too.
      return exchange(&hasRestarted, with: true) ? .failed("sent a request that was rejected: \(text)") : .cannotResume
    default: return result.ending
    }
  }

  /// Charges the last turn to the budgets, and starts or ends the pause that its ending calls for.
  mutating func settle(stop: StopSignal) async throws {
    guard let turn = unsettled.take() else { return }
    if let reservation = turn.reservation {
      try await context.budget?.settle(reservation, usage: turn.result.usage, by: worker.agent, stop: stop)
    }
    try await retryingHub(stop) { _ in
      try await account.learn(from: turn.result.ending, of: task, after: turn.elapsed, by: worker.agent)
    }
  }
}
