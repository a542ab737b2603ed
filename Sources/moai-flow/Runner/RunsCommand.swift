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
    abstract: "Review a run, steer its agents, and recover their work.",
    discussion: """
      A run is one 'moai-flow run', and consists of attempts at tasks. Name an attempt by its ID, such as r7, or by its \
      task for that task's latest attempt. To retry a task, use 'moai-flow tasks retry'.

      Example:
        moai-flow runs report
        moai-flow runs log 12 --follow
        moai-flow runs send 12 'Use the existing parser'
      """,
    subcommands: [
      RunsReport.self, List.self, Show.self, Transcript.self, SendMessage.self, Stop.self, SavedWork.Saved.self,
      SavedWork.Restore.self, SavedWork.Prune.self,
    ],
    defaultSubcommand: List.self)

  struct RunArgument: ParsableArguments {
    @Argument(help: "An attempt's ID, or a task's number, name or ID.")
    var run: String

    func find(in target: TargetOptions) async throws -> (record: AttemptRecord, folder: AttemptFolder) {
      let folder = try AttemptFolder(of: target)
      if let record = folder.record(of: run) { return (record, folder) }
      let task = try? await target.readingSwarm { try await $0.tasks.id(of: run)?.description }
      guard let task, let record = folder.list().first(where: { $0.task == task }) else {
        throw Failure(
          .no, "there is no attempt \(StateValue(run).line) on this machine; 'moai-flow runs' lists the attempts")
      }
      return (record, folder)
    }

    func send(_ control: RunControl, in target: TargetOptions) async throws -> AttemptRecord {
      let (agent, record) = (try target.requiredAgentName(), try await find(in: target).record)
      guard record.isActive else {
        throw Failure(
          .no, "attempt \(record.id) has ended; to try its task again, use 'moai-flow tasks retry \(record.taskText)'")
      }
      _ = try await target.writingSwarm {
        try await $0.messages(of: agent).send(to: record.runner, control.body(for: record.id))
      }
      return record
    }
  }

  struct List: ParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "list",
      abstract: "List the attempts on this machine, newest first.",
      discussion: "Piped output has these tab-separated columns: ID, task, agent, phase, time, cost and title.")

    @OptionGroup var limit: ListLimit
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var shared: TargetWithoutAgent

    var target: TargetOptions { shared.target }

    func validate() throws {
      try refuse("--token", if: true, "on a list of this machine's attempts")
      try target.refuseProjectForAttempts()
    }

    func run() throws {
      let rows = limit.rows(for: output)
      let found = try AttemptFolder(of: target).list(limit: rows == .max ? rows : rows + 1)
      let records = found.prefix(rows)
      if output.json { return try output.write(["runs": .array(records.map(\.json))]) }
      guard !records.isEmpty else { return Terminal.note("there are no attempts; 'moai-flow run' starts them") }
      var table = TextTable("ID", "TASK", "AGENT", "PHASE", "TIME", "COST", "TITLE")
      for record in records {
        table.add([
          record.id, record.taskText, record.driver, record.phase.rawValue, record.timeText, record.cost.description,
          record.title,
        ])
      }
      try table.write()
      if found.count > rows { Terminal.note("older attempts follow; raise --limit to see them") }
    }
  }

  struct Show: TargetCommand {
    static let configuration = CommandConfiguration(
      commandName: "show", abstract: "Show an attempt's outcome, cost and latest changes.")

    @OptionGroup var argument: RunArgument
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var shared: TargetWithoutAgent
    var target: TargetOptions { shared.target }

    func run() async throws {
      if argument.run.contains("/"), (try? await argument.find(in: target)) == nil {
        return try SavedWork.show(argument.run, project: target.project, output: output)
      }
      let (record, folder) = try await argument.find(in: target)
      var (diff, offset) = (String?.none, 0)
      while case let page = folder.transcript(of: record.id, from: offset), page.next > offset {
        diff = page.entries.compactMap(TranscriptEntry.init).last { $0.kind == .diff }?.text ?? diff
        offset = page.next
      }
      // The saved work is newer than the last candidate, and blocked work never becomes a candidate.
      let git = try? ProjectRepository(project: target.project).git
      let saved = git.flatMap { try? SavedAttempt.list(of: record.task, using: $0) }?.first { $0.id == record.savedAs }
      if let saved, record.commit == nil {
        diff = try git?.run(["diff-tree", "-p", "--stat", "\(saved.commit)^", saved.commit])
      }
      if output.json {
        return try output.write(
          .object((record.json.objectValue ?? .empty).setting("diff", to: diff.map { StateValue($0) } ?? .null)))
      }
      let others = folder.list().filter { $0.task == record.task && $0.task != nil }
      var lines = FieldLines()
      lines.add("attempt", record.id)
      lines.add("task", "\(record.taskText) \(record.title.harmless)")
      lines.add("agent", record.driver.harmless)
      lines.add("phase", record.phase.rawValue)
      lines.add("outcome", record.outcome?.harmless)
      lines.add("saved as", saved?.id)
      lines.add("started", TimeText.text(record.startedAt))
      lines.add("time", record.timeText)
      lines.add("cost", record.cost.description)
      if others.count > 1 {
        lines.add("task cost", "\(others.reduce(Usage()) { $0.adding($1.cost.usage) }) in \(others.count) attempts")
      }
      for request in record.denied { lines.add("denied", request.harmless) }
      try lines.write()
      if let diff { try Terminal.write("\n" + RunsCommand.printable(diff).joined(separator: "\n")) }
    }
  }

  struct Transcript: TargetCommand {
    static let configuration = CommandConfiguration(
      commandName: "log", abstract: "Print an attempt's transcript: prompts, replies, tool calls and check output.",
      discussion: "With --json, prints one document per line.")

    @OptionGroup var argument: RunArgument
    @Flag(help: "Keep printing until the attempt ends.") var follow = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var shared: TargetWithoutAgent
    var target: TargetOptions { shared.target }

    func validate() throws { try target.refuseProjectForAttempts() }

    func run() async throws {
      let ((record, folder), command) = (try await argument.find(in: target), self)
      try await untilInterrupted(isEndless: follow) {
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

  struct SendMessage: TargetCommand {
    static let configuration = CommandConfiguration(
      commandName: "send", abstract: "Send a message to an attempt's agent.",
      discussion: "Claude Code and Codex read it after their current step. A shell command runs again with it.")

    @OptionGroup var argument: RunArgument
    @Argument(help: "The message.") var text: String
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func validate() throws {
      guard !text.allSatisfy(\.isWhitespace) else { throw ValidationError("the message cannot be empty") }
      try target.refuseProjectForAttempts()
    }

    func run() async throws {
      let record = try await argument.send(.message(text), in: target)
      try output.json ? output.write(record.json) : Terminal.write("Sent the message to attempt \(record.id).")
    }
  }

  struct Stop: TargetCommand {
    static let configuration = CommandConfiguration(
      commandName: "stop",
      abstract: "Stop the run or one attempt, and save the work.",
      discussion: """
        Without an argument, all active runs of the swarm stop as after Ctrl-C. If you stop one attempt, its task fails \
        until you retry it.
        """)

    @Argument(help: ArgumentHelp("An attempt's ID, or a task's number, name or ID.", valueName: "run")) var attempt:
      String?
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Target") var target: TargetOptions

    func run() async throws {
      guard let attempt else { return try await stopRuns() }
      let record = try await RunArgument.parse(["--", attempt]).send(.stop, in: target)
      try output.json ? output.write(record.json) : Terminal.write("Stopping attempt \(record.id).")
    }

    private func stopRuns() async throws {
      let agent = try target.requiredAgentName()
      let active = try await target.readingSwarm { try await target.runs(in: $0) }.filter { $0.phase == .running }
      guard !active.isEmpty else {
        throw Failure(.no, "no run is active; 'moai-flow runs report' shows the latest one")
      }
      for run in active {
        _ = try await target.writingSwarm {
          try await $0.messages(of: agent).send(to: "\(run.runner)", RunControl.stop.body(for: "\(run.number)"))
        }
        if !output.json { try Terminal.write("Stopping run \(run.number).") }
      }
      if output.json { try output.write(["runs": .array(active.map(\.json))]) }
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

extension TargetOptions {
  /// `--project` locates the attempts only if the swarm is on a hub, or is found through the project.
  fileprivate func refuseProjectForAttempts() throws {
    try refuse("--project", if: namedBy != nil && (try? hubURL()) == nil, "here, because the data folder is named")
  }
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
