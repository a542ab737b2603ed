import ArgumentParser
import MoaiFlow
import MoaiFlowWorkspace

struct TasksAdd: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "add",
    abstract: "Add a task and print its ID.",
    discussion: """
      Give times as a timestamp, such as 2026-12-19T10:00:00Z, or as a duration from now, such as 10m. A timestamp \
      without an offset is in UTC.

      Example:
        moai-flow tasks add '{"review": "pull 7"}' \\
          --priority high --capability swift --agent boss
        moai-flow tasks add 'write the summary' \\
          --after 000000000000000e-12 --deadline 2h
      """)

  var folderUse: FolderUse { after.isEmpty ? .writes : .finds }

  @Argument(help: "The work to do. JSON or plain text. Use - to read JSON from standard input.")
  var payload: String

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @Option(help: "The priority: critical, high, medium, low or background.")
  var priority = TaskPriority.medium

  @Option(
    name: .customLong("capability"),
    help: "A capability that an agent needs to claim the task. Can be repeated.")
  var capabilities: [String] = []

  @Option(help: "The ID of a task that must be completed first. Can be repeated.")
  var after: [String] = []

  @Option(help: "The earliest time at which the task can be claimed.")
  var notBefore: String?

  @Option(help: "The time at which the task is marked as dead if it has not finished.")
  var deadline: String?

  @Option(help: "The maximum number of attempts.")
  var attempts: Int64 = 3

  @Option(help: "The title to show in task lists.")
  var title: String?

  @Option(name: .customLong("for"), help: "The only agent that can claim the task.")
  var assignee: String?

  @Option(
    name: .customLong("file"),
    help: "A file or .gitignore pattern to reserve for the agent that holds the task. Can be repeated.")
  var files: [String] = []

  @Option(help: "A proposal that must be approved before the task can be claimed.")
  var approval: String?

  @OptionGroup var repetition: RepeatOptions
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    var task = TaskSpecification(
      payload: try StateValue(argument: payload, named: "PAYLOAD", isText: string), priority: priority,
      requiredCapabilities: capabilities, dependencies: try after.map { try TaskArgument.task($0) },
      notBefore: try notBefore.map { try InstantText.milliseconds($0, of: "--not-before") },
      deadline: try deadline.map { try InstantText.milliseconds($0, of: "--deadline") }, attempts: attempts)
    task.title = title
    task.approval = try approval.map { text throws(Failure) in try ProposalID(approvalOption: text) }
    do { task.agent = try assignee.map { try AgentID($0) } } catch { throw Failure(.usage, "\(error)") }
    task.files = try files.flatMap { try target.patternResolver.patterns(for: $0) }
    let specification = task
    let command = try repetition.id([("--not-before", notBefore), ("--deadline", deadline)])
    let status = try await target.writingSwarm { swarm in
      let id = try await swarm.tasks(of: agent).add(specification, id: command)
      return try await swarm.tasks.status(of: id)
    }
    guard let status else { throw Failure(.engine, "the task no longer exists") }
    if output.json { return try output.write(status.json) }
    try Terminal.write("\(status.id)")
  }
}

extension ProposalID {
  /// What `--approval` names.
  init(approvalOption text: String) throws(Failure) {
    guard let id = ProposalID(text) else {
      throw Failure(.usage, "--approval must be the id of a proposal; 'moai-flow proposals' shows the ids")
    }
    self = id
  }
}
