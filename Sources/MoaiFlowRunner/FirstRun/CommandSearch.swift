import MoaiFlow
import MoaiFlowWorkspace

/// Has the user's coding agent work out a project's commands, in a throwaway clone and within a small budget.
///
/// It runs before a run exists, so it needs no hub, and its cost is not charged to the run's ledger.
package struct CommandSearch: Sendable {
  /// The agent gave an answer that it may be able to correct.
  package struct InvalidAnswer: Error {
    package let problem: String
  }

  private static let turnLimit = 2
  private static let timeLimit = Duration.seconds(600)

  package let choice: AgentChoice
  package let budget: Amount
  package private(set) var cost = Cost()
  private let repository: ProjectRepository
  private let typedSetup: String?
  private var settings: RunnerSettings
  private var turns = 0
  private var spent: Int64 = 0
  private var conversation: Conversation?
  /// Held between turns, so that the agent keeps its clone.
  private var slot: Slot?

  /// - Parameter settings: the user's own options, and an agent. The check is ignored.
  package init(in repository: ProjectRepository, settings: RunnerSettings) {
    self.repository = repository
    self.settings = settings
    typedSetup = settings.setup
    // With a setup, the sandbox hides the user's own environments, as it will from the commands.
    self.settings.setup = settings.setup ?? "true"
    choice = settings.agents.choices[0]
    let given = settings.agents.budget ?? settings.agents.taskBudget
    let unit = given?.unit ?? (choice.kind == .codex || choice.kind == .acp ? .tokens : .dollars)
    // Both are about $2.
    budget = Amount(min(given?.value ?? .max, unit == .dollars ? 2_000_000 : 1_000_000), unit)
  }

  package var mayContinue: Bool { turns < CommandSearch.turnLimit && spent < budget.value }

  /// Runs one turn of the agent.
  ///
  /// - Parameter problem: why the detection, or the agent's last answer, has failed.
  package mutating func ask(about problem: String) async throws -> FoundCommands {
    let project = try RunnerProject(repository, settings: settings, createsTarget: false)
    let slot = try slot ?? project.slots.acquire(among: SlotFolder.clones)
    self.slot = slot
    let checkout = Checkout(named: "search", in: slot, of: project)
    let answerFile = PathName.of(FoundCommands.fileName, in: checkout.folder)
    let problem = project.redactor.redact(problem)
    var turn = AgentTurn(
      prompt: conversation == nil
        ? FoundCommands.prompt(project: project, typedSetup: typedSetup, problem: problem)
        : FoundCommands.request(after: problem) + "\nWrite a corrected \(FoundCommands.fileName).\n",
      folder: checkout.folder)
    turn.permissions = settings.agents.permissions
    turn.conversation = conversation
    turn.cap = Amount(budget.value - spent, budget.unit)
    turn.timeout = min(settings.timeout, CommandSearch.timeLimit)
    turn.project = repository.checkout.root
    turn.variables["MOAI_FLOW_COMMANDS_FILE"] = FoundCommands.fileName
    let commands = project.commands(in: slot, logName: "search", stop: StopSignal(waking: Wakeup()))
    let driver = choice.driver(settings.agents)
    let result = try await onThread { [turn, isFirst = turns == 0] in
      let commit = project.base.commit
      if isFirst { try checkout.reset(to: commit, head: commit, deleting: .everything(except: [])) }
      try PrivateFiles.remove(answerFile)
      return try driver.run(turn, with: commands)
    }
    turns += 1
    conversation = result.conversation
    cost = cost.adding(Cost(usage: result.usage, isIncomplete: result.usage[budget.unit] == nil))
    spent += result.usage[budget.unit] ?? budget.value / Int64(CommandSearch.turnLimit)
    let answer = PrivateFiles.text(answerFile)
    if answer == nil, let reason = CommandSearch.reasonToStop(after: result) {
      let text = project.redactor.redact(reason).oneLine(bytes: 600).harmless
      throw WorkspaceError(.refused, "the agent found no commands: \(text)")
    }
    do { return try FoundCommands(parsing: answer) } catch { throw InvalidAnswer(problem: error.description) }
  }

  /// Deletes the agent's clone.
  package mutating func close() {
    guard let slot = slot.take() else { return }
    for name in PrivateFiles.names(in: slot.folder) where name.hasPrefix("search") {
      try? PrivateFiles.remove(slot.path(name))
    }
  }

  private static func reasonToStop(after result: TurnResult) -> String? {
    if case .blocked(let reason) = result.report.claim { return reason }
    switch result.ending {
    case .finished: return nil
    case .capReached: return "it has used up its budget"
    case .limitReached: return "its provider's usage limit is reached"
    case .cannotResume: return "it could not continue its conversation"
    case .failed(let predicate): return "it \(predicate)"
    case .unavailable(let text), .rejected(let text), .unanswered(let text), .needsUser(let text): return text
    case .aborted(let outcome): return outcome.description
    }
  }
}
