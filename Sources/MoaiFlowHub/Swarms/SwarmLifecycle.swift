import MoaiFlow

/// Decides when each of a hub's swarms opens, closes and wakes (`docs/internals/OpenSwarms.md`).
///
/// It is pure: ``HubSwarms`` tells it what has happened, and carries out the effects that it returns.
struct SwarmLifecycle<Instance: Sendable>: Sendable {
  /// Identifies a waiting caller. Each ticket gets exactly one ``Effect/reply(_:_:)``.
  typealias Ticket = Int

  struct Moment: Sendable {
    /// Milliseconds since 1970.
    let wall: Int64
    let instant: ContinuousClock.Instant
  }

  enum Purpose: Sendable, CaseIterable {
    case use
    /// Background work, which is repeated later if the swarm cannot open now.
    case visit
    /// A use that delays deletions and repairs until ``Event/released(_:)``.
    case hold
    /// Exclusive use until ``Event/left(_:_:)``. It is also granted if the swarm is too large to open.
    case delete
    /// Exclusive use until ``Event/left(_:_:)``, whether or not the swarm opens.
    case repair
  }

  enum Departure: Sendable {
    /// The swarm still exists, and must be open again at this time.
    case closed(wakeTime: Int64)
    case deleted
  }

  enum Event: Sendable {
    case requested(SwarmName, Purpose, Ticket)
    case loaded(SwarmName, Result<Instance, SwarmError>)
    case released(SwarmName)
    /// An idle swarm starts to close. Only valid if ``SwarmLifecycle/isClosable(_:)``.
    case withdrawn(SwarmName)
    case left(SwarmName, Departure)
    /// Another hub has deleted an open swarm.
    case vanished(SwarmName)
    case scheduled(SwarmName, wakeTime: Int64)
    /// The reply comes when no visit is left.
    case visitsRequested([SwarmName], Ticket)
    case visited
    /// The hub is about to stop, and starts no more visits.
    case visitsCancelled
    /// Time has passed.
    case tick
    /// The reply comes when the sweep has ended.
    case sweepRequested(MemoryPressure, Ticket)
    case sweepStepFinished(foundWork: Bool, MemoryPressure)
    /// The reply comes when no swarm is loading or leaving.
    case stopRequested(Ticket)
  }

  enum Effect: Sendable {
    /// Ends with ``Event/loaded(_:_:)``.
    case load(SwarmName, isBackground: Bool)
    /// Shows or hides a swarm for requests that do not ask the lifecycle.
    case publish(SwarmName, Instance?)
    case reply(Ticket, Result<Instance?, SwarmError>)
    /// Ends with ``Event/visited``.
    case visit(SwarmName)
    /// Ends with ``Event/sweepStepFinished(foundWork:_:)``.
    case sweep(SwarmSweep.Step, beginsRound: Bool)
  }

  private enum State {
    case closed
    /// Waits until other swarms have closed.
    case queued
    case loading
    case open(Instance)
    /// Waits for the holds to end before it grants exclusive use.
    case draining(Instance?, Ticket)
    case leaving
    /// It is not tried again before that instant.
    case failed(SwarmError, until: ContinuousClock.Instant)
  }

  private struct Place {
    var state = State.closed
    var waiting: [(purpose: Purpose, ticket: Ticket)] = []
    var holds = 0
  }

  /// Loading a damaged swarm may take seconds, and its callers try again.
  private static var pauseAfterFailure: Duration { .seconds(5) }
  /// How long a failed swarm is left alone if no caller asks for it.
  private static var restAfterFailure: Duration { .seconds(60) }
  /// The milliseconds until a visit that found no room is repeated.
  private static var visitRetry: Int64 { 5_000 }

  private var places: [SwarmName: Place] = [:]
  private var queued: [SwarmName] = []
  /// The loads that may start over the capacity. Each step of a sweep renews it.
  private var loadCredit = 0
  private var schedule = VisitSchedule()
  private var sweep: SwarmSweep
  private var waitingForVisits: [Ticket] = []
  private var waitingForSweep: [Ticket] = []
  private var waitingForStop: [Ticket] = []
  private(set) var isStopped = false
  private var effects: [Effect] = []

