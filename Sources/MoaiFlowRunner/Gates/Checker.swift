import MoaiFlow
import Synchronization

/// The results of the project's check that a run remembers, so that it does not check the same tip again and again.
final class CheckResults: Sendable {
  fileprivate struct State {
    var passed: [ObjectID] = []
    /// The last tip that passed again after a candidate on it had failed.
    var confirmed: ObjectID?
    var redBaseline: (commit: ObjectID, failure: CommandFailure)?
  }

  fileprivate let state = Mutex(State())

  /// The failing commit on which a run with `--fix-baseline` has started.
  var redBaseline: (commit: ObjectID, failure: CommandFailure)? {
    get { state.withLock { $0.redBaseline } }
    set { state.withLock { $0.redBaseline = newValue } }
  }
}

/// Runs checks for an attempt, repeats those that fail, and reports the flaky ones.
struct Checker: Sendable {
  let attempt: Attempt
  let builder: CandidateBuilder

  private var settings: RunnerSettings { attempt.project.settings }
  private var results: CheckResults { attempt.site.results }

  func checkProject(on commit: ObjectID) async throws -> Verdict {
    if results.state.withLock({ $0.passed.contains(commit) }) { return .passed }
    let verdict = try await run(settings.check, as: .check, on: commit)
    if case .failed = verdict { return verdict }
    results.state.withLock { $0.passed = $0.passed.suffix(RunnerLimits.slotCount) + [commit] }
    return verdict
  }

  /// Finds out whether a failure is caused by the machine or the target, and not by the work.
  func checkTarget(_ tip: ObjectID, mayReuseResult: Bool) async throws -> Verdict {
    if results.state.withLock({ $0.redBaseline?.commit == tip || mayReuseResult && $0.confirmed == tip }) {
      return .passed
    }
    let verdict = try await run(settings.check, as: .check, on: tip, place: " on the target branch, without this work")
    if case .failed = verdict { return verdict }
    results.state.withLock { $0.confirmed = tip }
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
    let failure = try builder.check(commit, with: command)
    attempt.log.add(.note, "The check \(failure?.summary ?? "passed")\(place).")
    return failure
  }
}
