import MoaiCRDT

extension SwarmState {
  mutating func apply(
    _ command: ReservationCommand, of epoch: Epoch, by agent: AgentID
  ) throws(ReservationRefusal) -> ReservationOutcome {
    let moment = moment(of: epoch)
    switch command {
    case .reserve(let request): return try reservations.reserve(request, by: agent, moment, tasks, &deadlines)
    case .renew(let token, let milliseconds):
      return try reservations.renew(token, by: agent, milliseconds: milliseconds, moment, tasks, &deadlines)
    case .release(let token): return try reservations.release(token, by: agent, tasks, &deadlines)
    case .conflict(let taken): throw .taken(taken)
    case .revoke(let token):
      guard roster.isPerson(agent) else { throw .notPerson(agent) }
      guard let holder = reservations.reservation(token.task)?.agent else { throw .lost(token) }
      return try reservations.release(token, by: holder, tasks, &deadlines)
    }
  }

  /// When the entry of a command was applied, by the time of the journal; nil: the command is not remembered.
  func time(of id: CommandID, by agent: AgentID) -> Int64? {
    agents.number(of: agent).flatMap { remembered[.init(agent: $0, id: id)]?.time }
  }

  /// - Throws: unless the agent holds the task or the reservation of the token right now.
  func requireHeld(_ token: LeaseToken, by agent: AgentID) throws {
    if reservations.isHeld(token, by: agent, tasks) { return }
    // Nothing else is named by one entry alone and is no task.
    guard tasks[token.task] != nil || token.task != TaskID(epoch: token.epoch, revision: token.revision) else {
      throw ReservationRefusal.lost(token)
    }
    try tasks.requireHeld(token, by: agent)
  }
}
