import HTTPTypes
import Logging
import MoaiCRDT
import MoaiFlow
import Synchronization

/// The swarms of a hub: opened on demand, each once, and closed when they are idle.
actor HubSwarms {
  /// A caller waits while its swarm is opening or leaving.
  enum Place {
    case opening(Task<Result<Swarm, SwarmError>, Never>)
    case open(Swarm)
    case leaving(Task<Void, Never>)
    /// It does not open, and is not tried again before that.
    case failed(SwarmError, until: ContinuousClock.Instant)
  }

  /// Reading a swarm that does not open may take seconds, and its callers try again.
  private static let pauseAfterFailure = Duration.seconds(5)
  /// How long it is left alone if nobody asks for it; then it may be whole again, or gone.
  private static let restAfterFailure = Duration.seconds(60)
  /// How long servers that keep the swarms may take to answer a hub that ends.
  private static let farewell = Duration.seconds(5)

  let store: any JournalStore
  let directory: (any SwarmDirectory)?
  /// Whether other hubs use the store too.
  let isShared: Bool
  let configuration: HubConfiguration
  private(set) var options: SwarmOptions
  nonisolated let pins: SwarmPins
  let memory: MemoryGauge?
  private let openings = WeightedSemaphore(capacity: 16)
  var closed = ClosedSwarms()
  /// The stored hints of the open swarms.
  var savedHints: [SwarmName: SwarmHint] = [:]
  /// In milliseconds since 1970.
  var nextScan = Int64.min
  /// The attempt to free memory that is in progress.
  var relief: Task<Void, Never>?
  var nextRelief = ContinuousClock.now
  private nonisolated let adopted: Mutex<HubSettings>
  let logger: Logger
  /// Whether what is written reaches the disk.
  nonisolated let storage: StorageWatch
  private(set) var places: [SwarmName: Place] = [:]
  private var timesAhead = TimesAhead()
  private var isClosed = false
  /// What ends when all have their answers who asked for a swarm that is made if there is none. A deletion waits for them.
  private var visits: [SwarmName: Task<Void, Never>] = [:]
  /// The newest requests to make or delete a swarm that were done: no journal remembers them.
  private var done: [Done] = []
  private static let doneLimit = 1_000

  private struct Done: Equatable {
    enum Work { case creation, deletion }

    let work: Work
    let swarm: SwarmName
    let key: String
  }

  private func note(_ request: Done) {
    done.append(request)
    if done.count > HubSwarms.doneLimit { done.removeFirst() }
  }

  /// Those that were deleted, for streams that end by that; others end because their swarm is opened anew.
  private nonisolated let deleted = Mutex<Set<SwarmName>>([])

  init(store: any JournalStore, _ configuration: HubConfiguration, logger: Logger) {
    var options = SwarmOptions()
    options.wallMilliseconds = configuration.time.wallMilliseconds
    options.monotonicMilliseconds = configuration.time.monotonicMilliseconds
    options.pauseLimit = configuration.time.pauseLimit
    // Agents could not renew their leases while the hub was down.
    options.resumesLeases = true
    options.stalenessLimit = configuration.stalenessLimit
    options.stalenessWatcher = { name, error in
      logger.warning("a swarm is unavailable", metadata: ["swarm": "\(name)", "error": "\(error)"])
    }
    options.historyIndexes = configuration.historyIndexes
    options.closedSwarmNotes = ClosedSwarmNotes()
    options.signatureVerifier = Ed25519Verifier()
    // Of a hub's 64 clients a hundredth waits a third longer with four times as many entries. While somebody loads many keys, others wait as
    // long as it takes to gather what they changed: 4 ms for so many, three times that for half a MiB of small ones.
    if !(store is any SharedNotes) {
      (options.checkpointEntries, options.checkpointBytes, options.checkpointKeys) = (1_000, 512 << 10, 4_000)
    } else {
      // As long as 64 clients need to come back. Each append costs three servers a flush; on SQLite to wait gains nothing.
      options.writersPatience = .milliseconds(5)
    }
    let settings = HubSettings(configuration)
    options.supervision = settings.supervision
    let storage = StorageWatch(isOnServers: store is any SharedNotes, logger: logger)
    let now = options.wallMilliseconds
    options.writingWatcher = { storage.note($0, bytes: $1, at: now()) }
    let memory = MemoryLimit(configuration).map(MemoryGauge.init)
    if let memory { CacheBudget.shared.setLimit(bytes: min(128 << 20, memory.limit.bytes / 8)) }
    options.growthLimits = GrowthLimits(configuration, memory)
    options.servedSince = options.monotonicMilliseconds()
    self.memory = memory
    self.storage = storage
    self.options = options
    self.store = store
    self.configuration = configuration
    directory = store as? any SwarmDirectory
    isShared = store is any SharedNotes
    pins = SwarmPins(now: options.monotonicMilliseconds)
    adopted = Mutex(settings)
    self.logger = logger
  }

  nonisolated func open(_ name: SwarmName) -> Swarm? {
    let swarm = pins[name]
    return swarm.flatMap { $0.isGone ? nil : $0 }
  }

  /// Why a stream ends whose swarm was closed.
  nonisolated func end(of name: SwarmName) -> StreamEnd {
    let isGone = pins[name]?.isGone ?? false
    return isGone || deleted.withLock { $0.contains(name) } ? .deleted : .shutdown
  }

  func move(_ name: SwarmName, to place: Place?) {
    places[name] = place
    if case .open(let swarm)? = place, !isClosed {
      pins.publish(swarm, as: name)
    } else {
      pins.publish(nil, as: name)
      savedHints[name] = nil
      if place == nil { visits[name] = nil }
    }
  }

  /// The swarm of a name. The caller must hold a pin of that name for as long as it uses the swarm.
  ///
  /// - Throws: 404 for a name that the store does not know.
  nonisolated func swarm(_ name: SwarmName) async throws(Problem) -> Swarm {
    if let swarm = open(name) { return swarm }
    do { return try await find(name) } catch { throw Problem(error) }
  }

  /// The same for the program that the hub runs in.
  func swarm(_ name: SwarmName, createIfMissing: Bool) async throws(SwarmError) -> Swarm {
    let pin = pins.pin(name)
    defer { pin.release() }
    while true {
      do throws(SwarmError) {
        let swarm = try await find(name)
        pins.keep(name, forMilliseconds: nil)
        return swarm
      } catch .engine(.noSuchSwarm) where createIfMissing {
        do throws(JournalError) { _ = try await create(name) } catch { throw SwarmError(error) }
      }
    }
  }

  func find(_ name: SwarmName) async throws(SwarmError) -> Swarm {
    while true {
      if isClosed { throw .closed }
      switch places[name] {
      case .open(let swarm):
        guard swarm.isGone else { return swarm }
        // Deleted at another hub. There may be a new one of its name.
        move(name, to: nil)
      case .leaving(let task): await task.value
      case .opening(let task): return try await task.value.get()
      case .failed(let error, let end):
        if .now < end { throw error }
        move(name, to: nil)
      case nil: return try await start(name).value.get()
      }
    }
  }

  /// Loads a swarm once there is room for it.
  private func load(_ name: SwarmName) async throws(SwarmError) -> Swarm {
    try await openings.enter()
    defer { openings.leave() }
    // Closing in the background is not enough when swarms open faster than that.
    if places.count > configuration.swarms + Self.closingBatch {
      await close(pins.candidates(limit: min(1 + places.count / 16, Self.closingBatch)))
    }
    let isLimited = configuration.memoryBytes != nil
    let stored = isShared && !isLimited ? nil : try? await directory?.hints(of: [name])[name]
    // Parsed JSON takes up to five times its size. Under the system's limit, only a swarm that cannot fit is refused.
    let cost = (stored?.hint.bytes ?? 0) * (isLimited ? 5 : 1)
    try await reserveMemory(cost)
    defer { memory?.release(cost) }
    if let stored, stored.isCurrent { savedHints[name] = stored.hint }
    return try await Swarm.open(name, in: store, createIfMissing: false, options: options)
  }

  private func start(_ name: SwarmName) -> Task<Result<Swarm, SwarmError>, Never> {
    let task = Task {
      let result: Result<Swarm, SwarmError>
      do throws(SwarmError) {
        let swarm = try await load(name)
        do throws(SwarmError) {
          try await bound(swarm)
        } catch .engine, .outcomeUnknown, .notCurrent {
          // What cannot be written now can be read. Its history is bounded when it is opened next.
        }
        result = .success(swarm)
      } catch {
        result = .failure(error)
      }
      opened(name, result)
      return result
    }
    move(name, to: .opening(task))
    return task
  }

  /// What holds at this hub.
  nonisolated var settings: HubSettings { adopted.withLock { $0 } }

  /// Goes on with other settings, in swarms that are open as in those that are opened later.
  func adopt(_ new: HubSettings) async {
    guard new != settings else { return }
    adopted.withLock { $0 = new }
    options.supervision = new.supervision
    nextScan = .min
    var swarms: [Swarm] = []
    for place in places.values {
      switch place {
      case .open(let swarm): swarms.append(swarm)
      case .opening(let task): if case .success(let swarm) = await task.value { swarms.append(swarm) }
      case .leaving, .failed: break
      }
    }
    for swarm in swarms { await swarm.supervise(by: new.supervision) }
    // What cannot be written now is bounded by another hub, or when it is opened next.
    for swarm in swarms { try? await bound(swarm) }
  }

  /// The settings with this hub's retention, if they have none.
  nonisolated func bounded(_ settings: SwarmSettings) -> SwarmSettings {
    guard !settings.retention.isBounded else { return settings }
    var bounded = settings
    bounded.retention = self.settings.retention
    return bounded
  }

  private nonisolated func bound(_ swarm: Swarm) async throws(SwarmError) {
    let settings = try await swarm.settings().settings
    let bounded = bounded(settings)
    if bounded != settings { _ = try await swarm.replaceSettings(bounded) }
  }

  private func opened(_ name: SwarmName, _ result: Result<Swarm, SwarmError>) {
    switch result {
    case .success(let swarm):
      deleted.withLock { _ = $0.remove(name) }
      move(name, to: .open(swarm))
    case .failure(.engine(.noSuchSwarm)):
      closed.forget(name)
      move(name, to: nil)
    case .failure(.overLimit), .failure(.busy): move(name, to: nil)
    case .failure(let error):
      move(name, to: .failed(error, until: .now + HubSwarms.pauseAfterFailure))
      logger.warning("a swarm cannot be opened", metadata: ["swarm": "\(name)", "error": "\(error)"])
    }
  }

  /// Those that are open. One that was deleted at another hub goes here, since the hub's clock asks each second.
  var running: [Swarm] {
    for case (let name, .open(let swarm)) in places where swarm.isGone {
      closed.forget(name)
      deleted.withLock { _ = $0.insert(name) }
      move(name, to: nil)
    }
    return places.sorted { $0.key < $1.key }.compactMap { if case .open(let swarm) = $0.value { swarm } else { nil } }
  }

  /// Tries those again that could not be opened, though nobody asks for them.
  func retryFailed(at now: ContinuousClock.Instant = .now) {
    for case (let name, .failed(_, let end)) in places where now >= end + HubSwarms.restAfterFailure {
      move(name, to: nil)
      _ = start(name)
    }
  }

  /// Warns of swarms whose time is ahead of this machine's clock.
  ///
  /// - Returns: those of which the log had not heard.
  @discardableResult
  func warnOfTimes(at now: ContinuousClock.Instant = .now) async -> [SwarmName] {
    var leads: [SwarmName: Int64] = [:]
    for swarm in running {
      let time = await swarm.journalTime
      // Asked behind it: what was written meanwhile does not come from the future.
      leads[swarm.name] = time - options.wallMilliseconds()
    }
    let news = timesAhead.news(of: leads, at: now)
    for name in news {
      let end = Timestamp(milliseconds: options.wallMilliseconds() + (leads[name] ?? 0))
      logger.warning(
        """
        a swarm's journal time is ahead of this machine's clock; until the clock catches up, leases and votes may \
        last too long, and something scheduled for 1h from now may be due immediately
        """, metadata: ["swarm": "\(name)", "until": "\(end.rfc3339)"])
    }
    return news
  }

  /// Those that could not be opened when that was last tried.
  var failed: [SwarmName] {
    places.keys.sorted().filter { if case .failed? = places[$0] { true } else { false } }
  }

  /// Does something with the swarm of a name, which is made if there is none, before anybody else at this hub can delete it.
  ///
  /// - Parameters:
  ///   - key: a request that is repeated under it is told the same, for as long as the hub runs.
  ///   - body: is also told whether the swarm was made.
  func obtain<Answer: Sendable>(
    _ name: SwarmName, key: String?, _ body: @escaping @Sendable (Swarm, Bool) async throws -> Answer
  ) async throws -> Answer {
    let request = key.map { Done(work: .creation, swarm: name, key: $0) }
    var isNew = false
    while true {
      do {
        let swarm = try await swarm(name)
        if await swarm.hasGone() {
          // Its streams hear that it was deleted, before there is another one of its name.
          deleted.withLock { _ = $0.insert(name) }
          try? await swarm.shutDown()
          continue
        }
        // Who deletes it at the same time may have begun before it was found, or since.
        guard case .open(let current)? = places[name], current === swarm else { continue }
        if isNew, let request { note(request) }
        let wasMade = isNew || request.map(done.contains) ?? false
        let (answer, others) = (Task { try await body(swarm, wasMade) }, visits[name])
        visits[name] = Task {
          _ = await answer.result
          await others?.value
        }
        return try await answer.value
      } catch let error as Problem where error.code == "unknown_swarm" {
        isNew = try await create(name)
      }
    }
  }

  /// - Returns: whether it was this call that made it.
  private func create(_ name: SwarmName) async throws(JournalError) -> Bool {
    do throws(JournalError) { _ = try await store.create(name) } catch .alreadyExists { return false }
    deleted.withLock { _ = $0.remove(name) }
    return true
  }

  /// Deletes a swarm with its history; its streams end.
  ///
  /// - Parameter key: a request that is repeated under it deletes nothing more, for as long as the hub runs: the journal that
  ///   would remember it has gone.
  func delete(_ name: SwarmName, key: String?) async throws(Problem) {
    let request = key.map { Done(work: .deletion, swarm: name, key: $0) }
    if let request, done.contains(request) { return }
    try await delete(name)
    if let request { note(request) }
  }

  private func delete(_ name: SwarmName) async throws(Problem) {
    var found: Swarm?
    // Who asked at the same time may have deleted it meanwhile, and another one may have its name.
    while found == nil {
      let swarm = try await swarm(name)
      if case .open(let current)? = places[name], current === swarm { found = swarm }
    }
    guard let swarm = found else { return }
    var failure: JournalError?
    deleted.withLock { _ = $0.insert(name) }
    let visit = visits.removeValue(forKey: name)
    let task = Task {
      await visit?.value
      try? await swarm.shutDown()
      do throws(JournalError) {
        try await store.delete(name)
        closed.forget(name)
        await swarm.announceDeletion()
      } catch {
        failure = error
        closed.wake(name, at: 0)
      }
      move(name, to: nil)
    }
    move(name, to: .leaving(task))
    await task.value
    guard let failure else { return }
    deleted.withLock { _ = $0.remove(name) }
    throw Problem(failure)
  }

  /// Puts an entry that changes nothing in the place of one that stops its swarm; the swarm's streams end. What is refused disturbs nobody.
  func skip(
    _ revision: Revision, of name: SwarmName, because reason: String, evenIfIntact: Bool
  ) async throws -> SkippedLoss {
    if isClosed { throw Problem(SwarmError.closed) }
    _ = try await loss(of: revision, of: name, evenIfIntact: evenIfIntact)
    var open = try? await swarm(name)
    while isMoving(name) { open = try? await swarm(name) }
    var result: Result<SkippedLoss, any Error> = .failure(Problem(SwarmError.closed))
    let task = Task {
      try? await open?.shutDown()
      do {
        result = .success(
          try await SkippedLoss.skip(
            revision, in: try await store.open(name), because: reason, evenIfIntact: evenIfIntact, id: .random()))
      } catch {
        result = .failure(error)
      }
      closed.wake(name, at: 0)
      move(name, to: nil)
    }
    move(name, to: .leaving(task))
    await task.value
    return try result.get()
  }

  /// Whether somebody else opens or closes the swarm, or has closed it.
  private func isMoving(_ name: SwarmName) -> Bool {
    switch places[name] {
    case .opening, .leaving: true
    case .open, .failed, nil: false
    }
  }

  nonisolated var durability: Durability { store.durability }

  /// What would be lost with an entry.
  ///
  /// - Throws: 422 for a revision at which there is none.
  func loss(of revision: Revision, of name: SwarmName, evenIfIntact: Bool) async throws -> SkippedLoss {
    do {
      return try await SkippedLoss(of: revision, in: try await journal(of: name), evenIfIntact: evenIfIntact)
    } catch let error as JournalError {
      switch error {
      case .invalid, .trimmed: throw Problem.invalid("/revision", error.description)
      default: throw error
      }
    }
  }

  /// A swarm's journal, for reading.
  func journal(of name: SwarmName) async throws(Problem) -> any Journal {
    do { return try await store.open(name) } catch { throw Problem(error) }
  }

  /// - Throws: 501 if the store makes no copies.
  func backup(to path: String) async throws(Problem) {
    do throws(JournalError) {
      if let writeBackup = configuration.writeBackup { return try await writeBackup(store, path) }
      if let store = store as? any BackupStore { return try await store.writeBackup(to: path) }
    } catch {
      throw Problem(error)
    }
    throw Problem(.notImplemented, "not_supported", "this storage backend does not support backups")
  }

  /// Whether none can be opened any more, because they or the store were closed.
  func areOver() async -> Bool {
    if isClosed { return true }
    // One answer of servers that keep the swarms, where a list of all takes one for each.
    do throws(JournalError) { _ = try await store.open(.default) } catch .closed { return true } catch {}
    return false
  }

  /// Finishes what is under way in every swarm, and closes the store.
  func close() async {
    isClosed = true
    for name in places.keys { pins.publish(nil, as: name) }
    for place in places.values {
      if case .opening(let task) = place { _ = await task.value }
    }
    // Servers that do not answer would hold the process for minutes. Without the store, what waits for them ends.
    let limit = Task { [store] in
      guard store is any SharedNotes else { return }
      try await Task.sleep(for: HubSwarms.farewell)
      try? await store.close()
    }
    for case .leaving(let task) in places.values { await task.value }
    var hints: [SwarmHint] = []
    for swarm in running {
      for edits in await swarm.finishCopies() {
        logger.warning("a copy's edits were not sent", metadata: ["swarm": "\(swarm.name)", "error": "\(edits)"])
      }
      let isIntact = (try? await swarm.status()) != nil
      let hint = await shutDown(swarm)
      if isIntact, hint != savedHints[swarm.name] { hints.append(hint) }
    }
    if !hints.isEmpty { try? await directory?.save(hints) }
    limit.cancel()
    try? await store.close()
  }
}
