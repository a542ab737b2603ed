import MoaiCRDT

/// Tells an agent what concerns it, after acknowledging what it has read (rule §5.5).
struct CatchUpOperation: LocalOperation {
  private let reader: AgentID
  private let cursor: CatchUpCursor?
  private let byteLimit: Int
  private let via: AgentID?

  var agent: AgentID? { reader }

  /// - Throws: `.invalid` for a limit that is out of its bounds.
  init(of agent: AgentID, acknowledging cursor: CatchUpCursor?, byteLimit: Int, via: AgentID?) throws(SwarmError) {
    guard CatchUpPage.byteRange ~= byteLimit else {
      let range = CatchUpPage.byteRange
      throw .invalid(
        field: "/max_bytes", "must be between \(range.lowerBound) and \(range.upperBound), not \(byteLimit)")
    }
    (reader, self.cursor, self.byteLimit, self.via) = (agent, cursor, byteLimit, via)
  }

  /// Another hub may have given the cursor, and be ahead.
  func mayBeCausedByLag(at error: SwarmError) -> Bool {
    if case .invalid = error { cursor?.belongs(to: reader) ?? false } else { error.mayBeCausedByLag }
  }

  mutating func step(_ news: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    CatchUpPage
  > {
    switch news {
    case .failed(let error): throw error
    case .applied(let aftermath): if case .refused(let refusal) = aftermath.outcome.result { throw .refused(refusal) }
    case .begun, .read, .woken, .timedOut, .abandoned:
      guard swarm.core.roster[reader] != nil else { throw .refused(.agent(.unknown(reader))) }
      // What was read before a backup was restored is shown again.
      guard let cursor, cursor.epoch == swarm.epoch, cursor.position != swarm.core.roster.catchUps[reader].position
      else { break }
      guard cursor.position.isReached(by: swarm.core.revision), cursor.belongs(to: reader) else {
        throw .invalid(field: "/ack", "\(cursor) is not a cursor that this swarm gave to \(reader)")
      }
      let request = Request(author: reader, via: via, body: .agent(.acknowledge(reader, cursor.position)))
      let command = Command.agent(.acknowledge(reader, cursor.position))
      return .append(
        Entry(
          author: reader, via: via, id: swarm.options.makeCommandID(), requestHash: request.hash(), command: command))
    }
    return .done(swarm.core.catchUp(reader, byteLimit: byteLimit, silent: swarm.silentHolders(but: reader)))
  }
}

extension AgentPresence {
  /// What concerns the agent and it has not acknowledged yet, the most urgent first (rule §5.5): its leases, votes that are
  /// wanted of it, mail, peers that have gone, keys that changed. Begins where its last incarnation stopped.
  ///
  /// - Parameters:
  ///   - cursor: that of an earlier page: what that one said was read. An older one goes back there.
  ///   - maxBytes: of the answer as JSON, 4,096 to 1,048,576.
  /// - Throws: `.refused` if it is not registered; `.invalid` for a cursor that this swarm did not give.
  public func catchUp(
    acknowledging cursor: CatchUpCursor? = nil, maxBytes: Int = CatchUpPage.defaultBytes
  ) async throws(SwarmError) -> CatchUpPage {
    try await connection.run(try .catchUp(of: agent, acknowledging: cursor, byteLimit: maxBytes, via: via))
  }
}
