import Foundation
import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  private static let reservations = "\(swarm)/reservations"

  /// How long a request for something that is taken may wait at most, in milliseconds.
  private static let longestWait: Int64 = 60_000

  static let reservationRoutes: [Route] = [
    Route(
      .get, reservations, "List reservations; with file, only those that cover that file", needs: .read,
      query: ["file", "limit", "after"], answers: ResponseSchema(fields: ReservationPage.form.answered)
    ) { request, hub in
      let after = try request.query["after"].map { text throws(Problem) in
        guard let id = TaskID(text) else { throw .invalid("/after", "must be the next field of an earlier page") }
        return id
      }
      let reader = ReservationReader(connection: try await hub.swarm(of: request))
      let page = try await reader.list(covering: request.query["file"], after: after, limit: try request.query.limit())
      return .json(page.json)
    },
    Route(
      .post, reservations, "Reserve names and files; can wait if other agents hold them", needs: .write,
      takes: ReservationRequest.form.asked + [.number("wait_ms"), .author],
      answers: ResponseSchema(statuses: [201], fields: Reservation.form.answered)
    ) { request, hub in
      let body = try request.object()
      let author = try request.author(in: body)
      let wanted = try ReservationRequest.form.read(body).withComposedFileNames
      let wait = try body.integer("wait_ms", in: 0...longestWait, default: 0)
      let swarm = try await hub.swarm(of: request)
      let id = try request.commandID(of: author.agent)
      let reservation = try await request.waiting(upTo: .milliseconds(wait), in: swarm.name, of: hub) {
        try await ReservationKeeper(connection: swarm, agent: author.agent, via: author.via)
          .reserveRecordingConflict(wanted, waiting: .milliseconds(wait), id: id)
      }
      return .json(reservation.json, status: .created)
    },
    Route(
      .post, "\(reservations)/conflicts", "Record in the log that a reservation blocked an agent",
      needs: .write, takes: ReservationRequest.form.asked + [.author], answers: [.flag("checked").required]
    ) { request, hub in
      let body = try request.object()
      let (keeper, _) = try await keeper(for: body, of: request, hub)
      try await keeper.recordConflict(over: try ReservationRequest.form.read(body).withComposedFileNames)
      return .json(["checked": true])
    },
    Route(
      .post, "\(reservations)/renew", "Renew a reservation", needs: .write,
      takes: [.text("token").required, .number("lease_ms").required, .author],
      answers: [.text("token").required, .text("expires_at").required]
    ) { request, hub in
      let body = try request.object()
      let (keeper, id) = try await keeper(for: body, of: request, hub)
      let token = try body.lease("token")
      _ = try body.required("lease_ms")
      let time = try body.integer("lease_ms", in: TaskCommand.leaseRange, default: 0)
      guard let end = try await keeper.renew(token, for: .milliseconds(time), id: id) else { throw Problem.mismatch }
      return .json([
        "token": StateValue(token.description), "expires_at": StateValue(Timestamp(milliseconds: end).rfc3339),
      ])
    },
    Route(
      .post, "\(reservations)/release",
      "Release a reservation; with force, a person can release any agent's reservation",
      needs: .write, takes: [.text("token").required, .flag("force"), .author],
      answers: [.text("token").required, .flag("released").required]
    ) { request, hub in
      let body = try request.object()
      let (keeper, id) = try await keeper(for: body, of: request, hub)
      let token = try body.lease("token")
      if try body.flag("force") {
        try await keeper.revoke(token, id: id)
      } else {
        try await keeper.release(token, id: id)
      }
      return .json(["token": StateValue(token.description), "released": true])
    },
  ]

  private static func keeper(
    for body: WireObject, of request: HubRequest, _ hub: HubContext
  ) async throws -> (ReservationKeeper, CommandID?) {
    let author = try request.author(in: body)
    let swarm = try await hub.swarm(of: request)
    return (
      ReservationKeeper(connection: swarm, agent: author.agent, via: author.via),
      try request.commandID(of: author.agent)
    )
  }
}

extension ReservationRequest {
  /// Patterns are compared by their bytes, so both Unicode spellings of `café.md` must be stored in the same form.
  fileprivate var withComposedFileNames: ReservationRequest {
    var request = self
    request.files = files.map { pattern in
      let text = pattern.description
      return text.utf8.allSatisfy { $0 < 0x80 }
        ? pattern : (try? FilePattern(text.precomposedStringWithCanonicalMapping)) ?? pattern
    }
    return request
  }
}
