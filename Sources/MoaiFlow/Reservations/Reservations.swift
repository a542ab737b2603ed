import MoaiCRDT

/// What agents have for themselves, for anybody to see.
public struct ReservationReader: Sendable {
  public let connection: any SwarmConnection

  public init(connection: any SwarmConnection) { self.connection = connection }

  /// A page of the reservations, oldest first.
  ///
  /// - Parameters:
  ///   - file: a path from the project root. Only reservations that cover it are listed.
  ///   - after: the ID of the last reservation on the previous page.
  ///   - limit: the size of the page, at most 1,000.
  public func list(
    covering file: String? = nil, after: TaskID? = nil, limit: Int = 100
  ) async throws(SwarmError) -> ReservationPage {
    guard 1...1_000 ~= limit else { throw .invalid(field: "/limit", "must be between 1 and 1000, not \(limit)") }
    let query = [("file", file), ("after", after?.description), ("limit", "\(limit)")]
    return try await connection.run(
      .read(.get("reservations", query: query), as: ReservationPage.form) {
        $0.core.reservations(covering: file, after: after, limit: limit)
      })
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

  public init(connection: any SwarmConnection, agent: AgentID, via: AgentID? = nil) {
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
    var operation = SwarmOperation(id: id, timeout: limit) {
      ReserveOperation(request, by: agent, via: via, id: $0)
    } request: {
      .post("reservations", by: agent, ReservationRequest.form.fields(of: request))
    } decode: {
      try Reservation.form.read($0)
    }
    // The hub keeps the caller's place in the queue between two requests.
    operation.isPending = { if case .refused(.reservation(.taken)) = $0 { true } else { false } }
    return try await connection.run(operation)
  }

  /// Lets the time of a reservation begin anew, with so much from now on; returns when it ends.
  @discardableResult
  public func renew(_ token: LeaseToken, for time: Duration, id: CommandID? = nil) async throws(SwarmError) -> Int64? {
    let command = ReservationCommand.renew(token, milliseconds: time.milliseconds)
    try command.check()
    let outcome = try await change(token, command, "renew", ["lease_ms": .int(time.milliseconds)], id)
    if case .renewed(_, let end) = outcome { return end }
    return nil
  }

  /// - Throws: `.refused(.reservation(.lost))` if it was over before: somebody else may have been at it since.
  public func release(_ token: LeaseToken, id: CommandID? = nil) async throws(SwarmError) {
    _ = try await change(token, .release(token), "release", [:], id)
  }

  /// Takes a reservation away from whoever has it, as a person (rule §9.9).
  public func revoke(_ token: LeaseToken, id: CommandID? = nil) async throws(SwarmError) {
    _ = try await change(token, .revoke(token), "release", ["force": true], id)
  }

  private func change(
    _ token: LeaseToken, _ command: ReservationCommand, _ action: String,
    _ fields: KeyValuePairs<UTF8String, StateValue?>, _ id: CommandID?
  ) async throws(SwarmError) -> ReservationOutcome {
    let operation = SwarmOperation<ReservationOutcome>(id: id) {
      CommandOperation(by: agent, via: via, id: $0) {
        .reservation(command, $0)
      } read: { outcome, _ in
        if case .reservation(let result) = outcome.result { result } else { nil }
      }
    } request: {
      var fields = WireFields(fields)
      fields.add("token", text: token.description)
      return .post("reservations", action, by: agent, fields)
    } decode: { fields in
      let token = try JSONForm.lease.read(try fields.required("token"), fields.place)
      if case .renew = command { return .renewed(token, expiresAt: try fields.instant("expires_at")) }
      return .released(token)
    }
    return try await connection.run(operation)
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
