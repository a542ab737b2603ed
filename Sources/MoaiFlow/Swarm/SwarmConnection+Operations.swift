import MoaiCRDT

// The typed calls and the cases of `Query` and `Request.Body` for tasks, messages, votes and agents are adapters over
// `SwarmOperation`. Do not add to them: define an operation instead.

extension SwarmConnection {
  /// Sends the operation through ``answer(_:)`` as ``Query/operation(_:)``, so a connection that forwards queries
  /// supports every operation.
  public func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value {
    let erased = AnySwarmOperation(operation.map { .operation(AnyOperationResult($0)) })
    guard case .operation(let result) = try await answer(.operation(erased)), let value = result.value as? Value else {
      throw .engine(.failed("this connection did not forward Query.operation; forward it, or implement run(_:)"))
    }
    return value
  }

  public func claim(
    _ count: Int, leaseMilliseconds: Int64, waiting limit: Duration, as agent: AgentID, via: AgentID?, id: CommandID?,
    clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Lease] {
    try await run(.claim(count, lease: leaseMilliseconds, timeout: limit, by: agent, via: via, id: id, clock: clock))
  }

  public func receive(
    _ limit: Int, visibilityMilliseconds: Int64, replyTo: MessageID?, waiting patience: Duration, as agent: AgentID,
    via: AgentID?, id: CommandID?, clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Message] {
    let command = MessageCommand.receive(limit: limit, visibilityMilliseconds: visibilityMilliseconds, replyTo: replyTo)
    return try await run(
      .receive(Request(author: agent, via: via, id: id, body: .message(command)), timeout: patience, clock: clock))
  }

  public func heartbeat(_ heartbeat: Heartbeat, of agent: AgentID) async throws(SwarmError) -> AgentStatus {
    try await run(try .heartbeat(heartbeat, of: agent))
  }

  public func catchUp(
    of agent: AgentID, acknowledging cursor: CatchUpCursor?, byteLimit: Int, via: AgentID?
  ) async throws(SwarmError) -> CatchUpPage {
    try await run(try .catchUp(of: agent, acknowledging: cursor, byteLimit: byteLimit, via: via))
  }
}

extension Query {
  /// The operation behind this query. Nil for queries about shared state, settings and replicas.
  package var operation: SwarmOperation<Answer>? {
    switch self {
    case .operation(let erased): erased.operation
    case .task(let id, let timeout): SwarmOperation.task(id, timeout: timeout).map { .task($0) }
    case .tasks(let state, let after, let limit):
      SwarmOperation.tasks(in: state, after: after, limit: limit).map { .tasks($0) }
    case .proposal(let id, let timeout): SwarmOperation.proposal(id, timeout: timeout).map { .proposal($0) }
    case .proposals(let open, let after, let limit):
      SwarmOperation.proposals(open: open, after: after, limit: limit).map { .proposals($0) }
    case .mail(let agent, let dead, let after, let limit):
      SwarmOperation.mail(of: agent, dead: dead, after: after, limit: limit).map { .mail($0) }
    case .agent(let agent): SwarmOperation.agent(agent).map { .agent($0) }
    case .agents(let after, let limit): SwarmOperation.agents(after: after, limit: limit).map { .agents($0) }
    case .topology(let query): SwarmOperation.topology(query).map { .topology($0) }
    case .value, .keys, .changes, .settings, .status, .history, .explanation, .replica, .replicas: nil
    }
  }
}

/// A ``SwarmOperation`` inside a ``Query``. It may write. Two instances are equal only if they are the same object.
public final class AnySwarmOperation: Sendable, Hashable {
  fileprivate let operation: SwarmOperation<Answer>

  fileprivate init(_ operation: SwarmOperation<Answer>) { self.operation = operation }

  public static func == (left: AnySwarmOperation, right: AnySwarmOperation) -> Bool { left === right }
  public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}

/// The result of an ``AnySwarmOperation``. Two instances are equal only if they are the same object.
public final class AnyOperationResult: Sendable, Hashable {
  fileprivate let value: any Sendable

  fileprivate init(_ value: any Sendable) { self.value = value }

  public static func == (left: AnyOperationResult, right: AnyOperationResult) -> Bool { left === right }
  public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
