import MoaiCRDT

/// What may be asked about reservations (rules §9.8 to §9.10). Author: the agent that has them.
package enum ReservationCommand: Sendable, Hashable {
  case reserve(ReservationRequest)
  /// Lets its time begin anew.
  case renew(LeaseToken, milliseconds: Int64)
  case release(LeaseToken)
  /// Takes it away from whoever has it. Author: a person.
  case revoke(LeaseToken)
  /// Records that the author was refused something. It changes nothing, and its outcome is that refusal.
  case conflict(ReservationRefusal.Taken)
}

extension ReservationCommand {
  func check() throws(SwarmError) {
    switch self {
    case .reserve(let request): try request.check()
    case .renew(_, let milliseconds): try ReservationRequest(names: ["-"], milliseconds: milliseconds).check()
    case .release, .revoke, .conflict: return
    }
  }

  func encode(into writer: inout ByteWriter) {
    switch self {
    case .reserve(let request):
      writer.byte(1)
      request.encode(into: &writer)
    case .renew(let token, let milliseconds):
      writer.byte(2)
      writer.lease(token)
      writer.signed(milliseconds)
    case .release(let token):
      writer.byte(3)
      writer.lease(token)
    case .revoke(let token):
      writer.byte(4)
      writer.lease(token)
    case .conflict(let taken):
      writer.byte(5)
      taken.encode(into: &writer)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("reservation") {
    case 1: self = .reserve(try ReservationRequest(from: &reader))
    case 2:
      let token = try reader.lease("reservation.token")
      self = .renew(token, milliseconds: try reader.signed("reservation.lease_ms"))
    case 3: self = .release(try reader.lease("reservation.token"))
    case 4: self = .revoke(try reader.lease("reservation.token"))
    case 5: self = .conflict(try ReservationRefusal.Taken(from: &reader))
    case let tag: throw reader.failure(.malformed("\(tag) is not a command about reservations"), "reservation")
    }
    do { try check() } catch { throw reader.failure(.malformed("\(error)"), "reservation") }
  }
}

/// The answer to such a command that was applied.
package enum ReservationOutcome: Sendable, Hashable {
  /// `expiresAt`: milliseconds since 1970 of journal time; nil: no time was named.
  case reserved(LeaseToken, expiresAt: Int64?)
  case renewed(LeaseToken, expiresAt: Int64?)
  case released(LeaseToken)

  var token: LeaseToken {
    switch self {
    case .reserved(let token, _), .renewed(let token, _), .released(let token): token
    }
  }
}

extension ReservationOutcome: FacetOutcome {
  static let tag: UInt8 = 18

  var result: Outcome.Result { .reservation(self) }
  var name: UTF8String { "reservation" }

  /// `{reserved: token, expires_at?}`, `{renewed: token, expires_at?}` or `{released: token}`.
  package var json: StateValue {
    var fields = WireFields()
    func add(_ name: UTF8String, _ expiresAt: Int64?) {
      fields.add(name, text: token.description)
      fields.add("expires_at", expiresAt.map { StateValue(Timestamp(milliseconds: $0).rfc3339) })
    }
    switch self {
    case .reserved(_, let expiresAt): add("reserved", expiresAt)
    case .renewed(_, let expiresAt): add("renewed", expiresAt)
    case .released: add("released", nil)
    }
    return fields.json
  }

  func encode(into writer: inout ByteWriter) {
    func head(_ tag: UInt8) {
      writer.byte(tag)
      writer.lease(token)
    }
    switch self {
    case .reserved(_, let expiresAt):
      head(1)
      writer.optional(expiresAt)
    case .renewed(_, let expiresAt):
      head(2)
      writer.optional(expiresAt)
    case .released: head(3)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let tag = try reader.byte("outcome.reservation")
    let token = try reader.lease("outcome.token")
    switch tag {
    case 1: self = .reserved(token, expiresAt: try reader.optionalSigned("outcome.expires_at"))
    case 2: self = .renewed(token, expiresAt: try reader.optionalSigned("outcome.expires_at"))
    case 3: self = .released(token)
    default: throw reader.failure(.malformed("\(tag) is not an outcome"), "outcome.reservation")
    }
  }
}
