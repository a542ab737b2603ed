package import MoaiFlow
import MoaiFlowWorkspace

/// How an agent's processes reach the swarm.
package struct SwarmAccess: Sendable {
  /// The variables for `moai-flow` commands.
  package let environment: [String: String]
  /// The same as options, for clients that give an MCP server no variables.
  package let options: [String]
  package let runs: AttemptFolder

  package init(environment: [String: String], options: [String], runs: AttemptFolder) {
    (self.environment, self.options, self.runs) = (environment, options, runs)
  }
}

/// What all attempts of one `moai-flow run` share.
package struct RunContext: Sendable {
  let project: RunnerProject
  let connection: any SwarmConnection
  let access: SwarmAccess
  let progress: RunProgress
  let accounts: [AgentAccount]
  let reviewer: AgentAccount?
  let budget: SharedBudget?
  /// Nil if the checks run one at a time.
  let queue: CheckQueue?
  let redactor: Redactor

  package init(project: RunnerProject, swarm: StateReader, access: SwarmAccess, progress: RunProgress) {
    let settings = project.settings
    (self.project, connection, self.access, self.progress) = (project, swarm.connection, access, progress)
    let all = settings.agents.allChoices.map { AgentAccount($0, settings: settings, reader: swarm) }
    accounts = Array(all.prefix(settings.agents.choices.count))
    reviewer = all.dropFirst(accounts.count).first
    budget = SharedBudget(settings, reader: swarm)
    queue = settings.checkJobs > 1 ? CheckQueue(window: settings.checkJobs) : nil
    redactor = Redactor(
      environment: project.repository.environment.merging(access.environment) { $1 }, secrets: project.copied.values)
  }

  func newLog(title: String, task: Lease? = nil, by account: AgentAccount, on worker: Worker) throws -> AttemptLog {
    var record = AttemptRecord(title: title, driver: account.choice.name, runner: worker.agent.description)
    (record.task, record.taskNumber) = (task?.task.description, task?.number.map(Int64.init))
    return try AttemptLog(record, in: access.runs, redactor: redactor)
  }

  /// The command that serves the swarm's tools to an agent, under a name that holds no lease.
  func toolServer(for agent: String, in folder: String) -> [String] {
    [CurrentProgram.path, "mcp", "--in-runner", "--agent", agent, "--project", folder] + access.options
  }
}
