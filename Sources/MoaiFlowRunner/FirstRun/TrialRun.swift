import MoaiFlow
import MoaiFlowWorkspace

/// Tries everything that a run needs except its agents, so that problems appear before money is spent.
package struct TrialRun: Sendable {
  private static let sourceExtensions: Set<Substring?> = [
    "py", "js", "mjs", "cjs", "jsx", "ts", "tsx", "rs", "go", "swift", "c", "cc", "cpp", "h", "hpp", "java", "kt", "rb",
  ]

  private let project: RunnerProject
  private let slot: Slot
  private let commands: CommandRunner
  private let report: @Sendable (String) -> Void
  private var commit: ObjectID { project.base.commit }
  private var stage: Checkout { Checkout(named: "stage", in: slot, of: project) }
  private var builder: CandidateBuilder { CandidateBuilder(in: slot, of: project, commands: commands) }

  package static func perform(in project: RunnerProject, report: @escaping @Sendable (String) -> Void) async throws {
    let slot = try project.slots.acquire(among: SlotFolder.clones)
    let commands = project.commands(in: slot, logName: "trial", stop: StopSignal(waking: Wakeup()))
    let trial = TrialRun(project: project, slot: slot, commands: commands, report: report)
    do {
      try await onThread {
        try trial.tryPrograms()
        if try trial.tryCheck() { try trial.tryBrokenCode() }
        try trial.stage.requireWorkingFilters()
        try trial.tryHooks()
      }
    } catch let aborted as AttemptAborted {
      throw WorkspaceError(.refused, aborted.outcome.description)
    }
    if project.settings.remote != nil {
      report("The remote accepts an atomic push. A rule that protects \(project.target.name) cannot be tested.")
    }
  }

  private func problem(_ failure: CommandFailure, of subject: String, remedy: String) -> WorkspaceError {
    for line in BoundedLog.excerpt(of: failure.log, bytes: 1_500).split(whereSeparator: \.isNewline).suffix(12) {
      report("  | \(line)")
    }
    project.notes.forEach(report)
    let access =
      project.sandbox == nil
      ? "" : ". If the sandbox hides something that it needs, pass --allow-path, --allow-host or --env"
    return WorkspaceError(.refused, "\(failure.text(about: subject)); \(remedy)\(access)")
  }

  private func tryPrograms() throws {
    try stage.reset(to: commit, head: commit, deleting: .everything(except: project.settings.cached))
    guard project.sandbox != nil else { return }
    let clients = project.settings.agents.allChoices.filter { $0.kind == .claude || $0.kind == .codex }.map(\.name)
    for name in ["git"] + clients {
      if let failure = try commands.run([name, "--version"], in: stage.folder, as: "start").failure {
        throw problem(failure, of: "in the sandbox, \(name)", remedy: "check its installation")
      }
    }
    report("The sandbox starts.")
  }

  /// Returns whether the check passes.
  private func tryCheck() throws -> Bool {
    let settings = project.settings
    report("Running the \(settings.setup == nil ? "" : "setup and the ")check in a clone of \(project.base.label).")
    guard
      case .failed(let failure) = try Verdict.ofCheck(
        retries: settings.checkRetries, { try builder.check(commit, with: settings.check) })
    else {
      report("The check passes.")
      return true
    }
    if settings.fixesBaseline { return false }
    throw problem(
      failure, of: "the check",
      remedy: "correct --setup or --check, or pass --fix-baseline to have an agent repair the tests")
  }

  /// Adds a syntax error to every source file that is neither a test nor a part of the build. The check must notice.
  private func tryBrokenCode() throws {
    let git = stage.git
    let sources = try git.output(["ls-tree", "-r", "-z", commit]).fields.filter { entry in
      let path = entry.afterTab
      return entry.hasPrefix("100") && TrialRun.sourceExtensions.contains(path.split(separator: ".").last)
        && !project.settings.check.contains(path)
        && !["test", "spec", "setup.py", "config", "package.swift", "build.rs"].contains {
          path.lowercased().contains($0)
        }
    }
    guard !sources.isEmpty, project.settings.check != "true" else { return }
    let blob = try git.run(["hash-object", "-w", "--stdin"], input: Array(")( this file is broken on purpose\n".utf8))
    try git.run(
      ["update-index", "-z", "--index-info"],
      input: sources.map { "\($0.prefix(6)) \(blob)\t\($0.afterTab)" }.nulSeparated)
    let broken = try git.run([
      "commit-tree", "--no-gpg-sign", "-m", "Break the code", "-p", commit, try git.run(["write-tree"]),
    ])
    guard try builder.check(broken, with: project.settings.check) != nil else {
      throw WorkspaceError(
        .refused,
        "the check also passes when the source files have syntax errors, so it does not test the clone's code; it may use an installed copy or your checkout. Install the project with --setup, or change --check"
      )
    }
    report("The check fails on broken code, so it sees the clone.")
  }

  private func tryHooks() throws {
    guard project.template.hooksFolder != nil else { return }
    let git = stage.git
    // A hook that has rules for messages has probably accepted the last one.
    var message = CommitMessage(text: "chore: try the commit hooks", source: commit)
    message.fallbackSubject = try git.run(["log", "-1", "--no-merges", "--format=%s", commit, "--"])
    let merge = Merge(tip: commit, tree: try git.tree(of: commit))
    if case .rejected(_, let failure) = try Committer(stage: stage, project: project, commands: commands).commit(
      merge, message: message)
    {
      throw problem(
        failure, of: "a commit hook", remedy: "install its tools with --setup, or skip the hooks with --no-verify")
    }
    report("The commit hooks accept a commit.")
  }
}
