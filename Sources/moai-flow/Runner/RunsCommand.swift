import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner
import MoaiFlowWorkspace

/// `moai-flow runs`: what the runner's agents do and have done.
struct RunsCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "runs",
    abstract: "Watch, steer and stop the agents of 'moai-flow run'.",
    discussion: """
      A run is one attempt at a task. Name it by its ID, such as r7, or by its task for that task's latest run. The \
      transcripts of the latest 500 runs are private files on the machine that ran them.

      Example:
        moai-flow runs
        moai-flow runs log 12 --follow
        moai-flow runs send 12 'Use the existing parser'
      """,
    subcommands: [List.self, Show.self, Transcript.self, SendMessage.self, Stop.self, Retry.self],
    defaultSubcommand: List.self)

  struct RunArgument: ParsableArguments {
    @Argument(help: "A run's ID, or a task's number, name or ID.")
    var run: String

    func find(in target: TargetOptions) async throws -> (record: AttemptRecord, folder: AttemptFolder) {
      let folder = try AttemptFolder(of: target)
      if let record = folder.record(of: run) { return (record, folder) }
      let task = try? await target.readingSwarm { try await $0.tasks.id(of: run)?.description }
      guard let task, let record = folder.list().first(where: { $0.task == task }) else {
        throw Failure(.no, "there is no run \(StateValue(run).line) on this machine; 'moai-flow runs' lists the runs")
      }
      return (record, folder)
    }

    func send(_ control: RunControl, in target: TargetOptions) async throws -> AttemptRecord {
      let (record, agent) = (try await find(in: target).record, try target.requiredAgentName())
      guard record.isActive else {
        throw Failure(.no, "run \(record.id) has ended; to try its task again, use 'moai-flow runs retry \(record.id)'")
      }
      _ = try await target.writingSwarm {
        try await $0.messages(of: agent).send(to: record.runner, control.body(for: record.id))
      }
      return record
    }
  }

  struct List: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "List the runs, newest first.",
      discussion: "Piped output has these tab-separated columns: ID, task, agent, phase, time, cost and title.")

    @Option(help: "The most runs to list.") var limit = 30
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func validate() throws {
      guard limit >= 1 else { throw ValidationError("--limit must be at least 1") }
    }

    func run() throws {
      let records = try AttemptFolder(of: target).list(limit: limit)
      if output.json { return try output.write(["runs": .array(records.map(\.json))]) }
      guard !records.isEmpty else { return Terminal.note("there are no runs; 'moai-flow run' starts them") }
      var table = TextTable("RUN", "TASK", "AGENT", "PHASE", "TIME", "COST", "TITLE")
      for record in records {
        table.add([
          record.id, record.taskText, record.driver, record.phase, record.timeText, record.costText, record.title,
        ])
      }
      try table.write()
    }
  }

  struct Show: AsyncParsableCommand {
    static let configuration = CommandConfiguration(abstract: "Show a run's outcome, cost and latest changes.")

    @OptionGroup var argument: RunArgument
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func run() async throws {
      let (record, folder) = try await argument.find(in: target)
      var (diff, offset) = (String?.none, 0)
      while case let page = folder.transcript(of: record.id, from: offset), page.next > offset {
        diff = page.entries.compactMap(TranscriptEntry.init).last { $0.kind == .diff }?.text ?? diff
        offset = page.next
      }
      if output.json {
        return try output.write(
          .object((record.json.objectValue ?? .empty).setting("diff", to: diff.map { StateValue($0) } ?? .null)))
      }
      let others = folder.list().filter { $0.task == record.task && $0.task != nil }
      var lines = FieldLines()
      lines.add("run", record.id)
      lines.add("task", "\(record.taskText) \(record.title.harmless)")
      lines.add("agent", record.driver.harmless)
      lines.add("phase", record.phase.harmless)
      lines.add("outcome", record.outcome?.harmless)
      lines.add("started", TimeText.text(record.startedAt))
      lines.add("time", record.timeText)
      lines.add("cost", record.costText)
      if others.count > 1 {
        lines.add("task cost", "\(others.reduce(Usage()) { $0.adding($1.usage) }) in \(others.count) runs")
      }
      for request in record.denied { lines.add("denied", request.harmless) }
      try lines.write()
      if let diff { try Terminal.write("\n" + RunsCommand.printable(diff).joined(separator: "\n")) }
    }
  }

  struct Transcript: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "log", abstract: "Print a run's transcript: prompts, replies, tool calls and check output.",
      discussion: "With --json, prints one document per line.")

    @OptionGroup var argument: RunArgument
    @Flag(help: "Keep printing until the run ends.") var follow = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func run() async throws {
      let ((record, folder), command) = (try await argument.find(in: target), self)
      try await untilInterrupted {
        var offset = 0
        while true {
          // The last entry is written before the outcome.
          let isActive = folder.record(of: record.id)?.isActive == true
          let page = folder.transcript(of: record.id, from: offset)
          for entry in page.entries { try command.write(entry) }
          guard exchange(&offset, with: page.next) == page.next else { continue }
          guard command.follow, isActive else { return }
          try await Task.sleep(for: .milliseconds(200))
        }
      }
    }

    private func write(_ json: StateValue) throws {
      if output.json { return try Terminal.write(JSONWriter.text(json)) }
      guard let entry = TranscriptEntry(json) else { return }
      let label = entry.kind == .text ? "agent" : entry.kind == .note ? "runner" : entry.kind.rawValue
      for (index, line) in RunsCommand.printable(entry.text).enumerated() {
        let margin = (index == 0 ? label : "").padding(toLength: 8, withPad: " ", startingAt: 0)
        try Terminal.write(Terminal.dimmed(margin) + line)
      }
    }
  }

  struct SendMessage: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "send", abstract: "Send a message to a run's agent.",
      discussion: "Claude Code and Codex read it after their current step. A shell command runs again with it.")

    @OptionGroup var argument: RunArgument
    @Argument(help: "The message.") var text: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func validate() throws {
      guard !text.allSatisfy(\.isWhitespace) else { throw ValidationError("the message cannot be empty") }
    }

    func run() async throws {
      let record = try await argument.send(.message(text), in: target)
      try output.json ? output.write(record.json) : Terminal.write("Sent the message to run \(record.id).")
    }
  }

  struct Stop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Stop a run, and save its work.",
      discussion: "Its task fails, and is not tried again until you retry it.")

    @OptionGroup var argument: RunArgument
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func run() async throws {
      let record = try await argument.send(.stop, in: target)
      try output.json ? output.write(record.json) : Terminal.write("Stopping run \(record.id).")
    }
  }

  struct Retry: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Try a run's failed task again, with a hint.",
      discussion: "A runner that is still running takes the task. Otherwise, start 'moai-flow run' again.")

    @OptionGroup var argument: RunArgument
    @Option(help: "A hint for the next agent.") var hint: String?
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func run() async throws {
      let record = try await argument.find(in: target).record
      guard let task = record.task else {
        throw Failure(
          .no, "run \(record.id) drafted a plan, so it has no task to retry; use 'moai-flow run' to draft a new plan")
      }
      var retry = try TasksRetry.parse([task])
      (retry.note, retry.output, retry.target) = (hint, output, target)
      try await retry.run()
    }
  }

  /// Agents and checks may print escape sequences.
  private static func printable(_ text: String) -> [String] {
    let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    return (lines.last?.isEmpty == true ? lines.dropLast() : lines).map {
      $0.replacingOccurrences(of: "\t", with: "    ").harmless
    }
  }
}

extension AttemptRecord {
  fileprivate var taskText: String { taskNumber.map(String.init) ?? task?.harmless ?? "-" }
  fileprivate var timeText: String { TimeText.duration((endedAt ?? TimeText.now) - startedAt) }
}

extension AttemptFolder {
  /// The runs are kept in the data folder, where its hub finds them for the dashboard.
  init(of target: TargetOptions, in repository: ProjectRepository? = nil) throws {
    let parent =
      try target.hubURL() == nil
      ? DataFolder(path: try target.namedFolder()).absolutePath
      : try SlotFolder(for: try repository ?? ProjectRepository(project: target.project)).path
    self.init(of: try target.swarmName(), in: parent)
  }
}
