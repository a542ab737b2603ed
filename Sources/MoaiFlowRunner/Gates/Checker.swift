import MoaiFlow

/// Runs checks for an attempt, repeats those that fail, and reports the flaky ones.
struct Checker: Sendable {
  let attempt: Attempt
  let builder: CandidateBuilder

  private var settings: RunnerSettings { attempt.project.settings }
  private var results: CheckResults { attempt.site.results }

  func checkProject(on commit: ObjectID) async throws -> Verdict {
    if let run = results.latestRun(on: commit), run.failure == nil { return .passed }
    return try await run(settings.check, as: .check, on: commit)
  }

  /// Also compares the tests that ran with those on the candidate's parent.
  func checkProject(on candidate: Candidate) async throws -> Verdict {
    let verdict = try await checkProject(on: candidate.commit)
    if case .failed = verdict { return verdict }
    guard !candidate.changes.isEmpty, let after = results.latestRun(on: candidate.commit)?.tests else { return verdict }
    // Without any sign of test results, a second check would only cost time.
    let mayRun = after.counts != nil || !after.failures.isEmpty || results.hasCounts || settings.protectsTests
    guard let before = try await tests(on: candidate.merge.tip, mayRun: mayRun),
      let finding = after.weakness(comparedTo: before, added: candidate.tests.growth)
    else { return verdict }
    return .weakened(finding: finding, needsApproval: settings.protectsTests)
  }

  /// - Parameter mayRun: whether to check a tip that this process has not seen, for example because another runner landed it.
  private func tests(on tip: ObjectID, mayRun: Bool) async throws -> TestResults? {
    // With parallel checks, the parent's check may still run. `--timeout` bounds it.
    while mayRun, results.isRunning(on: tip) {
      try attempt.stop.throwIfRaised()
      if attempt.ticket.isSuperseded { throw CommandRunner.Superseded() }
      try await Task.sleep(for: .milliseconds(100))
    }
    if mayRun, results.latestRun(on: tip) == nil {
      _ = try await onThread { try runOnce(settings.check, as: .check, on: tip, place: " before this work") }
    }
    return results.latestRun(on: tip)?.tests
  }

  /// Finds out whether a failure is caused by the machine or the target, and not by the work.
  func checkTarget(_ tip: ObjectID, mayReuseResult: Bool) async throws -> Verdict {
    if results.redBaseline?.commit == tip || mayReuseResult && results.confirmed == tip { return .passed }
    let verdict = try await run(settings.check, as: .check, on: tip, place: " on the target branch, without this work")
    if case .failed(let failure) = verdict {
      return .failed(try await onThread { builder.namingMissingFiles(in: failure) })
    }
    results.confirmed = tip
    return verdict
  }

  func run(_ command: String, as gate: Gate, on commit: ObjectID, place: String = "") async throws -> Verdict {
    let verdict = try await onThread {
      try Verdict.ofCheck(retries: settings.checkRetries) { try runOnce(command, as: gate, on: commit, place: place) }
    }
    switch verdict {
    case .failed(let failure): attempt.progress.note(failure, of: "\(attempt.title): \(gate)\(place)")
    case .flaky(let failure):
      let finding = Checker.finding(about: failure, of: gate, on: commit)
      attempt.progress.note("\(attempt.title): \(finding) (output in \(failure.log))")
      attempt.task?.record { $0.flakes = $0.flakes.suffix(RunnerLimits.listLength - 1) + [finding] }
    default: break
    }
    return verdict
  }

  static func finding(about flake: CommandFailure, of gate: Gate, on commit: ObjectID) -> String {
    "\(gate.description.sentenceCased) was flaky: it \(flake.summary) on \(commit.abbreviated), and then passed"
  }

  /// Blocks until the command has ended.
  func runOnce(_ command: String, as gate: Gate, on commit: ObjectID, place: String) throws -> CommandFailure? {
    attempt.log.add(.note, "Checking \(commit.abbreviated)\(gate == .check ? "" : " with \(gate)")\(place).")
    func check() throws -> CheckRun { try builder.check(commit, with: command) }
    let run = try gate == .check ? results.recording(on: commit, check) : check()
    let counts = run.tests.counts.map { " (\($0))" } ?? ""
    attempt.log.add(.note, "The check \(run.failure?.summary ?? "passed")\(place)\(counts).")
    return run.failure
  }
}
