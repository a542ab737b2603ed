import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowWorkspace
import Synchronization

/// Gives signs of life for an agent that thinks for minutes, and holds its leases for it.
final class AgentKeepAlive: Sendable {
  /// Silence after which others begin to doubt, in milliseconds. One that holds a task and calls no tool is stuck after 20 of them.
  private static let interval: Int64 = 30_000
  /// How often somebody looks whether it is time, in milliseconds. Shorter leases than three of these cannot be held.
  private static let tick: Int64 = 500
  /// How long leaving may take: some clients kill a server that has not ended two seconds after them.
  private static let farewell = Duration.seconds(1)
  /// How long a running shell command counts as activity. No hook reports the end of a command that the user declined.
  private static let commandLimit = Duration.seconds(3_600)

  private struct State {
    var calledAt = ContinuousClock.now
    /// Milliseconds of the shortest lease that is held.
    var shortestLease = Int64.max
    /// How many calls there were: what the hub said before one of them may not know its lease.
    var calls: Int64 = 0
    /// Whether it holds tasks, as the hub said last: then its calls are its progress.
    var holdsTasks = false
  }

  private let agent: AgentID
  private let swarm: HubSwarm
  private let presence: AgentPresence
  private let capabilities: [String]
  private let isEphemeral: Bool
  private let thinkLimit: Duration
  private let activity: ActivityLog
  private let state = Mutex(State())

  init(
    of agent: AgentID, in swarm: HubSwarm, capabilities: [String], isEphemeral: Bool, thinkLimit: Duration,
    activity: ActivityLog
  ) {
    (self.agent, self.swarm) = (agent, swarm)
    presence = swarm.presence(of: agent)
    self.capabilities = capabilities
    self.isEphemeral = isEphemeral
    self.thinkLimit = thinkLimit
    self.activity = activity
  }

  /// Registers the agent: its next incarnation begins.
  func begin() async throws(SwarmError) {
    var profile = AgentProfile.Change(heartbeatInterval: AgentKeepAlive.interval)
    if !capabilities.isEmpty { profile.capabilities = capabilities }
    if isEphemeral { profile.metadata = AgentProfile.ephemeralMetadata }
    try await presence.register(profile)
  }

  /// Takes the agent out of the swarm if it holds no task: those who come back for theirs find them.
  ///
  /// - Returns: false: it stays.
  func end() async -> Bool {
    let leaving = Task { [presence] in
      guard (try? await presence.heartbeat().leases.isEmpty) == true else { return false }
      return (try? await presence.unregister()) != nil
    }
    let limit = Task {
      // Nobody starts another hub for this.
      try? await Task.sleep(for: AgentKeepAlive.farewell)
      leaving.cancel()
    }
    defer { limit.cancel() }
    return await leaving.value
  }

  /// Notes that the agent works, and what it may hold from now on.
  func noteCall(_ arguments: StateValue) {
    let lease = arguments["lease_ms"]?.intValue
    state.withLock { state in
      state.calledAt = .now
      state.calls += 1
      if let lease { state.shortestLease = min(state.shortestLease, lease) }
    }
  }

  /// Until the calling task is cancelled. What fails is tried again.
  func goOn() async {
    async let staying: Void = swarm.stay(as: agent)
    await giveSigns()
    await staying
  }

  private func giveSigns() async {
    var quiet: Int64 = 0
    var lastActivity = activity.stamp
    var commandEnd: ContinuousClock.Instant?
    while (try? await Task.sleep(for: .milliseconds(AgentKeepAlive.tick))) != nil {
      // The session's hooks record its edits and shell commands, which count like calls of the swarm's tools.
      let stamp = activity.stamp
      let hasChanged = stamp != nil && stamp != lastActivity
      if hasChanged {
        (lastActivity, commandEnd) = (stamp, activity.isCommandRunning ? .now + AgentKeepAlive.commandLimit : nil)
      }
      if hasChanged || commandEnd.map({ $0 > .now }) ?? false {
        state.withLock { ($0.calledAt, $0.calls) = (.now, $0.calls + 1) }
      }
      quiet += AgentKeepAlive.tick
      let pause = min(AgentKeepAlive.interval, state.withLock { $0.shortestLease }) / 3
      guard quiet >= pause else { continue }
      quiet = 0
      do throws(SwarmError) {
        try await beat(pause: pause)
      } catch {
        // Somebody has let it go: it is here.
        if case .refused = error { try? await begin() }
      }
    }
  }

  private func beat(pause: Int64) async throws(SwarmError) {
    let (calls, holdsTasks, isActive) = state.withLock { ($0.calls, $0.holdsTasks, $0.calledAt + thinkLimit > .now) }
    let heartbeat = Heartbeat(progress: holdsTasks ? .int(calls) : nil)
    let status =
      isActive
      ? try await presence.renewLeases(with: heartbeat) { _ in pause } : try await presence.heartbeat(heartbeat)
    state.withLock { state in
      state.holdsTasks = !status.leases.isEmpty
      if state.calls == calls { state.shortestLease = status.leases.map(\.milliseconds).min() ?? .max }
    }
  }
}
