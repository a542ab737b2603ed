import HTTPTypes
import Logging
import MoaiCRDT
import MoaiFlow

// Creates, deletes, repairs and configures swarms.
extension HubSwarms {
  /// How often a swarm is created again because others keep deleting it.
  private static let creationAttempts = 64

  /// A swarm for the program that the hub runs in. It stays open.
  func swarm(_ name: SwarmName, createIfMissing: Bool) async throws(SwarmError) -> Swarm {
    let pin = pins.pin(name)
    defer { pin.release() }
    let swarm = createIfMissing ? try await findOrCreate(name, for: .use).swarm : try await find(name)
    pins.keep(name, forMilliseconds: nil)
    return swarm
  }

  /// Runs `body` with a swarm, which is created if it is missing. This hub does not delete it meanwhile.
  ///
  /// - Parameters:
  ///   - key: a request that is repeated with it gets the same result, for as long as the hub runs.
  ///   - body: is also told whether the swarm was created.
  func obtain<Answer: Sendable>(
    _ name: SwarmName, key: String?, _ body: @escaping @Sendable (Swarm, Bool) async throws -> Answer
  ) async throws -> Answer {
    let request = key.map { FinishedRequests.Request(work: .creation, swarm: name, key: $0) }
    let (swarm, isNew) = try await findOrCreate(name, for: .hold)
    defer { handle(.released(name)) }
    if isNew { finishedRequests.note(request) }
    let wasCreated = isNew || finishedRequests.contains(request)
    return try await uninterrupted { try await body(swarm, wasCreated) }
  }

  private func findOrCreate(_ name: SwarmName, for purpose: Lifecycle.Purpose) async throws(SwarmError)
    -> (swarm: Swarm, isNew: Bool)
  {
    var isNew = false
    for _ in 0..<Self.creationAttempts {
      do throws(SwarmError) {
        let swarm = try await find(name, for: purpose)
        guard await swarm.hasGone() else { return (swarm, isNew) }
        // Its streams must learn of the deletion before there is another swarm of its name.
        forgetIfGone(swarm)
        try? await swarm.shutDown()
        if purpose == .hold { handle(.released(name)) }
      } catch .engine(.noSuchSwarm) {
        do throws(JournalError) {
          _ = try await store.create(name)
          isNew = true
        } catch .alreadyExists {
          isNew = false
        } catch {
          throw SwarmError(error)
        }
      }
    }
    throw .busy
  }

  /// Whether a request with this idempotency key has deleted the swarm.
  func hasDeleted(_ name: SwarmName, key: String?) -> Bool {
    finishedRequests.contains(key.map { FinishedRequests.Request(work: .deletion, swarm: name, key: $0) })
  }

  /// Deletes a swarm with its history, and ends its streams.
  ///
  /// - Parameter key: a request that is repeated with it deletes nothing more, for as long as the hub runs.
  func delete(_ name: SwarmName, key: String?) async throws {
    let request = key.map { FinishedRequests.Request(work: .deletion, swarm: name, key: $0) }
    if finishedRequests.contains(request) { return }
    let swarm = try await acquire(name, for: .delete)
    savedHints[name] = nil
    pins.markDeleted(name, true)
    do {
      try await uninterrupted { [store, configuration] in
        try? await swarm?.shutDown()
        try await store.delete(name)
        await swarm?.announceDeletion()
        await configuration.historyIndexes?.historyIndex(of: name).remove()
      }
    } catch {
      pins.markDeleted(name, false)
      handle(.left(name, .closed(wakeTime: 0)))
      throw Problem(any: error)
    }
    reported.noteDeletion(of: name)
    finishedRequests.note(request)
    handle(.left(name, .deleted))
  }

  /// Replaces an entry that stops its swarm with one that changes nothing, and ends the swarm's streams.
  func skip(
    _ revision: Revision, of name: SwarmName, because reason: String, evenIfIntact: Bool
  ) async throws -> SkippedLoss {
    if lifecycle.isStopped { throw Problem(SwarmError.closed) }
    // A request that is refused must not disturb the swarm.
    _ = try await loss(of: revision, of: name, evenIfIntact: evenIfIntact)
    let swarm = try await acquire(name, for: .repair)
    savedHints[name] = nil
    defer { handle(.left(name, .closed(wakeTime: 0))) }
    return try await uninterrupted { [store] in
      try? await swarm?.shutDown()
      return try await SkippedLoss.skip(
        revision, in: try await store.open(name), because: reason, evenIfIntact: evenIfIntact, id: .random())
    }
  }

  /// Finishes the work even if its request is cancelled.
  private func uninterrupted<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws
    -> Value
  {
    try await Task(operation: work).value
  }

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

  /// Applies other settings to the open swarms, and to those that are opened later.
  func adopt(_ new: HubSettings) async {
    guard new != settings else { return }
    loader.settings = new
    nextScan = .min
    var swarms = running
    for name in lifecycle.loading {
      if let swarm = try? await find(name) { swarms.append(swarm) }
    }
    for swarm in swarms { await swarm.supervise(by: new.supervision) }
    // A swarm that cannot be written now gets the retention from another hub, or when it is opened next.
    for swarm in swarms { try? await loader.applyRetention(to: swarm) }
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
      leads[swarm.name] = time - self.now
    }
    let news = timesAhead.news(of: leads, at: now)
    for name in news {
      let end = Timestamp(milliseconds: self.now + (leads[name] ?? 0))
      logger.warning(
        """
        a swarm's journal time is ahead of this machine's clock; until the clock catches up, leases and votes may \
        last too long, and something scheduled for 1h from now may be due immediately
        """, metadata: ["swarm": "\(name)", "until": "\(end.rfc3339)"])
    }
    return news
  }
}
