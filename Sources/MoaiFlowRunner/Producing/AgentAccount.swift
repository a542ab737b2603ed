import MoaiFlow
import Synchronization

/// One of a run's agents, and the state of its provider.
final class AgentAccount: Sendable {
  let choice: AgentChoice
  let driver: any AgentDriver
  let pause: SharedPause
  /// The outages and quick failures since the provider last worked. Those during one pause count once.
  private let streak = Mutex((outages: 0, quickFailures: 0))

  init(_ choice: AgentChoice, settings: RunnerSettings, reader: StateReader) {
    self.choice = choice
    var agents = settings.agents
    // A reviewer of another kind would not know the model.
    if !agents.choices.contains(where: { $0.name == choice.name }) { agents.model = nil }
    driver =
      choice.kind == .command
      ? ShellAgent(command: choice.text, settings: agents) : ClientAgent(choice: choice, settings: agents)
    pause = SharedPause(account: choice.accountKey, length: settings.pause, reader: reader)
  }

  /// Starts or ends the pause that a turn's ending calls for.
  ///
  /// - Throws: ``AttemptAborted`` if the provider has been unavailable too often.
  func learn(from ending: TurnEnding, after elapsed: Duration, by agent: AgentID) async throws {
    switch ending {
    case .limitReached(let resetTime): try await pause.begin(.usageLimit, until: resetTime, by: agent)
    case .unavailable(let message):
      guard try await pause.reason(includingProbe: false) == nil else { return }
      let count = streak.withLock { streak in
        streak.outages += 1
        return streak.outages
      }
      guard count <= RunnerLimits.outageCount else {
        throw AttemptAborted(
          outcome: .halted("\(choice) failed \(count) times in a row: \(message.oneLine(bytes: 300))"))
      }
      try await pause.begin(.outage, for: RunnerLimits.firstBackoff * (1 << (count - 1)), by: agent)
    // An error that the driver does not know may be a usage limit. A shell command has an exit code for that.
    case .failed where elapsed < RunnerLimits.quickFailure && choice.kind != .command:
      let isThird = streak.withLock { streak in
        streak.quickFailures += 1
        return streak.quickFailures % 3 == 0
      }
      try await isThird ? pause.begin(.quickFailures, until: nil, by: agent) : pause.endProbe(by: agent)
    case .aborted, .cannotResume, .needsUser: break
    case .finished, .capReached, .failed:
      streak.withLock { $0 = (0, 0) }
      try await pause.endProbe(by: agent)
    }
  }
}
