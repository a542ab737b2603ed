import MoaiCRDT

extension ReservationKeeper {
  /// Records in the journal that this agent wanted something that another agent has reserved (rule §9.18).
  ///
  /// A refused reservation writes no entry by itself. This makes the collision visible in the log and the dashboard. It
  /// writes nothing if the request has no obstacle, or if the same collision has been recorded already.
  package func recordConflict(over request: ReservationRequest) async throws(SwarmError) {
    try request.check()
    let remote = RemoteRequest.post("reservations", "conflicts", by: agent, ReservationRequest.form.fields(of: request))
    let local = RecordConflictOperation(request: request, author: agent, via: via)
    try await connection.run(SwarmOperation(local, request: remote) { _ in () })
  }

  /// Like ``reserve(_:waiting:id:)``, but records a refusal of files. Names are locks, for which contention is normal.
  package func reserveRecordingConflict(
    _ request: ReservationRequest, waiting limit: Duration, id: CommandID? = nil
  ) async throws(SwarmError) -> Reservation {
    do { return try await reserve(request, waiting: limit, id: id) } catch {
      if case .refused(.reservation(.taken)) = error, !request.files.isEmpty, !Task.isCancelled {
        try? await recordConflict(over: request)
      }
      throw error
    }
  }
}

private struct RecordConflictOperation: LocalOperation {
  let request: ReservationRequest
  let author: AgentID
  let via: AgentID?

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<Void> {
    if case .failed(let error) = event { throw error }
    guard case .begun = event else { return .done(()) }
    for holding in swarm.core.reservations.holdings(ofOthersThan: author, swarm.core.tasks) {
      guard let taken = holding.taken(from: request)?.stored else { continue }
      let id = CommandID(hashing: "conflict/\(holding.token)/\(taken.what)")
      guard swarm.core.outcome(of: id, by: author, requestHash: 0) == nil else { break }
      let command = Command.reservation(.conflict(taken), swarm.epoch)
      return .append(Entry(author: author, via: via, id: id, requestHash: 0, command: command))
    }
    return .done(())
  }
}
