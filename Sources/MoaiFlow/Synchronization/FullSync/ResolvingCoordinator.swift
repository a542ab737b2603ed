/// A coordinator together with a full sync's strategy for a new key.
///
/// `SwarmConnection.synchronize` has no parameter for the strategy. In this form, it also passes through the
/// connections that programs have wrapped around a swarm or a hub.
package struct ResolvingCoordinator: Coordinator {
  package let base: any Coordinator
  package let strategy: ResolutionStrategy

  init(_ coordinator: any Coordinator, strategy: ResolutionStrategy) {
    base = (coordinator as? ResolvingCoordinator)?.base ?? coordinator
    self.strategy = strategy
  }

  package func agents() async -> [AgentID] { await base.agents() }

  package func send(_ message: AgentMessage, to agent: AgentID) async throws(CoordinatorError) {
    try await base.send(message, to: agent)
  }

  package func broadcast(_ message: AgentMessage, excluding excluded: Set<AgentID>) async -> [AgentID: CoordinatorError]
  {
    await base.broadcast(message, excluding: excluded)
  }

  package func request(
    _ message: AgentMessage, to agents: [AgentID], timeout: Duration,
    late: @escaping @Sendable (AgentID, AgentReply) async -> Bool
  ) async -> GatheredAnswers {
    await base.request(message, to: agents, timeout: timeout, late: late)
  }
}

extension StateAccess {
  /// The coordinator with this strategy, or else with that of the synchronizer's resolver.
  func syncCoordinator(strategy: ResolutionStrategy? = nil) -> any Coordinator {
    guard let strategy = strategy ?? (self as? StateSynchronizer)?.resolver?.strategy else { return coordinator }
    return ResolvingCoordinator(coordinator, strategy: strategy)
  }
}
