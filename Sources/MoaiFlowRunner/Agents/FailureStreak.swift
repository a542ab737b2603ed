import MoaiFlow

/// Counts an agent's failures since its provider last worked, and decides how long the run pauses.
struct FailureStreak {
  enum Verdict: Equatable {
    case pause(Duration)
    /// The text tells the user why.
    case stop(String)
  }

  /// The run pauses this often if the provider rejects the first request of each conversation. It then stops.
  private static let rejectionCount = 2
  private static let shortestPause = Duration.seconds(1)

  private let agent: String
  private var pauses: [SharedPause.Cause: Int] = [:]
  private var lastPause: SuspendingClock.Instant?
  private var quickFailures = 0
  /// The pauses that each task has caused without an outage. They outlast the streak, because other tasks can end it.
  private var pausesByTask: [TaskID?: Int] = [:]

  init(of agent: String) { self.agent = agent }

  /// Records a failure that costs the task no attempt.
  mutating func record(_ cause: SharedPause.Cause, error: String, of task: TaskID?, at now: SuspendingClock.Instant)
    -> Verdict
  {
    // Agents that fail together all arrive here before their pause is stored, and count once.
    if lastPause.map({ now - $0 >= FailureStreak.shortestPause }) ?? true { pauses[cause, default: 0] += 1 }
    lastPause = now
    if cause != .outage { pausesByTask[task, default: 0] += 1 }
    let count = pauses[cause] ?? 1
    let most = max(count, pausesByTask[task] ?? 0)
    if cause == .rejection, count > FailureStreak.rejectionCount || most > RunnerLimits.outageCount {
      let advice = "Correct the account or the model, and run the command again. If the task is the cause, cancel it"
      return .stop("the provider refuses the requests of \(agent) with \"\(error)\". \(advice)")
    }
    guard most <= RunnerLimits.outageCount else { return .stop("\(agent) failed \(most) times in a row: \(error)") }
    return .pause(RunnerLimits.firstBackoff * (1 << (count - 1)))
  }

  /// Records a failure shortly after the agent's start, and returns the number of those in the streak.
  mutating func recordQuickFailure() -> Int {
    quickFailures += 1
    return quickFailures
  }

  mutating func end() {
    pauses = [:]
    lastPause = nil
    quickFailures = 0
  }
}
