import MoaiCRDT

/// Acknowledges what an agent has read, then returns its next catch-up page (rule §5.5).
struct CatchUpOperation: LocalOperation {
  private let reader: AgentID
  private let cursor: CatchUpCursor?
  private let byteLimit: Int
  private let via: AgentID?

  var agent: AgentID? { reader }

  /// - Throws: `.invalid` if the byte limit is out of range.
  init(of agent: AgentID, acknowledging cursor: CatchUpCursor?, byteLimit: Int, via: AgentID?) throws(SwarmError) {
    guard CatchUpPage.byteRange ~= byteLimit else {
      let range = CatchUpPage.byteRange
      throw .invalid(
        field: "/max_bytes", "must be between \(range.lowerBound) and \(range.upperBound), not \(byteLimit)")
    }
    (reader, self.cursor, self.byteLimit, self.via) = (agent, cursor, byteLimit, via)
  }

  /// The cursor may come from a hub that is ahead of this one.
  func mayBeCausedByLag(at error: SwarmError) -> Bool {
    if case .invalid = error { cursor?.belongs(to: reader) ?? false } else { error.mayBeCausedByLag }
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    CatchUpPage
  > {
    switch event {
    case .failed(let error): throw error
    case .applied(let aftermath): if case .refused(let refusal) = aftermath.outcome.result { throw .refused(refusal) }
    case .begun, .read, .woken, .timedOut, .abandoned:
      guard swarm.core.roster[reader] != nil else { throw .refused(.agent(.unknown(reader))) }
      // A cursor from before a restore is ignored, so its items are shown again.
      guard let cursor, cursor.epoch == swarm.epoch, cursor.position != swarm.core.roster.catchUps[reader].position
      else { break }
      guard cursor.position.isReached(by: swarm.core.revision), cursor.belongs(to: reader) else {
        throw .invalid(
          field: "/ack",
          "\(cursor) is not a catch-up cursor of \(reader) in this swarm; use the cursor from its last catch-up")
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
  /// Returns the agent's unacknowledged items, most urgent first (rule §5.5): leases, pending votes, messages, departed
  /// peers and changed keys. It resumes where the agent's last incarnation stopped.
  ///
  /// - Parameters:
  ///   - cursor: from an earlier page, which it marks as read. An older cursor goes back to that position.
  ///   - maxBytes: the size limit of the response as JSON, from 4,096 to 1,048,576.
  /// - Throws: `.refused` if the agent is not registered, or `.invalid` for a cursor that this swarm did not issue.
  public func catchUp(
    acknowledging cursor: CatchUpCursor? = nil, maxBytes: Int = CatchUpPage.defaultBytes
  ) async throws(SwarmError) -> CatchUpPage {
    try await connection.run(try .catchUp(of: agent, acknowledging: cursor, byteLimit: maxBytes, via: via))
  }
}
