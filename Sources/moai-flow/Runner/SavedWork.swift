import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner
import MoaiFlowWorkspace

/// The subcommands of `moai-flow runs` for the saved work of attempts that did not land.
enum SavedWork {
  struct Location: ParsableArguments {
    @Option(help: "A folder in the project (default: the current folder).", completion: .directory)
    var project: String?
  }

  private static let idHelp: ArgumentHelp = "An attempt's ID, or a task's number, name or ID for its latest attempt."

  /// The full ID of a task that is given by its number or name, or the saved work of an attempt such as `r7`.
  /// Any other text is returned as it is.
  private static func expanding(_ id: String, _ location: Location) async -> String {
    let target = try? TargetOptions.parse(location.project.map { ["--project", $0] } ?? [])
    if let target, let saved = try? AttemptFolder(of: target).record(of: id)?.savedAs { return saved }
    return (try? await target?.readingSwarm { try await $0.tasks.id(of: id)?.description }) ?? id
  }

  /// The attempts that an ID names, oldest first.
  private static func attempts(_ id: String, in repository: ProjectRepository) throws -> [SavedAttempt] {
    let attempts = try SavedAttempt.list(using: repository.git).filter { $0.id == id || $0.task == id }
    guard !attempts.isEmpty else {
      throw Failure(.no, "there is no saved attempt '\(id)'; see 'moai-flow runs saved'")
    }
    return attempts
  }

  struct Saved: ParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "saved",
      abstract: "List the saved work of attempts that did not land, oldest first.",
      discussion: "The work stays under refs/moai/attempts/ in the project's repository until you prune it.")

    @OptionGroup var output: OutputOptions
    @OptionGroup var location: Location

    func run() throws {
      let repository = try ProjectRepository(project: location.project)
      let attempts = try SavedAttempt.list(using: repository.git)
      let folders = (try? SlotFolder(for: repository).keptFolders) ?? []
      if output.json {
        return try output.write([
          "attempts": .array(attempts.map(\.json)), "kept_folders": .array(folders.map { StateValue($0) }),
        ])
      }
      var table = TextTable("ID", "SAVED", "TASK", "OUTCOME")
      for attempt in attempts {
        table.add([attempt.id, attempt.timeText, attempt.title.harmless, attempt.note.harmless])
      }
      if attempts.isEmpty { Terminal.note("there are no saved attempts") } else { try table.write() }
      for folder in folders { Terminal.note("files that git could not store are in \(folder)") }
    }
  }

  /// Shows how an attempt ended, and its changes.
  static func show(_ id: String, project: String?, output: OutputOptions) throws {
    let repository = try ProjectRepository(project: project)
    for attempt in try attempts(id, in: repository).suffix(1) {
      if output.json { return try output.write(attempt.json) }
      var lines = FieldLines()
      lines.add("id", attempt.id)
      lines.add("task", attempt.title.harmless)
      lines.add("saved", attempt.timeText)
      lines.add("outcome", attempt.note.harmless)
      lines.add("commit", attempt.commit)
      try lines.write()
      let diff = try repository.git.output(["diff-tree", "-p", "--stat", "\(attempt.commit)^", attempt.commit])
      try Terminal.write("")
      guard Terminal.isInteractive else { return try Terminal.write(diff.bytes) }
      // Files may contain escape sequences.
      for line in diff.text.split(separator: "\n", omittingEmptySubsequences: false) {
        try Terminal.write(line.replacingOccurrences(of: "\t", with: "    ").harmless)
      }
    }
  }

  struct Restore: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "restore",
      abstract: "Create a branch with an attempt's work.",
      discussion: "Your current branch and working tree are not changed.")

    @Argument(help: idHelp) var id: String

    @Option(help: "The name of the new branch (default: moai/restored/ID).")
    var branch: String?

    @OptionGroup var output: OutputOptions
    @OptionGroup var location: Location

    func run() async throws {
      let repository = try ProjectRepository(project: location.project)
      for attempt in try attempts(await expanding(id, location), in: repository).suffix(1) {
        let name = branch ?? "moai/restored/\(attempt.id)"
        try repository.requireValidBranchName(name, option: "--branch")
        guard try repository.commit(named: "refs/heads/\(name)") == nil else {
          throw Failure(.no, "the branch \(name) already exists; choose another name with --branch")
        }
        try repository.git.run(["update-ref", "refs/heads/\(name)", attempt.commit, ""])
        if output.json { return try output.write(["branch": StateValue(name), "commit": StateValue(attempt.commit)]) }
        try Terminal.write("Created the branch \(name). To continue the work: git switch \(ShellWord.quoted(name))")
      }
    }
  }

  struct Prune: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "prune",
      abstract: "Delete saved attempts.", discussion: "Git frees their disk space in a later 'git gc'.")

    @Argument(help: "The IDs of attempts, or of tasks for all their attempts.")
    var ids: [String] = []

    @Option(help: ArgumentHelp("Delete the attempts that are older than this, such as 30d.", valueName: "duration"))
    var olderThan: String?

    @Flag(help: "Delete all saved attempts.")
    var all = false

    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions
    @OptionGroup var location: Location

    func validate() throws {
      guard [!ids.isEmpty, olderThan != nil, all].count(where: \.self) == 1 else {
        throw ValidationError("give either IDs, --older-than or --all")
      }
    }

    func run() async throws {
      let repository = try ProjectRepository(project: location.project)
      var ids: [String] = []
      for id in self.ids { ids.append(await expanding(id, location)) }
      for id in ids { _ = try attempts(id, in: repository) }
      let age = try olderThan.map { try DurationText.milliseconds($0, of: "--older-than") }
      let now = Int64(Date().timeIntervalSince1970 * 1_000)
      let chosen = try SavedAttempt.list(using: repository.git).filter { attempt in
        all || ids.contains(attempt.id) || ids.contains(attempt.task)
          || age.map { attempt.time * 1_000 <= now - $0 } == true
      }
      let count = "\(chosen.count) saved \(chosen.count == 1 ? "attempt" : "attempts")"
      guard try chosen.isEmpty || confirmation.isGiven(for: "Delete \(count)?", doing: "deleting \(count)") else {
        throw Failure(.no, "nothing was deleted")
      }
      try SavedAttempt.delete(chosen, using: repository.git)
      if output.json { return try output.write(["deleted": .array(chosen.map(\.json))]) }
      try Terminal.write("Deleted \(count).")
    }
  }
}

extension SavedAttempt {
  fileprivate var timeText: String { TimeText.text(time * 1_000) }

  fileprivate var json: StateValue {
    [
      "id": StateValue(id), "task_id": StateValue(task), "title": StateValue(title), "outcome": StateValue(note),
      "commit": StateValue(commit), "saved_at": StateValue(timeText),
    ]
  }
}
