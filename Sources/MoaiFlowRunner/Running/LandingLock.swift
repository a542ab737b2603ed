import MoaiFlow

/// The reservation that orders the landings on one branch. Safety does not depend on it, but on the fence.
struct LandingLock: Sendable {
  private let keeper: ReservationKeeper
  private let name: String

  init(for worker: Worker) {
    keeper = ReservationKeeper(connection: worker.connection, agent: worker.agent)
    name = "land/\(worker.project.settings.branch)"
  }

  /// Waits until the lock is free. Each holder is bounded by its heartbeats and by the timeouts of its commands.
  func acquire(stop: StopSignal) async throws {
    let request = ReservationRequest(names: [name], purpose: "landing")
    while true {
      try stop.throwIfRaised()
      do {
        _ = try await retryingHub(stop) { try await keeper.reserve(request, waiting: .seconds(1), id: $0) }
        return
      } catch SwarmError.refused(.reservation(.taken)) {
        continue
      }
    }
  }

  /// Looks the reservation up, because a request whose response was lost may have taken it.
  func release(stop: StopSignal) async throws {
    try await retryingHub(stop) { _ in
      var next: TaskID?
      repeat {
        let page = try await ReservationReader(connection: keeper.connection).list(after: next)
        for reservation in page.reservations where reservation.agent == keeper.agent {
          do { try await keeper.release(reservation.token) } catch SwarmError.refused(.reservation(.lost)) {}
        }
        next = page.next
      } while next != nil
    }
  }
}
