import MoaiCRDT

/// What a facet does for its callers, in its own words: a swarm in this process does it as an ``LocalOperation``, a hub is asked over HTTP.
///
/// A new facet says both here, and no connection has to know of it. The faces for users are made of these.
package protocol FacetErrand: Sendable {
  associatedtype Answer: Sendable
  associatedtype Work: LocalOperation where Work.Answer == Answer

  /// How a swarm does it itself.
  ///
  /// - Parameter id: a new one, for a command that its caller gave none.
  func work(id: CommandID) -> Work
  /// How long it may wait for something to happen.
  var patience: Duration { get }
  /// How a hub is asked for it.
  var call: RemoteRequest { get }
  /// Reads the hub's answer.
  func answer(_ fields: WireObject) throws(WireError) -> Answer
}

extension FacetErrand {
  package var patience: Duration { .zero }
}

/// A request to a hub, below its swarm.
package struct RemoteRequest: Sendable {
  package enum Kind: Sendable {
    case question
    /// It is done once under its id, by this method.
    case command(String, CommandID?)
  }

  package let kind: Kind
  /// The segments of the path.
  package let path: [String]
  package let query: [(String, String?)]
  package let body: StateValue?

  package static func get(_ path: String..., query: [(String, String?)] = []) -> RemoteRequest {
    RemoteRequest(kind: .question, path: path, query: query, body: nil)
  }

  package static func post(_ path: String..., id: CommandID?, body: StateValue) -> RemoteRequest {
    RemoteRequest(kind: .command("POST", id), path: path, query: [], body: body)
  }
}

/// A connection that does the errands of every facet.
package protocol FacetConnection: SwarmConnection {
  func run<Wanted: FacetErrand>(_ wanted: Wanted) async throws(SwarmError) -> Wanted.Answer
}

extension SwarmConnection {
  /// - Throws: `.engine` if the connection is one of the caller's own, which cannot know the facet.
  package func run<Wanted: FacetErrand>(_ wanted: Wanted) async throws(SwarmError) -> Wanted.Answer {
    guard let connection = self as? any FacetConnection else {
      throw .engine(.failed("this connection cannot be asked for that"))
    }
    return try await connection.run(wanted)
  }
}

extension Swarm: FacetConnection {
  package nonisolated func run<Wanted: FacetErrand>(_ wanted: Wanted) async throws(SwarmError) -> Wanted.Answer {
    try await run(wanted.work(id: options.makeCommandID()), waiting: wanted.patience, clock: options.clock)
  }
}

// MARK: - The usual work

/// Looks at the state.
package struct ReadOperation<Answer: Sendable>: LocalOperation {
  private let look: @Sendable (SwarmState) throws(SwarmError) -> Answer

  package init(_ look: @escaping @Sendable (SwarmState) throws(SwarmError) -> Answer) { self.look = look }

  package mutating func step(
    _ news: OperationEvent, in swarm: inout SwarmMachine
  ) throws(SwarmError) -> OperationStep<Answer> {
    if case .some(let error) = swarm.stopped, error != .closed { throw error }
    return .done(try look(swarm.core))
  }
}

/// Performs a command, once under its id.
package struct CommandOperation<Answer: Sendable>: LocalOperation {
  private let author: AgentID
  private let via: AgentID?
  private let id: CommandID
  private let command: @Sendable (Epoch) -> Command
  private let read: @Sendable (Outcome) -> Answer?

  package var agent: AgentID? { author }

  /// - Parameters:
  ///   - command: what is asked, in an epoch.
  ///   - read: what the outcome says; nil: it is not one of this command.
  package init(
    by author: AgentID, via: AgentID?, id: CommandID, _ command: @escaping @Sendable (Epoch) -> Command,
    _ read: @escaping @Sendable (Outcome) -> Answer?
  ) {
    (self.author, self.via, self.id, self.command, self.read) = (author, via, id, command, read)
  }

  package mutating func step(
    _ news: OperationEvent, in swarm: inout SwarmMachine
  ) throws(SwarmError) -> OperationStep<Answer> {
    switch news {
    case .applied(let aftermath): return .done(try answer(aftermath.outcome))
    case .failed(let error): throw error
    case .begun, .read, .woken, .timedOut, .abandoned: break
    }
    if let stopped = swarm.stopped { throw stopped }
    // The hash tells the epoch, too: of what was done before a restore, the one of then.
    let command = command(swarm.epoch(of: id, by: author))
    var writer = ByteWriter()
    command.encode(into: &writer)
    let hash = writer.bytes.stableHash
    if let first = swarm.core.outcome(of: id, by: author, requestHash: hash) { return .done(try answer(first)) }
    return .append(Entry(author: author, via: via, id: id, requestHash: hash, command: command))
  }

  private func answer(_ outcome: Outcome) throws(SwarmError) -> Answer {
    if case .refused(let refusal) = outcome.result { throw .refused(refusal) }
    guard let answer = read(outcome) else { preconditionFailure("a command is answered with its own outcome") }
    return answer
  }
}
