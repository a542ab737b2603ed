import MoaiFlow
import Synchronization

/// One of a run's agents, and the state of its provider.
final class AgentAccount: Sendable {
  let choice: AgentChoice
  let driver: any AgentDriver
  let pause: SharedPause
  private let streak: Mutex<FailureStreak>

  init(_ choice: AgentChoice, settings: RunnerSettings, reader: StateReader) {
    self.choice = choice
    streak = Mutex(FailureStreak(of: "\(choice)"))
    var agents = settings.agents
    // A reviewer of another kind would not know the model.
    if !agents.choices.contains(where: { $0.name == choice.name }) { agents.model = nil }
    driver = choice.driver(agents)
    pause = SharedPause(account: choice.accountKey, length: settings.pause, reader: reader)
  }

  /// Starts or ends the pause that a turn's ending calls for.
  ///
  /// - Throws: ``AttemptAborted`` if the provider has failed too often.
  func learn(from ending: TurnEnding, of task: TaskID?, after elapsed: Duration, by agent: AgentID) async throws {
    switch ending {
    case .limitReached(let resetTime): try await pause.begin(.usageLimit, until: resetTime, by: agent)
    case .unavailable(let message): try await backOff(.outage, message, of: task, by: agent)
    case .rejected(let message): try await backOff(.rejection, message, of: task, by: agent)
    case .unanswered(let message): try await backOff(.noResponse, message, of: task, by: agent)
    // An error that the driver does not know may be a usage limit. A shell command has an exit code for that.
    case .failed where elapsed < RunnerLimits.quickFailure && choice.kind != .command:
      let isThird = streak.withLock { $0.recordQuickFailure() } % 3 == 0
      try await isThird ? pause.begin(.quickFailures, until: nil, by: agent) : pause.endProbe(by: agent)
    case .aborted, .cannotResume, .needsUser: break
    case .finished, .capReached, .failed:
      streak.withLock { $0.end() }
      try await pause.endProbe(by: agent)
    }
  }

  private func backOff(_ cause: SharedPause.Cause, _ message: String, of task: TaskID?, by agent: AgentID) async throws
  {
    guard try await pause.reason(includingProbe: false) == nil else { return }
    let error = message.oneLine(bytes: 300)
    switch streak.withLock({ $0.record(cause, error: error, of: task, at: .now) }) {
    case .pause(let duration): try await pause.begin(cause, error: error, for: duration, by: agent)
    case .stop(let reason): throw AttemptAborted(outcome: .halted(reason))
    }
  }
}
