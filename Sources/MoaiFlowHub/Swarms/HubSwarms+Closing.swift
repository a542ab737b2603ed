import Logging
import MoaiFlow

// Closes swarms that are idle, or whose room is needed (`docs/internals/OpenSwarms.md`).
extension HubSwarms {
  func closeIdleSwarms() async {
    await sweep()
    await directory?.releaseUnusedJournals()
  }

  /// Drops caches and closes swarms, until there is room or nothing is left to free.
  func sweep() async { await reply { .sweepRequested(pressure, $0) } }

  private var pressure: MemoryPressure { memory?.pressure ?? .normal }

  func perform(_ step: SwarmSweep.Step, beginsRound: Bool) async {
    if beginsRound { pins.beginRound() }
    var foundWork = true
    switch step {
    case .dropCaches: await dropCaches()
    case .close(let limit, let idleTime):
      foundWork = await close(pins.candidates(limit: limit, idleFor: idleTime))
      guard foundWork, pressure > .normal else { break }
      await directory?.releaseUnusedJournals()
      await memory?.trim()
    }
    handle(.sweepStepFinished(foundWork: foundWork, pressure))
  }

  private nonisolated func dropCaches() async {
    guard let memory else { return }
    await memory.trim()
    guard case let pressure = memory.pressure, pressure > .normal else { return }
    // The caches estimate their size from JSON, and can hold many times more.
    caches.shrink(by: pressure == .critical ? 64 : 8)
    await memory.trim()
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
    let (swarm, name) = (candidate.swarm, candidate.swarm.name)
    // The swarm may not have been open for a tick yet.
    await swarm.superviseAgents(now: now)
    let idleness = await swarm.idleness()
    if idleness == .needed { pins.touch(name) }
    guard idleness == .idle else { return nil }
    let current = await swarm.hint()
    guard !configuration.hasPendingNotifications(current.status.cursor), lifecycle.isClosable(name),
      pins.withdraw(candidate)
    else { return nil }
    handle(.withdrawn(name))
    reported.remember(current)
    let saved = savedHints.removeValue(forKey: name)
    let hint = await finalHint(of: swarm) { try await swarm.evict() }
    // The index would keep what another hub erases meanwhile.
    if swarm.isShared { await configuration.historyIndexes?.historyIndex(of: name).remove() }
    reported.remember(hint)
    handle(.left(name, .closed(wakeTime: wakeTime(of: hint))))
    return hint == saved ? nil : hint
  }

  /// Closes a swarm with `close`, and describes it.
  func finalHint(of swarm: Swarm, after close: @Sendable () async throws -> Void) async -> SwarmHint {
    do { try await close() } catch {
      logger.warning("a checkpoint was not saved", metadata: ["swarm": "\(swarm.name)", "error": "\(error)"])
    }
    return await hint(of: swarm)
  }
}