  /// - Parameters:
  ///   - capacity: the number of open swarms from which unused ones close.
  ///   - idleTimeout: the milliseconds after which an unused swarm closes.
  init(capacity: Int, idleTimeout: Int64?) { sweep = SwarmSweep(capacity: capacity, idleTimeout: idleTimeout) }

  // MARK: Looking

  subscript(name: SwarmName) -> Instance? { if case .open(let swarm)? = places[name]?.state { swarm } else { nil } }

  /// Whether the hub does nothing with the swarm.
  func isClosed(_ name: SwarmName) -> Bool { places[name] == nil }

  func isClosable(_ name: SwarmName) -> Bool { self[name] != nil && places[name]?.holds == 0 && !isStopped }

  /// In ascending order of their names.
  var open: [Instance] { places.keys.sorted().compactMap { self[$0] } }

  var loading: [SwarmName] { places.compactMap { if case .loading = $1.state { $0 } else { nil } } }

  /// The swarms that did not open at the last attempt, in ascending order.
  var failed: [SwarmName] { places.compactMap { if case .failed = $1.state { $0 } else { nil } }.sorted() }

  // MARK: Events

  mutating func handle(_ event: Event, at now: Moment) -> [Effect] {
    switch event {
    case .requested(let name, let purpose, let ticket):
      places[name, default: Place()].waiting.append((purpose, ticket))
      serve(name, at: now)
    case .loaded(let name, let result): finishLoading(name, result, at: now)
    case .released(let name):
      places[name]?.holds -= 1
      serve(name, at: now)
    case .withdrawn(let name): move(name, to: .leaving)
    case .left(let name, let departure): leave(name, departure, at: now)
    case .vanished(let name): if self[name] != nil { leave(name, .deleted, at: now) }
    case .scheduled(let name, let time): schedule.wake(name, at: time)
    case .visitsRequested(let names, let ticket):
      schedule.add(names)
      waitingForVisits.append(ticket)
    case .visited:
      // Visited swarms count as unused, so they close as fast as they open.
      if schedule.finish() { startSweep(.normal, beginsRound: false, at: now) }
    case .visitsCancelled: schedule.cancel()
    case .tick: wakeDueSwarms(at: now)
    case .sweepRequested(let pressure, let ticket):
      waitingForSweep.append(ticket)
      startSweep(pressure, beginsRound: true, at: now)
    case .sweepStepFinished(let foundWork, let pressure):
      loadCredit = SwarmSweep.batch
      let step = sweep.next(foundWork: foundWork && !isStopped, pressure, open: activeCount, at: now.instant)
      if let step { effects.append(.sweep(step, beginsRound: false)) }
    case .stopRequested(let ticket): stop(ticket, at: now)
    }
    startWork(at: now)
    replyToFinishedWaits()
    return exchange(&effects, with: [])
  }

  /// Responds to a swarm's callers in order of arrival, as far as its state allows.
  private mutating func serve(_ name: SwarmName, at now: Moment) {
    if case .failed(_, let end)? = places[name]?.state, now.instant >= end, places[name]?.waiting.isEmpty == false {
      move(name, to: .closed)
    }
    var waiting = places[name]?.waiting[...] ?? []
    places[name]?.waiting = []
    while let (purpose, ticket) = waiting.first, grant(purpose, to: ticket, of: name) { waiting.removeFirst() }
    places[name]?.waiting = Array(waiting)
    guard let place = places[name] else { return }
    switch place.state {
    case .draining(let swarm, let ticket) where place.holds == 0:
      move(name, to: .leaving)
      effects.append(.reply(ticket, .success(swarm)))
    case .closed where !waiting.isEmpty:
      move(name, to: .queued)
      queued.append(name)
    case .closed where place.holds == 0: places[name] = nil
    default: break
    }
  }

  /// Returns false if the caller must wait.
  private mutating func grant(_ purpose: Purpose, to ticket: Ticket, of name: SwarmName) -> Bool {
    switch (places[name]?.state, purpose) {
    case _ where isStopped: effects.append(.reply(ticket, .failure(.closed)))
    case (.open(let swarm)?, .delete), (.open(let swarm)?, .repair): move(name, to: .draining(swarm, ticket))
    case (.open(let swarm)?, _):
      if purpose == .hold { places[name]?.holds += 1 }
      effects.append(.reply(ticket, .success(swarm)))
    case (.failed?, .repair), (.failed(.overLimit, _)?, .delete): move(name, to: .draining(nil, ticket))
    case (.failed(let error, _)?, _): effects.append(.reply(ticket, .failure(error)))
    default: return false
    }
    return true
  }

