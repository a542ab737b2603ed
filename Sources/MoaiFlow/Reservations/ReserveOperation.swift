import MoaiCRDT

/// Acquires a reservation, and waits for its turn if the files or names are taken.
///
/// Waiting costs no entry. A retry with the same ID returns the original reservation.
struct ReserveOperation: LocalOperation {
  private let author: AgentID
  private let via: AgentID?
  private let id: CommandID
  private let request: ReservationRequest
  private let hash: UInt64
  private var attempt = 0
  private var place: Int?
  private var mayTick = true
  /// The reservations of departed agents that this operation has released, so that it releases each only once.
  private var cleared: Set<LeaseToken> = []
  private var isClearing = false
  /// False once the caller may have gone. A restart would count as its heartbeat.
  private var mayRestart = true

  static let isCancellable = true
  var agent: AgentID? { author }

  init(_ request: ReservationRequest, by author: AgentID, via: AgentID?, id: CommandID) {
    (self.request, self.author, self.via, self.id) = (request, author, via, id)
    var writer = ByteWriter()
    ReservationCommand.reserve(request).encode(into: &writer)
    hash = writer.bytes.stableHash
  }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    Reservation
  > {
    switch event {
    case .begun:
      try request.check()
      guard request.milliseconds != nil || request.lease != nil || swarm.core.roster[author] != nil else {
        throw .invalid(
          field: "/lease_ms",
          "is required because \(author) is not a registered agent; give a duration, or register the agent")
      }
    case .read: break
    case .woken:
      // The cleanup for a failed or departed agent has already run. A new call would count as a heartbeat.
      guard !hasGone(in: swarm) else {
        let refusal = refusal(in: swarm)
        pause(&swarm)
        mayRestart = false
        throw refusal
      }
      mayTick = true
    case .applied(let aftermath):
      if isClearing {
        isClearing = false
        break
      }
      // A tick only advances journal time.
      if case .journal = aftermath.outcome.result { break }
      if let made = try reservation(of: aftermath.outcome, in: &swarm) {
        mayRestart = false
        try releaseIfGone(made.token, in: &swarm)
        return .done(made)
      }
      attempt += 1
    case .failed(let error):
      leave(&swarm)
      // The error may be the tick's, while an earlier attempt to reserve is in the journal.
      throw swarm.answer(to: id.attempt(attempt), by: author, after: error)
    case .timedOut, .abandoned:
      let refusal = refusal(in: swarm)
      pause(&swarm)
      throw refusal
    }
    if let stopped = swarm.stopped { throw stopped }
    while let earlier = swarm.core.outcome(of: id.attempt(attempt), by: author, requestHash: hash) {
      if let made = try reservation(of: earlier, in: &swarm) { return .done(made) }
      attempt += 1
    }
    if mayTick, let tick = swarm.tick(at: swarm.instant.wall) {
      mayTick = false
      return .append(tick)
    }
    let place = place ?? swarm.reservationQueue.enter(request, of: author, at: swarm.instant.monotonic)
    self.place = place
    if predecessor(of: place, in: swarm) == nil,
      swarm.core.reservations.obstacle(to: request, by: author, swarm.core.tasks) == nil
    {
      let command = Command.reservation(.reserve(request), swarm.epoch)
      return .append(Entry(author: author, via: via, id: id.attempt(attempt), requestHash: hash, command: command))
    }
    if let release = releaseOfAbandoned(in: swarm) { return .append(release) }
    return .wait(.init(key: .reservations))
  }

  func mayBeCausedByLag(at error: SwarmError) -> Bool { mayRestart && error.mayBeCausedByLag }

  /// Whether the caller has failed or unregistered since the call began.
  private func hasGone(in swarm: SwarmMachine) -> Bool {
    guard let agent = swarm.core.roster[author] else { return request.endsWithItsAgent }
    return agent.failure != nil
  }

  /// The agent's failure or departure may precede the reservation in the journal. Nothing else would release it then.
  private func releaseIfGone(_ token: LeaseToken, in swarm: inout SwarmMachine) throws(SwarmError) {
    guard request.endsWithItsAgent, hasGone(in: swarm),
      swarm.core.reservations.isHeld(token, by: author, swarm.core.tasks)
    else { return }
    swarm.accept(release(of: token, by: author, via: via, in: swarm))
    throw .refused(.reservation(.lost(token)))
  }

