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
        if let fresh = try trial.tryCheck() {
          let output = try trial.builder.clean.disposableFiles()
          try trial.tryBrokenCode()
          try trial.tryReusedClone(expecting: fresh, and: output)
        }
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
    CommandOutput.excerpt(of: failure).forEach(report)
    project.notes.forEach(report)
    let access =
      project.sandbox == nil
      ? "" : ". If the sandbox hides something that it needs, pass --allow-path, --allow-host or --env"
    let advice = failure.advice.map { "\($0); otherwise " } ?? ""
    return WorkspaceError(.refused, "\(failure.text(about: subject)); \(advice)\(remedy)\(access)")
  }

  private func tryPrograms() throws {
    try builder.clean.discard()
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

  private func checkGoodCode() throws -> CheckRun {
    var run = CheckRun()
    _ = try Verdict.ofCheck(retries: project.settings.checkRetries) {
      run = try builder.check(commit, with: project.settings.check)
      return run.failure
    }
    return run
  }

  /// Returns nil if the check fails, and the agents are to repair it.
  private func tryCheck() throws -> TestResults? {
    let settings = project.settings
    report("Running the \(settings.setup == nil ? "" : "setup and the ")check in a clone of \(project.base.label).")
    let run = try checkGoodCode()
    guard let failure = run.failure else {
      report("The check passes\(run.tests.counts.map { " (\($0))" } ?? "").")
      return run.tests
    }
    if settings.fixesBaseline { return nil }
    throw problem(
      builder.namingMissingFiles(in: failure), of: "the check",
      remedy: "correct --setup or --check, or pass --fix-baseline to have an agent repair the tests")
  }

  /// Adds a syntax error to every source file that is neither a test nor a part of the build. The check must notice.
  private func tryBrokenCode() throws {
    let git = stage.git
    var sources = try git.output(["ls-tree", "-r", "-z", commit]).fields.filter { entry in
      let path = entry.afterTab
      return entry.hasPrefix("100") && TrialRun.sourceExtensions.contains(path.split(separator: ".").last)
        && !project.settings.check.contains(path)
        && !["test", "spec", "setup.py", "config", "package.swift", "build.rs"].contains {
          path.lowercased().contains($0)
        }
    }
    // In a monorepo, the tests of another folder must not pass for those of this one.
    let start = project.repository.startFolder
    let hasOwnSources = sources.contains { $0.afterTab.hasPrefix("\(start)/") }
    if hasOwnSources { sources.removeAll { !$0.afterTab.hasPrefix("\(start)/") } }
    guard !sources.isEmpty, project.settings.check != "true" else { return }
    let blob = try git.run(["hash-object", "-w", "--stdin"], input: Array(")( this file is broken on purpose\n".utf8))
    try git.run(
      ["update-index", "-z", "--index-info"],
      input: sources.map { "\($0.prefix(6)) \(blob)\t\($0.afterTab)" }.nulSeparated)
    let broken = try git.run([
      "commit-tree", "--no-gpg-sign", "-m", "Break the code", "-p", commit, try git.run(["write-tree"]),
    ])
    guard try builder.check(broken, with: project.settings.check).failure != nil else {
      let place = hasOwnSources ? " in \(start.harmless)" : ""
      throw WorkspaceError(
        .refused,
        "the check also passes when the source files\(place) have syntax errors, so it does not test the clone's code; it may test another folder, an installed copy or your checkout. Install the project with --setup, or change --check"
      )
    }
    report("The check catches code that was broken on purpose, as it should.")
  }

  /// Every later check runs in a reused clone, so it must give the same result there.
  ///
  /// - Parameter output: the untracked files that the first check left behind.
  private func tryReusedClone(expecting fresh: TestResults, and output: [String]) throws {
    let run = try checkGoodCode()
    guard run.failure != nil || run.tests.weakness(comparedTo: fresh) != nil else {
      return report("The check gives the same result in a reused clone.")
    }
    let lost = output.filter { PrivateFiles.status(of: PathName.of($0, in: stage.folder)) == nil }
    let remedy =
      lost.isEmpty
      ? "make --setup rebuild what the check needs, or remove --cache"
      : "\(lost.summarized.harmless) was not rebuilt, so build it in --setup, or remove --cache"
    if let failure = run.failure {
      throw problem(failure, of: "the check passed in a fresh clone, but in a reused one it", remedy: remedy)
    }
    throw WorkspaceError(
      .refused,
      "the check proves less in a reused clone (\(run.tests.summary)) than in a fresh one (\(fresh.summary)); \(remedy)"
    )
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
