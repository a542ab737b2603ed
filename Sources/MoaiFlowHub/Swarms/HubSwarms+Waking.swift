import MoaiFlow

// Finds and opens the closed swarms that have work to do (`docs/internals/OpenSwarms.md`).
extension HubSwarms {
  /// How often a hub saves the hints of open swarms, and at most how often it reads those of other hubs.
  static let hintInterval = Duration.seconds(5)
  /// The milliseconds between two scans of a store that only this hub writes.
  private static let scanInterval: Int64 = 3_600_000
  private static let scanPage = 1_000

  /// Opens the default swarm. A small hub that has its store to itself also checks every other swarm.
  func start() async {
    let pin = pins.pin(.default)
    defer { pin.release() }
    _ = try? await swarm(.default)
    guard let names = try? await names(after: nil, limit: ClosedSwarms.reportLimit + 1),
      names.count <= ClosedSwarms.reportLimit
    else { return }
    if isShared, let directory {
      for stored in (try? await directory.hints(of: names)) ?? [:] { remember(stored.value.hint) }
    } else {
      await visit(names)
    }
  }

  /// Reads all hints. It schedules the swarms that are due soon, and visits those whose hint is missing or outdated.
  func scanIfDue() async {
    guard options.wallMilliseconds() >= nextScan else { return }
    let began = options.wallMilliseconds()
    var pause = Self.hintInterval.milliseconds
    if let count = try? await scan() {
      // On NATS each swarm costs a few requests.
      pause = isShared ? min(max(pause, Int64(count) * 60), Self.scanInterval) : Self.scanInterval
      guard directory != nil else { return nextScan = .max }
    }
    nextScan = began + pause
  }

  /// - Returns: the number of swarms.
  private func scan() async throws -> Int {
    let first = try await names(after: nil, limit: ClosedSwarms.reportLimit + 1)
    closed.report(first.count <= ClosedSwarms.reportLimit ? Set(first) : nil)
    var page = first
    var count = 0
    while !page.isEmpty, !Task.isCancelled {
      let unopened = page.filter { places[$0] == nil }
      let hints = try await directory?.hints(of: unopened) ?? [:]
      for (name, stored) in hints where end(of: name) != .deleted || isShared { remember(stored.hint) }
      let needsRetention = settings.retention.isBounded
      await visit(
        unopened.filter { hints[$0].map { !$0.isCurrent || needsRetention && !$0.hint.hasRetention } ?? true })
      count += page.count
      page = page.count < Self.scanPage ? [] : try await names(after: page.last, limit: Self.scanPage)
    }
    return count
  }

  func wakeDueSwarms() async { await visit(closed.takeDue(at: options.wallMilliseconds())) }

  /// Opens swarms without counting that as a use, so that they close as soon as their work is done.
  private func visit(_ names: [SwarmName]) async {
    for start in stride(from: 0, to: names.count, by: Self.closingBatch) where !Task.isCancelled {
      await withDiscardingTaskGroup { group in
        for name in names[start...].prefix(Self.closingBatch) { group.addTask { await self.visit(name) } }
      }
      await closeExpired()
    }
  }

  private func visit(_ name: SwarmName) async {
    guard open(name) == nil, await directory?.isServedElsewhere(name) != true else { return }
    do throws(SwarmError) {
      try await find(name).tickIfDue(now: options.wallMilliseconds())
    } catch .overLimit, .busy {
      closed.wake(name, at: options.wallMilliseconds() + Self.hintInterval.milliseconds)
    } catch {
      // `retryFailed` tries again.
    }
  }

  /// Keeps a closed swarm's hint. A distant wake time is left to a later scan.
  func remember(_ hint: SwarmHint) {
    closed.remember(hint)
    let horizon = directory == nil ? .max : options.wallMilliseconds() + 2 * Self.scanInterval
    if hint.wakeTime < horizon { closed.wake(hint.status.name, at: hint.wakeTime) }
  }

  func hint(of swarm: Swarm) async -> SwarmHint {
    var hint = await swarm.hint()
    if configuration.hasPendingNotifications(hint.status.cursor) { hint.wakeTime = 0 }
    return hint
  }

  /// Saves the hints of open swarms that others need: other hubs for their metrics, and this one for the size after a crash.
  func refreshHints() async {
    guard let directory, isShared || memory != nil else { return }
    for swarm in running where !Task.isCancelled {
      let saved = savedHints[swarm.name]
      guard await swarm.cursor != saved?.status.cursor else { continue }
      let hint = await hint(of: swarm)
      guard isShared || abs(hint.bytes - (saved?.bytes ?? 0)) > 1 << 20 else { continue }
      guard (try? await directory.save([hint])) != nil else { continue }
      if open(swarm.name) === swarm { savedHints[swarm.name] = hint }
    }
  }
}
