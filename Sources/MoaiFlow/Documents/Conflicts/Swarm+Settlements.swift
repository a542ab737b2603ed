import MoaiCRDT

extension StateSynchronizer {
  /// Settles a refused write without sending it again. The result is a write by this agent.
  ///
  /// A choice covers only the conflicts that were reported. If a part that you would replace has changed again, the
  /// settlement is refused, and the write is kept under a new ID.
  ///
  /// - Returns: one result for each write of the kept request, or none after ``Settlement/discard``.
  @discardableResult
  public func settle(
    _ conflict: Revision, _ settlement: Settlement, id: CommandID? = nil
  ) async throws(SwarmError) -> [KeyResult] {
    guard case .state(let state) = try await outcome(settling: conflict, settlement, id: id).accepted() else {
      connection.mismatch()
    }
    return state.keys
  }

  package func outcome(
    settling conflict: Revision, _ settlement: Settlement, id: CommandID?
  ) async throws(SwarmError) -> Outcome {
    // The form identifies a retry, because the kept write is gone by then.
    let request = Request(
      author: agent, via: via, id: id, form: "settle \(conflict) \(settlement.wireFields.json)", body: .write([]))
    let operation = SwarmOperation<Outcome>(
      runLocally: { swarm throws(SwarmError) in try await swarm.settle(conflict, settlement, request) },
      request: { RemoteRequest.post("conflicts", "\(conflict)", "settle", by: agent, settlement.wireFields).with(id) },
      decode: { .init(value: try Outcome(batch: $0)) }, timeout: .zero, isCancellable: false)
    return try await connection.run(operation)
  }
}

extension Swarm {
  fileprivate nonisolated func settle(
    _ conflict: Revision, _ settlement: Settlement, _ request: Request
  ) async throws(SwarmError) -> Outcome {
    let id = request.id ?? options.makeCommandID()
    guard let record = try await keptRecord(conflict) else {
      let first = ReadOperation { $0.core.outcome(of: id, by: request.author, requestHash: request.hash()) }
      return try await drive(first) ?? Outcome(revision: 0, result: .refused(.document(.unknownConflict(conflict))))
    }
    var job = DocumentJob(writes: [], command: nil, origin: .settlement(.init(id: conflict)))
    if settlement != .discard {
      let kept = try await self.request(in: record)
      // A lease fences only its holder. Another agent settles with its own authority.
      let lease = request.author == record.author ? kept.lease : nil
      let settling = DocumentJob.Settling(
        id: conflict, sights: kept.sights, choices: try settlement.choices(for: kept.conflicts))
      job = DocumentJob(writes: kept.writes, command: lease.map { .write($0, []) }, origin: .settlement(settling))
    }
    return try await perform(job, for: request, id: id, readsBack: false).outcome
  }
}
