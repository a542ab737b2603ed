import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowRunner
import MoaiFlowWorkspace

/// Proposes, tries and saves the options of `run`.
struct FirstRun {
  let repository: ProjectRepository
  let fixesBaseline: Bool

  func settings(_ options: OptionsFile) throws -> RunnerSettings {
    var settings = try RunnerSettings(options)
    settings.agents = try AgentSettings(options)
    settings.fixesBaseline = fixesBaseline
    try settings.validate()
    return settings
  }

  /// Whether a person can answer. A background job would be suspended if it read the terminal.
  private var canAsk: Bool { Terminal.isInteractive && tcgetpgrp(STDIN_FILENO) == getpgrp() }

  /// Whether to propose options. A script that names an agent and a check runs with exactly its own options.
  func isNeeded(for options: OptionsFile, isAccepted: Bool) -> Bool {
    let hasSaved = FileKind(at: PathName.of(OptionsFile.name, in: repository.checkout.root)) != .none
    return !options.isComplete || !hasSaved && (isAccepted || canAsk)
  }

  func propose(_ options: OptionsFile) throws -> OptionsFile {
    let proposal = try options.proposal(for: repository)
    Terminal.note("Proposed options for this project:")
    for line in proposal.lines { Terminal.note("  \(line)") }
    Terminal.note(try settings(proposal).checkFolderText)
    for line in try settings(proposal).agents.billingTexts(in: ProcessInfo.processInfo.environment) {
      Terminal.note(line)
    }
    if !Bubblewrap.isSupported(in: ProcessInfo.processInfo.environment) {
      Terminal.note(
        "This system has no --sandbox. The setup, the check and commit hooks run the agent's code with access to all "
          + "your files, credentials and network.")
      let agents = try settings(proposal).agents
      for choice in agents.choices {
        Terminal.note(agents.permissionText(of: choice, in: ProcessInfo.processInfo.environment))
      }
    }
    return proposal
  }

  /// Returns the options after the user has accepted them and they have passed a trial.
  func complete(_ options: OptionsFile, isAccepted: Bool) async throws -> OptionsFile {
    let proposal = try propose(options)
    if !isAccepted {
      guard Terminal.isInteractive, isatty(STDIN_FILENO) == 1 else {
        throw Failure(
          .usage, "nothing was started; to accept these options, add --yes, or to change one, pass it yourself")
      }
      print("Try these options, save them to \(OptionsFile.name), and start? [Y/n] ", terminator: "")
      fflush(nil)
      guard ["", "y", "yes"].contains(readLine()?.lowercased()) else {
        throw Failure(
          .no, "nothing was started; to change an option, pass it yourself, and the others stay as proposed")
      }
    }
    try await trial(of: proposal)
    Terminal.note(try save(proposal))
    return proposal
  }

  func trial(of options: OptionsFile) async throws {
    let settings = try settings(options)
    try settings.agents.requirePrograms(in: ProcessInfo.processInfo.environment)
    let project = try RunnerProject(repository, settings: settings, createsTarget: false)
    try await TrialRun.perform(in: project) { Terminal.note($0) }
  }

  /// `--dry-run`. Without an agent and a check, there is nothing to try, which is not an error.
  func preview(_ options: OptionsFile, isAccepted: Bool) async throws {
    var options = options
    if !isNeeded(for: options, isAccepted: isAccepted) {
      Terminal.note(try settings(options).checkFolderText)
      for line in try settings(options).agents.billingTexts(in: ProcessInfo.processInfo.environment) {
        Terminal.note(line)
      }
    } else {
      do { options = try propose(options) } catch {
        return Terminal.note("No trial was run: \(Failure(error).message).")
      }
    }
    try await trial(of: options)
  }

  /// Returns a message for the user.
  func save(_ options: OptionsFile) throws -> String {
    let settings = try settings(options)
    try repository.requireValidBranchName(settings.branch, option: "--into")
    guard settings.remote?.hasPrefix("http") != true || settings.remote == settings.remote?.withoutCredentials else {
      throw Failure(.usage, "--remote contains credentials, which must not be saved; use a git credential helper")
    }
    let path = PathName.of(OptionsFile.name, in: repository.checkout.root)
    do {
      try (PrettyJSON.text(options.json, width: 80) + "\n").write(toFile: path, atomically: true, encoding: .utf8)
    } catch {
      throw Failure(.engine, "cannot write \(path); check its folder's permissions and the free disk space")
    }
    return "Saved the options to \(path)"
  }
}
