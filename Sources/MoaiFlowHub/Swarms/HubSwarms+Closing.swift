import Logging
import MoaiFlow

// Closes swarms that are idle, or whose room is needed (`docs/internals/OpenSwarms.md`).
extension HubSwarms {
  /// How many swarms close at once. Their hints share a commit.
  static let closingBatch = 16
  /// The pause after an attempt to free memory that has not freed enough.
  private static let reliefPause = Duration.milliseconds(250)

  func closeIdleSwarms() async {
    pins.beginRound()
    await closeExpired()
    while places.count > configuration.swarms, !Task.isCancelled,
      await close(pins.candidates(limit: min(places.count - configuration.swarms, Self.closingBatch)))
    {}
    await freeMemory()
    await directory?.releaseUnusedJournals()
  }

  func closeExpired() async {
    guard let timeout = configuration.swarmIdleTimeout?.milliseconds else { return }
    while !Task.isCancelled, await close(pins.candidates(limit: Self.closingBatch, idleFor: timeout)) {}
  }

  /// Makes room for work, and sets its memory aside until ``MemoryGauge/release(_:)``.
  nonisolated func reserveMemory(_ bytes: Int) async throws(SwarmError) {
    guard let memory else { return }
    if memory.needsRelief(for: bytes) { await freeMemory(for: bytes) }
    try memory.reserve(bytes)
  }

  /// Drops caches and then closes swarms, until there is room for work of this size or nothing is left to free.
  func freeMemory(for bytes: Int = 0) async {
    await relief?.value
    guard let memory, memory.needsRelief(for: bytes), nextRelief <= .now || bytes > memory.limit.bytes / 10 else {
      return
    }
    relief =
      relief
      ?? Task {
        // The margin lets many requests pass before the next round.
        let wanted = bytes + memory.limit.bytes / 20
        memory.trim()
        if memory.needsRelief(for: wanted) {
          CacheBudget.shared.shrink()
          memory.trim()
        }
        pins.beginRound()
        while memory.needsRelief(for: wanted),
          await close(pins.candidates(limit: min(1 + places.count / 4, 4 * Self.closingBatch)))
        {
          await directory?.releaseUnusedJournals()
          memory.trim()
        }
        if memory.needsRelief(for: 0) { nextRelief = .now + Self.reliefPause }
        relief = nil
      }
    await relief?.value
  }

  /// Closes the idle ones among the candidates. Returns false if there are no candidates.
  @discardableResult
  func close(_ candidates: [SwarmPins.Candidate]) async -> Bool {
    let hints = await withTaskGroup(of: SwarmHint?.self) { group in
      for candidate in candidates { group.addTask { await self.closeIfIdle(candidate) } }
      var hints: [SwarmHint] = []
      for await case let hint? in group { hints.append(hint) }
      return hints
    }
    // Without its hint, a swarm is opened again by the next scan.
    if !hints.isEmpty { try? await directory?.save(hints) }
    return !candidates.isEmpty
  }

  /// - Returns: the hint to save, if it has changed.
  private func closeIfIdle(_ candidate: SwarmPins.Candidate) async -> SwarmHint? {
    let swarm = candidate.swarm
    // The swarm may not have been open for a tick yet.
    await swarm.superviseAgents(now: options.wallMilliseconds())
    let idleness = await swarm.idleness()
    if idleness == .needed { pins.touch(swarm.name) }
    guard idleness == .idle else { return nil }
    let current = await swarm.hint()
    guard !configuration.hasPendingNotifications(current.status.cursor), pins.withdraw(candidate) else { return nil }
    closed.remember(current)
    var changed: SwarmHint?
    let saved = savedHints[swarm.name]
    let task = Task {
      let hint = await shutDown(swarm)
      // The index would keep what another hub erases meanwhile.
      if swarm.isShared { await configuration.historyIndexes?.historyIndex(of: swarm.name).remove() }
      remember(hint)
      if hint != saved { changed = hint }
      move(swarm.name, to: nil)
    }
    move(swarm.name, to: .leaving(task))
    await task.value
    return changed
  }

  /// Closes a swarm, and returns its final hint.
  func shutDown(_ swarm: Swarm) async -> SwarmHint {
    do { try await swarm.shutDown() } catch {
      logger.warning("a checkpoint was not saved", metadata: ["swarm": "\(swarm.name)", "error": "\(error)"])
    }
    return await hint(of: swarm)
  }
}
