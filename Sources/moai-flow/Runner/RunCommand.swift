import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowRunner
import MoaiFlowWorkspace

/// `moai-flow run`: starts an agent for each task, and lands its work.
struct RunCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "run",
    abstract: "Run an agent for each task, and land the work that passes a check.",
    discussion: """
      The agent is a shell command. It runs in its own clone and reads the task from standard input. Exit code 0 submits \
      its changes. Exit code 75 reports the provider's usage limit, and pauses the run.

      Each task becomes one commit on the target branch, after the check has passed on exactly that commit. A conflict or \
      a failed check goes back to the agent. Work that does not land is saved; see 'moai-flow attempts'. Your branch and \
      working tree are not changed.

      Exits with 0 if all tasks are completed, and with 1 if some are not. Options are also read from moai-run.json.

      Example:
        moai-flow tasks add 'Fix the login form' --agent me
        moai-flow run --command 'sh agent.sh' --check 'make test'
      """)

  @Option(help: "The shell command that works on a task.")
  var command: String?

  @Option(help: ArgumentHelp("How many tasks to work on at once (default: 3).", valueName: "count"))
  var jobs: Int?

  @Option(
    help: ArgumentHelp("How often work may go back to the agent in one attempt (default: 3).", valueName: "count"))
  var rounds: Int?

  @Option(help: ArgumentHelp("How long to pause after exit code 75 (default: 15m).", valueName: "duration"))
  var pause: String?

  @Option(help: ArgumentHelp("Also take tasks that require this capability. Can be repeated.", valueName: "name"))
  var capability: [String] = []

  @Flag(help: "Keep waiting for new tasks.")
  var watch = false

  @Flag(help: "Save the options to moai-run.json, and exit.")
  var save = false

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Landing") var landing: LandingOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let repository = try ProjectRepository(project: target.project)
    let options = try mergedOptions(in: repository)
    var settings = try RunnerSettings(options)
    if save { return try save(options, settings, in: repository) }
    guard let command = options[.command]?.stringValue, !command.allSatisfy(\.isWhitespace) else {
      throw Failure(.usage, "--command is missing; give the shell command that works on a task")
    }
    settings.namePrefix = try target.agentName()?.description ?? settings.namePrefix
    try RunnerHub.requireProjectSwarm(target)
    let project = try RunnerProject(repository, settings: settings, command: command)
    let hub = try await RunnerHub(target)
    defer { withExtendedLifetime(hub) {} }

    let progress = RunProgress()
    progress.note(
      "Running \(ShellWord.quoted(command)). Work that passes \(ShellWord.quoted(settings.check)) lands on \(settings.branch)."
    )
    if let warning = try project.warningAboutHead() { progress.note(warning) }
    let agent = ShellAgent(command: command, environment: hub.environment)
    let runner = Runner(project: project, agent: agent, swarm: hub.swarm.state, progress: progress)
    let report = await RunDisplay.showing(progress, output: output, interrupt: runner.interrupt) {
      await runner.run(watching: watch)
    }
    let summary = RunSummary(report: report, settings: settings)
    if output.json {
      try output.write(summary.json)
    } else {
      try Terminal.write(summary.lines.map(\.harmless).joined(separator: "\n"))
    }
    if case .halted(let reason) = report.ending { throw Failure(.no, "the run stopped: \(reason)") }
    if report.unfinished?.isEmpty != true { throw ExitCode(Failure.Status.no.rawValue) }
  }

  private func mergedOptions(in repository: ProjectRepository) throws -> OptionsFile {
    var options = try landing.merged(in: repository)
    options.override(.command, with: command.map { StateValue($0) })
    options.override(.jobs, with: jobs.map { StateValue($0) })
    options.override(.rounds, with: rounds.map { StateValue($0) })
    options.override(.pause, with: pause.map { StateValue($0) })
    options.override(.capability, with: .array(capability.map { StateValue($0) }))
    return options
  }

  private func save(_ options: OptionsFile, _ settings: RunnerSettings, in repository: ProjectRepository) throws {
    try settings.validate()
    try repository.requireValidBranchName(settings.branch, option: "--into")
    guard settings.remote?.hasPrefix("http") != true || settings.remote == settings.remote?.withoutCredentials else {
      throw Failure(.usage, "--remote contains credentials, which must not be saved; use a git credential helper")
    }
    let path = PathName.of(OptionsFile.name, in: repository.checkout.root)
    do {
      try (PrettyJSON.text(options.json, width: 80) + "\n").write(toFile: path, atomically: true, encoding: .utf8)
    } catch {
      throw Failure(.engine, "cannot write \(path)")
    }
    try Terminal.write("Saved the options to \(path)")
  }
}
