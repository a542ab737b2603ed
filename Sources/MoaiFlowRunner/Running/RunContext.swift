package import MoaiFlow
import MoaiFlowWorkspace

/// How an agent's processes reach the swarm.
package struct SwarmAccess: Sendable {
  /// The variables for `moai-flow` commands.
  package let environment: [String: String]
  /// The same as options, for clients that give an MCP server no variables.
  package let options: [String]
  package let runs: AttemptFolder
  let swarm: SwarmName
  let relay: HubGateway.Relay

  package init(
    environment: [String: String], options: [String], runs: AttemptFolder, swarm: SwarmName,
    relay: @escaping HubGateway.Relay
  ) {
    self.environment = environment
    self.options = options
    self.runs = runs
    self.swarm = swarm
    self.relay = relay
  }
}

/// What all attempts of one `moai-flow run` share.
package struct RunContext: Sendable {
  let project: RunnerProject
  let access: SwarmAccess
  let site: LandingSite
  package let run: ActiveRun
  let accounts: [AgentAccount]
  let reviewer: AgentAccount?
  let budget: SharedBudget?
  let redactor: Redactor

  /// Records the start of a run in the swarm. ``Runner/run(watching:after:)`` records its end.
  package init(
    project: RunnerProject, plan: ActiveRun.Plan?, swarm: StateReader, access: SwarmAccess, progress: RunProgress
  ) async throws {
    let settings = project.settings
    self.project = project
    self.access = access
    site = LandingSite(settings, state: RunnerState(swarm), progress: progress)
    run = try await ActiveRun(plan, of: project, in: site.state, progress: progress)
    let all = settings.agents.allChoices.map { AgentAccount($0, settings: settings, reader: swarm) }
    accounts = Array(all.prefix(settings.agents.choices.count))
    reviewer = all.dropFirst(accounts.count).first
    budget = SharedBudget(settings, ledger: run.record.ledger, in: site.state)
    redactor = Redactor(environment: access.environment, secrets: project.redactor.secrets)
  }

  var connection: any SwarmConnection { site.state.reader.connection }
  var progress: RunProgress { site.progress }

  func newLog(title: String, task: Lease? = nil, by account: AgentAccount, on worker: Worker) throws -> AttemptLog {
    var record = AttemptRecord(title: title)
    record.driver = account.choice.name
    record.task = task?.task.description
    record.taskNumber = task?.number.map(Int64.init)
    record.savedAs = task.map { "\($0.task)/\($0.token.revision)" }
    return try AttemptLog(record, on: worker, in: access.runs, progress: progress, secrets: redactor.secrets)
  }

  /// The command that serves the swarm's tools to an agent, under a name that holds no lease.
  func toolServer(with rights: AttemptRights, in folder: String) -> [String] {
    let arguments = ["mcp", "--in-runner", "--rights", "\(rights)", "--agent", "\(rights.agent)", "--project"]
    guard let sandbox = project.sandbox else { return [CurrentProgram.path] + arguments + [folder] + access.options }
    return [Sandbox.program] + arguments + [sandbox.root, "--hub", SandboxNetwork.hubURL, "--swarm", "\(access.swarm)"]
  }
}
