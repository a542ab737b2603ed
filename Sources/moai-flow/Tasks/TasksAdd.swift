import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

struct TasksAdd: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "add",
    abstract: "Add a task.",
    discussion: """
      Prints the task's number on a terminal, and its ID in a pipe.

      Give times as a timestamp, such as 2026-12-19T10:00:00Z, or as a duration from now, such as 10m. A timestamp \
      without an offset is in UTC.

      Example:
        moai-flow tasks add '2FA for admin login' --priority high --file src/auth.py
        moai-flow tasks add 'Write the summary' --after 12 --deadline 2h
      """)

  var folderUse: FolderUse { options.after.isEmpty ? .writes : .finds }

  @Argument(help: "The work to do. JSON or plain text. Use - to read JSON from standard input (default: the title).")
  var payload: String?

  @Flag(help: "Treat the value as plain text, even if it looks like JSON.")
  var string = false

  @OptionGroup var options: TaskFieldOptions
  @OptionGroup var repetition: RepeatOptions
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    guard
      let work = try payload.map({ try StateValue(prose: $0, named: "PAYLOAD", isText: string) })
        ?? options.title.map({ StateValue($0) })
    else { throw Failure(.usage, "say what the task is, as in: moai-flow tasks add 'Add discount codes'") }
    let fields = try options.fields(resolver: target.patternResolver, clearsEmpty: false).setting("payload", to: work)
    // Invalid input must not create a data folder.
    _ = try TaskSpecification(fields: fields.removing("depends_on"))
    let command = try repetition.id([("--not-before", options.notBefore), ("--deadline", options.deadline)])
    let status = try await target.writingSwarm { swarm in
      let specification = try TaskSpecification(fields: try await TaskFieldOptions.resolving(fields, in: swarm))
      let id = try await swarm.tasks(of: agent).add(specification, id: command)
      return try await swarm.tasks.status(of: id)
    }
    guard let status else {
      throw Failure(.engine, "the task was added, but no longer exists; see 'moai-flow tasks list'")
    }
    if output.json { return try output.write(status.json) }
    try Terminal.write(Terminal.isInteractive ? "Added \(status.summary.phrase)." : "\(status.id)")
  }
}
