import MoaiCRDT

/// A connection that forwards every call that it does not implement to ``base``.
package protocol ForwardingConnection: SwarmConnection {
  var base: any SwarmConnection { get }
}

extension ForwardingConnection {
  package func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value {
    try await base.run(operation)
  }

  package func perform(_ request: Request) async throws(SwarmError) -> Outcome { try await base.perform(request) }

  package func send(
    _ deltas: [ReplicaDelta], as author: AgentID, via: AgentID?
  ) async throws(SwarmError) -> [Outcome] {
    try await base.send(deltas, as: author, via: via)
  }

  package func answer(_ query: Query) async throws(SwarmError) -> Answer { try await base.answer(query) }

  package func answer(_ query: Query, atLeast freshness: Freshness) async throws(SwarmError) -> Answer {
    try await base.answer(query, atLeast: freshness)
  }

  package func rewind(
    _ request: RewindRequest, as author: AgentID, via: AgentID?, id: CommandID?, dryRun: Bool
  ) async throws(SwarmError) -> RewindReport {
    try await base.rewind(request, as: author, via: via, id: id, dryRun: dryRun)
  }

  package func follow(since: ChangesStart, matching filter: KeyFilter) -> ChangeFeed {
    base.follow(since: since, matching: filter)
  }
}