  /// The release from `releaseIfGone` may be lost, so a contender repeats it. Nil if none is needed or one is queued.
  private mutating func releaseOfAbandoned(in swarm: SwarmMachine) -> Entry? {
    let (reservations, roster) = (swarm.core.reservations, swarm.core.roster)
    for held in reservations.holdings(ofOthersThan: author, swarm.core.tasks)
    where held.request.endsWithItsAgent && held.taken(from: request) != nil {
      let isThere = roster[held.agent].map { $0.failure == nil } ?? false
      guard !isThere, !cleared.contains(held.token) else { continue }
      let release = release(of: held.token, by: held.agent, via: author, in: swarm)
      let isOnItsWay = (swarm.queue.written + swarm.queue.pending).contains {
        $0.entry.author == release.author && $0.entry.command == release.command
      }
      guard !isOnItsWay else { continue }
      cleared.insert(held.token)
      isClearing = true
      return release
    }
    return nil
  }

  private func release(of token: LeaseToken, by agent: AgentID, via: AgentID?, in swarm: SwarmMachine) -> Entry {
    let command = Command.reservation(.release(token), swarm.epoch)
    return Entry(author: agent, via: via, id: swarm.options.makeCommandID(), requestHash: 0, command: command)
  }

  /// Returns nil if another agent won the race.
  private mutating func reservation(
    of outcome: Outcome, in swarm: inout SwarmMachine
  ) throws(SwarmError) -> Reservation? {
    switch outcome.result {
    case .reservation(.reserved(let token, let expiresAt)):
      leave(&swarm)
      if let made = swarm.core.reservations.reservation(token.task) { return made }
      // The reservation has ended since, so reconstruct it.
      let since = swarm.core.time(of: id.attempt(attempt), by: author) ?? swarm.core.time
      return Reservation(token: token, agent: author, request: request, since: since, expiresAt: expiresAt)
    case .refused(.reservation(.taken)): return nil
    case .refused(let refusal):
      leave(&swarm)
      throw .refused(refusal)
    default: preconditionFailure("a reservation is answered with one")
    }
  }

  private func predecessor(
    of place: Int, in swarm: SwarmMachine
  ) -> (place: ReservationQueue.Place, what: String)? {
    swarm.reservationQueue.predecessor(of: place) { swarm.core.reservations.holdings(swarm.core.tasks) }
  }

  private func refusal(in swarm: SwarmMachine) -> SwarmError {
    if let taken = swarm.core.reservations.obstacle(to: request, by: author, swarm.core.tasks) {
      return .refused(.reservation(.taken(taken)))
    }
    guard let place, let (first, what) = predecessor(of: place, in: swarm) else { return .busy }
    // It is free, but an earlier waiter is about to take it.
    return .refused(
      .reservation(
        .taken(
          .init(what: what, agent: first.agent, purpose: first.request.purpose, since: swarm.core.time, until: nil))))
  }

  private mutating func leave(_ swarm: inout SwarmMachine) {
    guard let place else { return }
    swarm.reservationQueue.leave(place)
    self.place = nil
    wakeOthers(in: swarm)
  }

  private mutating func pause(_ swarm: inout SwarmMachine) {
    guard let place else { return }
    swarm.reservationQueue.pause(place, at: swarm.instant.monotonic)
    self.place = nil
    wakeOthers(in: swarm)
  }

  /// Wakes callers that this one may have blocked, whether they wait for a reservation or for any concern.
  private func wakeOthers(in swarm: SwarmMachine) {
    swarm.waitQueues.wake(at: .reservations)
    guard swarm.waitQueues.hasConcernWaiters else { return }
    let wishes = swarm.reservationQueue.wishes.filter { $0.request.conflict(with: request) != nil }
    for agent in Set(wishes.map(\.agent)).sorted() where agent != author {
      for keys in [false, true] { swarm.waitQueues.wake(at: .concerns(keys: keys), for: agent) }
    }
  }
}
