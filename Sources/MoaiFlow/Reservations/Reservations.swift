import MoaiCRDT

/// What agents have for themselves, for anybody to see.
public struct ReservationReader: Sendable {
  public let connection: any SwarmConnection

  package init(connection: any SwarmConnection) { self.connection = connection }

  /// A page of the reservations, oldest first; `limit` at most 1,000.
  ///
  /// - Parameter file: only those that cover this file, by its path from the top of the project.
  public func list(
    covering file: String? = nil, after: TaskID? = nil, limit: Int = 100
  ) async throws(SwarmError) -> ReservationPage {
    guard 1...1_000 ~= limit else { throw .invalid(field: "/limit", "must be between 1 and 1000, not \(limit)") }
    return try await connection.run(ListReservations(file: file, after: after, limit: limit))
  }
}

/// One agent's reservations: files and anything else that two should not change at once (rules §9.8 to §9.10).
///
/// They end when the agent gives them back, fails or leaves, after a time, or with a task's lease. A reservation keeps nobody from
/// writing a file by force; agents' clients ask before they edit (`moai-flow guard`), and state is written under its token.
public struct ReservationKeeper: Sendable {
  public let connection: any SwarmConnection
  public let agent: AgentID
  /// The host that acts for the agent.
  public let via: AgentID?

  package init(connection: any SwarmConnection, agent: AgentID, via: AgentID? = nil) {
    self.connection = connection
    self.agent = agent
    self.via = via
  }

  /// Reserves names and files, all of them or none; waits for its turn if others have them.
  ///
  /// - Throws: `.refused(.reservation(.taken))`, which says who has it, what for, since when and until when.
  public func reserve(
    _ request: ReservationRequest, waiting limit: Duration = .zero, id: CommandID? = nil
  ) async throws(SwarmError) -> Reservation {
    try request.check()
    return try await connection.run(Reserve(request: request, agent: agent, via: via, patience: limit, id: id))
  }

  /// Lets the time of a reservation begin anew, with so much from now on; returns when it ends.
  @discardableResult
  public func renew(_ token: LeaseToken, for time: Duration, id: CommandID? = nil) async throws(SwarmError) -> Int64? {
    let command = ReservationCommand.renew(token, milliseconds: time.milliseconds)
    try command.check()
    let outcome = try await connection.run(ChangeReservation(command: command, agent: agent, via: via, id: id))
    if case .renewed(_, let end) = outcome { return end }
    return nil
  }

  /// - Throws: `.refused(.reservation(.lost))` if it was over before: somebody else may have been at it since.
  public func release(_ token: LeaseToken, id: CommandID? = nil) async throws(SwarmError) {
    _ = try await connection.run(ChangeReservation(command: .release(token), agent: agent, via: via, id: id))
  }

  /// Takes a reservation away from whoever has it, as a person (rule §9.9).
  public func revoke(_ token: LeaseToken, id: CommandID? = nil) async throws(SwarmError) {
    _ = try await connection.run(ChangeReservation(command: .revoke(token), agent: agent, via: via, id: id))
  }
}

extension Swarm {
  /// What agents have for themselves.
  public nonisolated var reservations: ReservationReader { ReservationReader(connection: self) }
}

extension SwarmMember {
  public var reservations: ReservationKeeper {
    ReservationKeeper(connection: tasks.connection, agent: agent, via: tasks.via)
  }
}

// MARK: - How they are asked for

private struct Reserve: FacetErrand {
  let request: ReservationRequest
  let agent: AgentID
  let via: AgentID?
  let patience: Duration
  let id: CommandID?

  func work(id: CommandID) -> ReserveOperation { ReserveOperation(request, by: agent, via: via, id: self.id ?? id) }

  var call: RemoteRequest {
    var body = ReservationRequest.form.fields(of: request)
    body.add("agent_id", .string(agent.name))
    if patience > .zero { body.add("wait_ms", .int(patience.milliseconds)) }
    return .post("reservations", id: id, body: body.json)
  }

  func answer(_ fields: WireObject) throws(WireError) -> Reservation { try Reservation.form.read(fields) }
}

private struct ChangeReservation: FacetErrand {
  let command: ReservationCommand
  let agent: AgentID
  let via: AgentID?
  let id: CommandID?

  func work(id: CommandID) -> CommandOperation<ReservationOutcome> {
    CommandOperation(by: agent, via: via, id: self.id ?? id, { [command] in .reservation(command, $0) }) { outcome in
      if case .reservation(let result) = outcome.result { result } else { nil }
    }
  }

  var call: RemoteRequest {
    var body = WireFields()
    body.add("agent_id", .string(agent.name))
    switch command {
    case .renew(let token, let milliseconds):
      body.add("token", text: token.description)
      body.add("lease_ms", .int(milliseconds))
      return .post("reservations", "renew", id: id, body: body.json)
    case .release(let token):
      body.add("token", text: token.description)
      return .post("reservations", "release", id: id, body: body.json)
    case .revoke(let token):
      body.add("token", text: token.description)
      body.add("force", true)
      return .post("reservations", "release", id: id, body: body.json)
    case .reserve: preconditionFailure("a reservation is made by its own errand, which can wait")
    }
  }

  func answer(_ fields: WireObject) throws(WireError) -> ReservationOutcome {
    let token = try JSONForm.lease.read(try fields.required("token"), fields.place)
    if case .renew = command { return .renewed(token, expiresAt: try fields.instant("expires_at")) }
    return .released(token)
  }
}

private struct ListReservations: FacetErrand {
  let file: String?
  let after: TaskID?
  let limit: Int

  func work(id: CommandID) -> ReadOperation<ReservationPage> {
    ReadOperation { [self] core throws(SwarmError) in core.reservations(covering: file, after: after, limit: limit) }
  }

  var call: RemoteRequest {
    .get("reservations", query: [("file", file), ("after", after?.description), ("limit", "\(limit)")])
  }

  func answer(_ fields: WireObject) throws(WireError) -> ReservationPage { try ReservationPage.form.read(fields) }
}

extension SwarmState {
  fileprivate func reservations(covering file: String?, after: TaskID?, limit: Int) -> ReservationPage {
    var page: [Reservation] = []
    for one in reservations.holdings(tasks) where after.map({ $0 < one.token.task }) ?? true {
      guard file.map({ file in one.request.files.contains { $0.matches(file) } }) ?? true else { continue }
      guard page.count < limit else {
        return ReservationPage(reservations: page, next: page.last?.token.task, revision: revision)
      }
      page.append(
        Reservation(
          token: one.token, agent: one.agent, request: one.request, since: one.since, expiresAt: one.until))
    }
    return ReservationPage(reservations: page, next: nil, revision: revision)
  }
}
