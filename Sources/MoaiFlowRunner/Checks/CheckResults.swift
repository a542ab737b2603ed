import Synchronization

/// The results of the project's check that a run remembers, so that it does not check the same tip again and again.
final class CheckResults: Sendable {
  private struct State {
    /// The latest runs, oldest first.
    var runs: [(commit: ObjectID, run: CheckRun)] = []
    var running: [ObjectID] = []
    var confirmed: ObjectID?
    var redBaseline: (commit: ObjectID, failure: CommandFailure)?
  }

  private static let runLimit = 4 * RunnerLimits.slotCount

  private let state = Mutex(State())

  /// The failing commit on which a run with `--fix-baseline` has started.
  var redBaseline: (commit: ObjectID, failure: CommandFailure)? {
    get { state.withLock { $0.redBaseline } }
    set { state.withLock { $0.redBaseline = newValue } }
  }

  /// The last tip that passed again after a candidate on it had failed.
  var confirmed: ObjectID? {
    get { state.withLock { $0.confirmed } }
    set { state.withLock { $0.confirmed = newValue } }
  }

  /// Whether a recent check has printed counts of its tests.
  var hasCounts: Bool { state.withLock { $0.runs.contains { $0.run.tests.counts != nil } } }

  func latestRun(on commit: ObjectID) -> CheckRun? { state.withLock { $0.runs.last { $0.commit == commit }?.run } }

  func isRunning(on commit: ObjectID) -> Bool { state.withLock { $0.running.contains(commit) } }

  func recording(on commit: ObjectID, _ check: () throws -> CheckRun) rethrows -> CheckRun {
    state.withLock { $0.running.append(commit) }
    defer { state.withLock { $0.running.removeAll { $0 == commit } } }
    let run = try check()
    state.withLock { $0.runs = $0.runs.suffix(CheckResults.runLimit - 1) + [(commit, run)] }
    return run
  }
}
