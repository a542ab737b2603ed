import MoaiFlow

extension SwarmConnection {
  /// All reservations, or those that cover a file, oldest first.
  func allReservations(covering file: String? = nil) async throws -> [Reservation] {
    var found: [Reservation] = []
    var after: TaskID?
    repeat {
      let page = try await ReservationReader(connection: self).list(covering: file, after: after, limit: 1_000)
      found += page.reservations
      after = page.next
    } while after != nil
    return found
  }

  /// Releases reservations in their holders' names. Skips those that end with a task or have already ended.
  func release(_ reservations: [Reservation]) async throws {
    for reservation in reservations where reservation.request.lease == nil {
      do {
        try await ReservationKeeper(connection: self, agent: reservation.agent).release(reservation.token)
      } catch {
        guard case .refused(.reservation(.lost)) = error else { throw error }
      }
    }
  }

  /// Returns false if the reservation has already ended.
  func renew(_ reservation: Reservation, milliseconds: Int64) async throws -> Bool {
    do {
      try await ReservationKeeper(connection: self, agent: reservation.agent)
        .renew(reservation.token, for: .milliseconds(milliseconds))
      return true
    } catch {
      guard case .refused(.reservation(.lost)) = error else { throw error }
      return false
    }
  }
}