  private mutating func finishLoading(_ name: SwarmName, _ result: Result<Instance, SwarmError>, at now: Moment) {
    let isVisited = places[name]?.waiting.contains { $0.purpose == .visit } ?? false
    switch result {
    case .success(let swarm): move(name, to: .open(swarm))
    case .failure(let error): move(name, to: .failed(error, until: now.instant + Self.pauseAfterFailure))
    }
    serve(name, at: now)
    // Only damage is remembered. A missing swarm may be created, and memory may be freed, at any moment.
    switch result {
    case .failure(.engine(.noSuchSwarm)): schedule.forget(name)
    case .failure(.overLimit), .failure(.busy):
      if isVisited { schedule.wake(name, at: now.wall + Self.visitRetry) }
    default: return
    }
    guard case .failed? = places[name]?.state else { return }
    move(name, to: .closed)
    serve(name, at: now)
  }

  private mutating func leave(_ name: SwarmName, _ departure: Departure, at now: Moment) {
    switch departure {
    case .closed(let time): schedule.wake(name, at: time)
    case .deleted: schedule.forget(name)
    }
    move(name, to: .closed)
    serve(name, at: now)
  }

  private mutating func wakeDueSwarms(at now: Moment) {
    let rested = places.compactMap { name, place -> SwarmName? in
      guard case .failed(_, let end) = place.state, now.instant >= end + Self.restAfterFailure else { return nil }
      return name
    }
    for name in rested.sorted() { leave(name, .closed(wakeTime: now.wall), at: now) }
    schedule.addDue(at: now.wall)
  }

  private mutating func stop(_ ticket: Ticket, at now: Moment) {
    isStopped = true
    schedule.cancel()
    waitingForStop.append(ticket)
    for name in exchange(&queued, with: []) { move(name, to: .closed) }
    for name in places.keys.sorted() {
      if self[name] != nil { effects.append(.publish(name, nil)) }
      serve(name, at: now)
    }
  }

  private mutating func move(_ name: SwarmName, to state: State) {
    let wasOpen = self[name] != nil
    places[name]?.state = state
    if !isStopped, wasOpen || self[name] != nil { effects.append(.publish(name, self[name])) }
  }

  // MARK: Starting work

  /// The swarms that take memory, or soon will.
  private var activeCount: Int { places.count - queued.count }

  private mutating func startSweep(_ pressure: MemoryPressure, beginsRound: Bool, at now: Moment) {
    guard !isStopped, let step = sweep.start(pressure, open: activeCount, at: now.instant) else { return }
    effects.append(.sweep(step, beginsRound: beginsRound))
  }

  private mutating func startWork(at now: Moment) {
    while let name = queued.first {
      // Closing in the background is not enough when swarms open faster than that.
      if activeCount > sweep.capacity + SwarmSweep.batch {
        guard loadCredit > 0 else {
          startSweep(.normal, beginsRound: false, at: now)
          break
        }
        loadCredit -= 1
      }
      queued.removeFirst()
      move(name, to: .loading)
      effects.append(.load(name, isBackground: places[name]?.waiting.allSatisfy { $0.purpose == .visit } ?? true))
    }
    while let name = schedule.startNext() { effects.append(.visit(name)) }
  }

  private mutating func replyToFinishedWaits() {
    var tickets: [Ticket] = []
    if schedule.isIdle { tickets += exchange(&waitingForVisits, with: []) }
    if !sweep.isRunning { tickets += exchange(&waitingForSweep, with: []) }
    if !waitingForStop.isEmpty, !sweep.isRunning, !isChangingAnySwarm { tickets += exchange(&waitingForStop, with: []) }
    effects += tickets.map { .reply($0, .success(nil)) }
  }

  private var isChangingAnySwarm: Bool {
    places.values.contains { place in
      switch place.state {
      case .loading, .draining, .leaving: true
      case .closed, .queued, .open, .failed: false
      }
    }
  }
}
