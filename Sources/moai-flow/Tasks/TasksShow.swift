import ArgumentParser
import MoaiCRDT
import MoaiFlow

struct TasksShow: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "show",
    abstract: "Show a task's details, or wait for it to finish.",
    discussion: """
      With --wait, exits with 0 if the task is completed, and with 1 if it is dead, cancelled or still unfinished.

      Example:
        moai-flow tasks show 000000000000000e-12
        moai-flow tasks show 000000000000000e-12 --wait 10m --json
      """)

  var folderUse: FolderUse { .finds }

  @OptionGroup var argument: TaskArgument

  @Option(help: "How long to wait for the task to finish.")
  var wait: String?

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let task = try argument.task()
    let wait = try wait.map { try DurationText.duration($0, of: "--wait") }
    let status: TaskStatus? = try await target.readingSwarm {
      try await $0.tasks.status(of: task, waiting: wait ?? .zero)
    }
    guard let status else { throw Failure(.no, TaskRefusal.unknown(task).description) }
    if output.json { try output.write(status.json) } else { try lines(of: status).write() }
    if wait != nil, status.record.state != .completed { throw ExitCode(Failure.Status.no.rawValue) }
  }

  private func lines(of status: TaskStatus) -> FieldLines {
    let record = status.record
    func time(_ instant: Int64) -> String { Timestamp(milliseconds: instant).rfc3339 }
    func json(_ value: StateValue) -> String { value.line }
    var lines = FieldLines()
    lines.add("id", "\(status.id)")
    lines.add("state", record.state.rawValue)
    lines.add("priority", record.specification.priority.rawValue)
    lines.add("attempts", "\(record.attempt) of \(record.specification.attempts)")
    lines.add("added", "by \(record.author) at \(time(record.createdAt))")
    lines.add("title", record.specification.title?.harmless)
    lines.add("payload", json(record.specification.payload))
    lines.add("for", record.specification.agent?.description)
    let files = record.specification.files
    lines.add("files", files.isEmpty ? nil : files.map(\.description).joined(separator: ", ").harmless)
    let needs = record.specification.requiredCapabilities
    lines.add("needs", needs.isEmpty ? nil : needs.joined(separator: ", "))
    let before = record.specification.dependencies
    lines.add("after", before.isEmpty ? nil : before.map(\.description).joined(separator: ", "))
    lines.add("approval", record.specification.approval?.description)
    lines.add("not before", record.notBefore.map(time))
    lines.add("deadline", record.deadline.map(time))
    lines.add("held", record.lease.map { "by \($0.agent) until \(time($0.expiresAt))" })
    lines.add("token", status.token?.description)
    for failure in record.failures {
      let reason = json(.string(failure.reason))
      lines.add(
        "failed",
        "attempt \(failure.attempt)\(failure.agent.map { " of \($0)" } ?? "") at \(time(failure.time)): \(reason)")
    }
    lines.add("ended", record.end.map { "\(status.completedBy.map { "by \($0) " } ?? "")at \(time($0.time))" })
    lines.add("result", record.result.map(json))
    lines.add("revision", "\(record.revision)")
    return lines
  }
}
