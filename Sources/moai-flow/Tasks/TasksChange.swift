import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

struct TasksChange: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "change",
    abstract: "Edit a task that no agent holds.",
    discussion: """
      Only the fields that you pass are changed. A repeated option replaces the whole list. Pass an empty string to \
      clear a text, a time or a list.

      Example:
        moai-flow tasks change 87ed4784f2c9795d-3 \\
          --priority high --for ann --agent boss
      """)

  var folderUse: FolderUse { .finds }

  @OptionGroup var argument: TaskArgument

  @Option(help: "The work to do. JSON or plain text.")
  var payload: String?

  @OptionGroup var options: TaskFieldOptions
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    let task = try argument.task()
    var fields = try options.fields(resolver: target.patternResolver, clearsEmpty: true)
    if let payload { fields = fields.setting("payload", to: try StateValue(argument: payload, named: "--payload")) }
    guard !fields.fields.isEmpty else { throw Failure(.usage, "nothing to change; give --title, --priority, …") }
    let changed = fields
    let status = try await target.writingSwarm { swarm in
      try await swarm.tasks(of: agent).change(task, fields: changed, since: nil, id: nil)
    }
    if output.json { return try output.write(status.json) }
    try Terminal.write("\(status.id) is \(status.record.state.rawValue)")
  }
}
