import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowWorkspace
import Synchronization

/// Sends heartbeats and renews leases for an agent whose model may think for minutes between tool calls.
///
/// Leases are renewed only while the agent was active within `thinkLimit`, so a stalled agent loses its tasks. Call
/// ``begin()``, run ``goOn()`` in a task, report each tool call to ``noteCall(_:)``, and finish with ``end()``.
final class AgentKeepAlive: Sendable {
  /// The declared heartbeat interval in milliseconds. A task holder that calls no tool for 20 intervals counts as
  /// stuck.
  private static let interval: Int64 = 30_000
  /// How often the loop runs, in milliseconds. Leases shorter than three ticks cannot be kept.
  private static let tick: Int64 = 500
  /// The timeout for unregistering. Some clients kill their MCP server two seconds after they disconnect.
  private static let farewell = Duration.seconds(1)
  /// How long a running shell command counts as activity. No hook reports the end of a command that the user declined.
  private static let commandLimit = Duration.seconds(3_600)

  private struct State {
    var calledAt = ContinuousClock.now
    /// The duration of the shortest lease that the agent holds, in milliseconds.
    var shortestLease = Int64.max
    /// The number of calls so far. A status from before the latest call may lack that call's lease.
    var calls: Int64 = 0
    /// Whether the last status listed a lease. If so, heartbeats report `calls` as progress.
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

  /// Registers the agent, which starts its next incarnation.
  func begin() async throws(SwarmError) {
    var profile = AgentProfile.Change(heartbeatInterval: AgentKeepAlive.interval)
    if !capabilities.isEmpty { profile.capabilities = capabilities }
    if isEphemeral { profile.metadata = AgentProfile.ephemeralMetadata }
    try await presence.register(profile)
  }

  /// Unregisters the agent unless it holds tasks, which it can resume when it reconnects.
  ///
  /// - Returns: false if the agent stays registered.
  func end() async -> Bool {
    let leaving = Task { [presence] in
      guard (try? await presence.heartbeat().leases.isEmpty) == true else { return false }
      return (try? await presence.unregister()) != nil
    }
    let limit = Task {
      // Give up quickly, because no new hub is started just for this.
      try? await Task.sleep(for: AgentKeepAlive.farewell)
      leaving.cancel()
    }
    defer { limit.cancel() }
    return await leaving.value
  }

  /// Records a tool call as activity, along with the lease duration that it asks for.
  func noteCall(_ arguments: StateValue) {
    let lease = arguments["lease_ms"]?.intValue
    state.withLock { state in
      state.calledAt = .now
      state.calls += 1
      if let lease { state.shortestLease = min(state.shortestLease, lease) }
    }
  }

  /// Runs until the calling task is cancelled. Failures are retried.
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
        // The agent was unregistered while it is still running.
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
