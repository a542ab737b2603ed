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
    guard let names = try? await names(after: nil, limit: ReportedHints.limit + 1),
      names.count <= ReportedHints.limit
    else { return }
    if isShared, let directory {
      for stored in (try? await directory.hints(of: names)) ?? [:] { remember(stored.value.hint) }
    } else {
      await visit(names)
    }
  }

  /// Reads all hints. It schedules the swarms that are due soon, and visits those whose hint is missing or outdated.
  func scanIfDue() async {
    guard now >= nextScan else { return }
    let began = now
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
    let first = try await names(after: nil, limit: ReportedHints.limit + 1)
    reported.report(first.count <= ReportedHints.limit ? Set(first) : nil)
    var page = first
    var count = 0
    while !page.isEmpty, !Task.isCancelled {
      let unopened = page.filter { lifecycle.isClosed($0) }
      let hints = try await currentHints(of: unopened)
      for stored in hints.values { remember(stored.hint) }
      let needsRetention = settings.retention.isBounded
      await visit(
        unopened.filter { hints[$0].map { !$0.isCurrent || needsRetention && !$0.hint.hasRetention } ?? true })
      count += page.count
      page = page.count < Self.scanPage ? [] : try await names(after: page.last, limit: Self.scanPage)
    }
    return count
  }

  /// Reads hints again if a swarm was deleted meanwhile, so that the hub does not report it.
  private func currentHints(of names: [SwarmName]) async throws -> [SwarmName: StoredHint] {
    let deletions = reported.deletions
    let hints = try await directory?.hints(of: names) ?? [:]
    return deletions == reported.deletions ? hints : try await directory?.hints(of: names) ?? [:]
  }

  /// Wakes the swarms that are due, and retries those that have failed to open.
  func tick(at instant: ContinuousClock.Instant = .now) { handle(.tick, at: instant) }

  /// Keeps a long scan, or work that waits for memory, from delaying a hub that stops.
  func abandonBackgroundWork() {
    memory?.account.close()
    handle(.visitsCancelled)
  }

  /// Opens swarms without counting that as a use, so that they close as soon as their work is done.
  private func visit(_ names: [SwarmName]) async {
    guard !names.isEmpty else { return }
    await reply { .visitsRequested(names, $0) }
    await sweep()
  }

  func visit(_ name: SwarmName) async {
    defer { handle(.visited) }
    guard open(name) == nil, await directory?.isServedElsewhere(name) != true else { return }
    // The lifecycle repeats a visit whose swarm does not open.
    try? await find(name, for: .visit).tickIfDue(now: now)
  }

  private func remember(_ hint: SwarmHint) {
    reported.remember(hint)
    handle(.scheduled(hint.status.name, wakeTime: wakeTime(of: hint)))
  }

  /// A distant wake time is left to a later scan.
  func wakeTime(of hint: SwarmHint) -> Int64 {
    directory == nil || hint.wakeTime < now + 2 * Self.scanInterval ? hint.wakeTime : .max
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
      guard isShared || abs((hint.size.memory ?? 0) - (saved?.size.memory ?? 0)) > 1 << 20 else { continue }
      guard (try? await directory.save([hint])) != nil else { continue }
      if open(swarm.name) === swarm { savedHints[swarm.name] = hint }
    }
  }
}
