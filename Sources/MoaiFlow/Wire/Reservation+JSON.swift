import MoaiCRDT

extension JSONForm where Value == [FilePattern] {
  /// A list of strings, each of which may expand to several patterns.
  static var filePatterns: JSONForm {
    let texts = JSONForm<[String]>.list(.string, atMost: ListLimit.names)
    return JSONForm(schema: texts.schema, write: { .array($0.map { .string($0.text) }) }) {
      json, place throws(WireError) in
      var patterns: [FilePattern] = []
      var seen: Set<UTF8String> = []
      for (index, text) in try texts.read(json, place).enumerated() where seen.insert(UTF8String(text)).inserted {
        let expanded: [FilePattern]
        do throws(NameError) { expanded = try FilePattern.expanding(text) } catch {
          throw WireError(place.appending(index), error.problem)
        }
        patterns += expanded.filter { !patterns.contains($0) }
        // Parsing a pattern is slow, so the rest of a list that is too long is not parsed.
        guard patterns.count <= ReservationRequest.thingLimit else {
          throw WireError(place, "must have at most \(ReservationRequest.thingLimit) files or patterns")
        }
      }
      return patterns
    }
  }

  /// A list of patterns exactly as they are stored, for responses. An older release may have stored other spellings.
  static var storedFilePatterns: JSONForm {
    .list(
      JSONForm<FilePattern>(schema: JSONForm<String>.string.schema, write: { .string($0.text) }) {
        json, place throws(WireError) in
        let text = try JSONForm<String>.string.read(json, place)
        do throws(NameError) { return try FilePattern(stored: text) } catch { throw WireError(place, error.problem) }
      })
  }
}

extension ReservationRequest {
  package static let form = makeForm(files: .filePatterns)

  fileprivate static func makeForm(files: JSONForm<[FilePattern]>) -> JSONRecord<ReservationRequest> {
    JSONRecord<ReservationRequest>(
      .field("names", \.names, .list(.string, atMost: ListLimit.names), else: []),
      .field("files", \.files, files, else: []),
      .field("shared", \.isShared, .flag, else: false), .field("purpose", \.purpose, .string, else: ""),
      .optional("lease_ms", \.milliseconds, .integer(in: TaskCommand.leaseRange)), .optional("lease", \.lease, .lease)
    ) {
      ReservationRequest(names: $0, files: $1, isShared: $2, purpose: $3, milliseconds: $4, lease: $5)
    }
    .adding(\.scope) { .some("scope", $0, list: .list(.string, atMost: ListLimit.names)) }
  }
}

extension Reservation {
  package static let form = JSONRecord<Reservation>(
    .field("token", \.token, .lease), .field("agent_id", \.agent, .author),
    .all(of: \.request, ReservationRequest.makeForm(files: .storedFilePatterns)),
    .field("since", \.since, .instant), .nullable("expires_at", \.expiresAt, .instant),
    .optional("ends_with", \.endsWith, .string)
  ) { token, agent, request, since, expiresAt, _ in
    Reservation(token: token, agent: agent, request: request, since: since, expiresAt: expiresAt)
  }

  /// What ends the reservation apart from a release or its expiry: the lease of its `task`, or else its `agent` going offline.
  package var endsWith: String? { request.lease == nil ? "agent" : "task" }

  package var json: StateValue { Reservation.form.json(of: self) }
}

extension ReservationPage {
  package static let form = JSONRecord<ReservationPage>(
    .field("reservations", \.reservations, .list(Reservation.form.form)), .nullable("next", \.next, .task),
    .field("revision", \.revision, .integer)
  ) { ReservationPage(reservations: $0, next: $1, revision: $2) }

  package var json: StateValue { ReservationPage.form.json(of: self) }
}

extension ReservationCommand: FacetCommand {
  var name: UTF8String { "reservation" }

  /// In a log: `{reserve: {names, files, …}}`, `{renew: {token, lease_ms}}`, `{release: {token}}` or `{revoke: {token}}`.
  var json: StateValue {
    switch self {
    case .reserve(let request): ["reserve": ReservationRequest.form.json(of: request)]
    case .renew(let token, let milliseconds):
      ["renew": ["token": StateValue(token.description), "lease_ms": .int(milliseconds)]]
    case .release(let token): ["release": ["token": StateValue(token.description)]]
    case .conflict(let taken): ["conflict": ReservationRefusal.Taken.form.json(of: taken)]
    case .revoke(let token): ["revoke": ["token": StateValue(token.description)]]
    }
  }

  var summary: String {
    switch self {
    case .reserve(let request): "reserve \(request.summary)"
    case .renew(let token, _): "renew reservation \(token.task)"
    case .release(let token): "release reservation \(token.task)"
    case .conflict(let taken): "reserve \(StateValue(taken.what).line)"
    case .revoke(let token): "take reservation \(token.task) away"
    }
  }
}

extension ReservationRequest {
  /// What it is about, in one line.
  package var summary: String { (names + files.map(\.description)).map { StateValue($0).line }.joined(separator: ", ") }
}
