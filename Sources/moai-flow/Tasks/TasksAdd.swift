import ArgumentParser
import MoaiCRDT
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

  var folderUse: FolderUse { options.after.isEmpty ? .writes : .finds }

  @Argument(help: "The work to do. JSON or plain text. Use - to read JSON from standard input.")
  var payload: String

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @OptionGroup var options: TaskFieldOptions
  @OptionGroup var repetition: RepeatOptions
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    let fields = try options.fields(resolver: target.patternResolver, clearsEmpty: false)
      .setting("payload", to: try StateValue(argument: payload, named: "PAYLOAD", isText: string))
    let specification = try TaskSpecification(fields: fields)
    let command = try repetition.id([("--not-before", options.notBefore), ("--deadline", options.deadline)])
    let status = try await target.writingSwarm { swarm in
      let id = try await swarm.tasks(of: agent).add(specification, id: command)
      return try await swarm.tasks.status(of: id)
    }
    guard let status else { throw Failure(.engine, "the task no longer exists") }
    if output.json { return try output.write(status.json) }
    try Terminal.write("\(status.id)")
  }
}
