import MoaiCRDT

extension SwarmCoordinator {
  /// Creates a coordinator with a kind of topology, such as `.ring`. The center is the first agent by name.
  public init(topology: TopologyPlan.Kind, clock: any Clock<Duration> = .continuous) {
    self.init(topology: TopologyPlan(topology), clock: clock)
  }

  /// The links between the agents that have a session. If an agent leaves, the others close the gap.
  ///
  /// A swarm's own coordinator follows the topology in the swarm's settings.
  public var topology: Topology {
    get async { Topology(await swarm?.topologyPlan ?? plan, of: agents()) }
  }

  /// Sends a value to the agents that are linked with `sender`. They receive it as ``AgentMessage/data(_:from:)``.
  ///
  /// - Returns: the neighbours that could not be reached, with the reasons.
  /// - Throws: `.unknownAgent` if the sender has no session.
  @discardableResult
  public func send(_ value: StateValue, toNeighboursOf sender: AgentID) async throws(CoordinatorError)
    -> [AgentID: CoordinatorError]
  {
    let links = await topology
    guard links.contains(sender) else { throw .unknownAgent(sender) }
    var failures: [AgentID: CoordinatorError] = [:]
    for neighbour in links.neighbours(of: sender) {
      do { try send(.data(value, from: sender), to: neighbour) } catch { failures[neighbour] = error }
    }
    return failures
  }
}

extension Swarm {
  fileprivate var topologyPlan: TopologyPlan { machine.core.settings.settings.topology }
}
