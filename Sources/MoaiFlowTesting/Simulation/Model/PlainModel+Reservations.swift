import MoaiFlow

/// What an agent has for itself, as somebody would note it who only wants to be sure.
struct PlainReservation {
  let id: TaskID
  let agent: AgentID
  let request: ReservationRequest
  var expiresAt: Int64?
}

/// Rules §9.8 and §9.9, every reservation looked at each time. Files are plain paths here.
extension PlainModel {
  /// What is over by now: by time, with a lease, or with its agent.
  private func current(_ all: [PlainReservation], _ tasks: [PlainTask]) -> [PlainReservation] {
    all.filter { one in
      if let end = one.expiresAt, end <= time { return false }
      guard let lease = one.request.lease else { return true }
      return tasks.contains { $0.token == lease && $0.holder == one.agent }
    }
  }

  /// An agent has failed or left.
  mutating func endReservations(of agent: AgentID) { reservations.removeAll { $0.agent == agent } }

  func holdsReservation(_ token: LeaseToken, _ agent: AgentID) -> Bool {
    current(reservations, tasks).contains { $0.agent == agent && "\($0.id).\($0.id)" == "\(token)" }
  }

  static func meet(_ one: ReservationRequest, _ other: ReservationRequest) -> Bool {
    if one.isShared && other.isShared { return false }
    let paths = one.files.map { "\($0)/" }
    let others = other.files.map { "\($0)/" }
    return one.names.contains { other.names.contains($0) }
      || paths.contains { path in others.contains { $0.hasPrefix(path) || path.hasPrefix($0) } }
  }

  mutating func decide(_ command: ReservationCommand, of epoch: Epoch, by agent: AgentID) -> PlainVerdict {
    reservations = current(reservations, tasks)
    switch command {
    case .reserve(let request):
      if let lease = request.lease, !tasks.contains(where: { $0.token == lease && $0.holder == agent }) {
        return .refused(.reservation)
      }
      guard !reservations.contains(where: { $0.agent != agent && PlainModel.meet($0.request, request) }),
        let id = TaskID("\(epoch)-\(revision)"), let token = LeaseToken("\(id).\(id)")
      else { return .refused(.reservation) }
      let end = request.milliseconds.map { time + $0 }
      reservations.append(PlainReservation(id: id, agent: agent, request: request, expiresAt: end))
      return .reservation(.reserved(token, expiresAt: end))
    case .renew(let token, let milliseconds):
      guard holdsReservation(token, agent), let index = reservations.firstIndex(where: { $0.id == token.task }) else {
        return .refused(.reservation)
      }
      reservations[index].expiresAt = time + milliseconds
      return .reservation(.renewed(token, expiresAt: time + milliseconds))
    case .release(let token):
      guard holdsReservation(token, agent) else { return .refused(.reservation) }
      reservations.removeAll { $0.id == token.task }
      return .reservation(.released(token))
    case .conflict: return .refused(.reservation)
    case .revoke(let token):
      guard members[agent] == nil, let holder = reservations.first(where: { $0.id == token.task })?.agent,
        holdsReservation(token, holder)
      else { return .refused(.reservation) }
      reservations.removeAll { $0.id == token.task }
      return .reservation(.released(token))
    }
  }
}
