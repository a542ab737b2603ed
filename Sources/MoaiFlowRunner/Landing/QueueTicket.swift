import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// An attempt's place in the landing queue.
///
/// Only the head of each runner's ``LandingQueue`` asks the hub for the target's lock. Safety does not depend on the lock
/// or on the priorities, but on the fence. Each holder is bounded by its heartbeats and by the timeouts of its commands.
final class QueueTicket: Sendable {
  private let queue: LandingQueue
  private let slot: Int
  private let keeper: ReservationKeeper
  private let stop: StopSignal
  private let lock: String
  /// The names of the files for which this attempt has asked for the next turn.
  private let priorities = Mutex<[String]>([])

  init(in queue: LandingQueue, for worker: Worker, stop: StopSignal) {
    self.queue = queue
    self.stop = stop
    slot = worker.slot.number
    keeper = ReservationKeeper(connection: worker.connection, agent: worker.agent)
    lock = "land/\(worker.project.settings.branch)"
  }

  var isSuperseded: Bool { queue.isSuperseded(slot) }

  /// The first attempt in the queue builds on the real tip, and each other one on the candidate ahead of it.
  func predictTip(reading tip: () async throws -> ObjectID) async throws -> ObjectID {
    queue.join(slot)
    var ahead: ObjectID?
    try await wait {
      if queue.isFirst(slot) { return true }
      ahead = queue.base(for: slot)
      return ahead != nil
    }
    let base = if let ahead { ahead } else { try await tip() }
    queue.begin(slot, on: base, isTip: ahead == nil)
    return base
  }

  /// Returns false if the prediction has changed before the turn came.
  func awaitTurn() async throws -> Bool {
    if !queue.contains(slot) { queue.join(slot) }
    var isOutdated = false
    try await wait {
      let isFirst = queue.isFirst(slot)
      isOutdated = isSuperseded
      return isFirst || isOutdated
    }
    if !isOutdated { try await reserve([lock], purpose: "landing") }
    return !isOutdated
  }

  func didRead(tip: ObjectID) { queue.confirm(tip: tip, for: slot) }

  func publish(_ candidate: ObjectID?) { queue.publish(candidate, of: slot) }

  func leave(landed: ObjectID? = nil) async throws {
    defer { queue.leave(slot, landed: landed) }
    if queue.isFirst(slot) { try await release { $0 == [lock] } }
  }

  /// Releases everything, including a lock whose release has failed before.
  func close() async throws { try await release { _ in true } }

  // MARK: Priority for contested files

  /// A branch's name cannot contain a colon.
  private func name(of file: String) -> String { "\(lock):\(SmallFile.name(for: file))" }

  func priority(for files: [String]) async throws -> LandingMachine.Priority {
    let holders = Dictionary(try await reservations().flatMap { held in held.request.names.map { ($0, held.agent) } }) {
      $1
    }
    let taken = files.filter { holders[name(of: $0)] ?? keeper.agent != keeper.agent }
    if !taken.isEmpty { return .taken(taken) }
    return files.prefix(ReservationRequest.thingLimit).allSatisfy { holders[name(of: $0)] != nil } ? .own : .free
  }

  /// An attempt holds nothing while it waits, so two attempts cannot deadlock.
  func takePriority(for files: [String]) async throws {
    try await close()
    let new = files.map(name(of:))
    let names = priorities.withLock { names in
      names = Array((new + names.filter { !new.contains($0) }).prefix(ReservationRequest.thingLimit))
      return names
    }
    try await reserve(names, purpose: "landing next in \(files.summarized)".harmless.shortened(bytes: 500))
  }

  // MARK: Waiting

  private func wait(until condition: () -> Bool) async throws {
    await queue.wakeup.wait { stop.isRaised || condition() }
    try stop.throwIfRaised()
  }

  private func reserve(_ names: [String], purpose: String) async throws {
    let request = ReservationRequest(names: names, purpose: purpose)
    while true {
      try stop.throwIfRaised()
      do {
        _ = try await retryingHub(stop) { try await keeper.reserve(request, waiting: .seconds(1), id: $0) }
        return
      } catch SwarmError.refused(.reservation(.taken)) {}
    }
  }

  private func reservations() async throws -> [Reservation] {
    var all: [Reservation] = []
    var next: TaskID?
    repeat {
      let page = try await retryingHub(stop) { _ in
        try await ReservationReader(connection: keeper.connection).list(after: next)
      }
      all += page.reservations
      next = page.next
    } while next != nil
    return all
  }

  /// Looks the reservations up, because a request whose response was lost may have taken one.
  private func release(where matches: ([String]) -> Bool) async throws {
    for held in try await reservations()
    where held.agent == keeper.agent && !held.request.names.isEmpty && matches(held.request.names) {
      do { try await retryingHub(stop) { _ in _ = try await keeper.release(held.token) } } catch SwarmError.refused(
        .reservation(.lost))
      {}
    }
  }
}
