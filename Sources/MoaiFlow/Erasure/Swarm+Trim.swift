extension Swarm {
  /// How often a trim starts again because another hub has saved a checkpoint, before it fails with `busy`.
  private static let trimAttempts = 16

  /// Deletes all history, and returns when removed and overwritten content has left the data files (rule §6.7).
  ///
  /// Current values stay, and so do kept conflicts. History, explanations and rewinds cannot reach before the returned
  /// revision. Earlier bases are refused, and readers with an earlier cursor get a snapshot.
  ///
  /// - Throws: `.engine` if some content may be left. The horizon may have moved, and another trim continues from there.
  @discardableResult
  public func trimHistory() async throws(SwarmError) -> Revision { try await trim().horizon }

  package func trim() async throws(SwarmError) -> TrimReport {
    while saving.isTaken || trimming != nil {
      await trimming?.value
      await saving.over()
    }
    if let stopped = machine.stopped { throw stopped }
    saving.begin()
    defer { saving.end() }
    let previousHorizon = machine.horizon
    if isShared { try await catchUpWithJournal() }
    if try await needsErasure() { try await eraseEverything() }
    try await raiseFloorToHorizon()
    return machine.trimReport(since: previousHorizon)
  }

  /// A trim that was interrupted, or that an earlier release made, has left content in the checkpoint at the horizon.
  private func needsErasure() async throws(SwarmError) -> Bool {
    let horizon = machine.core.horizon.revision
    if machine.core.hasHistory { return true }
    guard horizon > 0 else { return false }
    do {
      let floor = try await SwarmState.loading(
        from: journal, upTo: horizon, limits: options.tableLimits, memory: replayMemory())
      return floor.revision < horizon || floor.holdsHistory
    } catch .trimmed {
      // Another hub has trimmed further.
      return false
    }
  }

  /// Moves the horizon to a checkpoint that has no content that was removed before this call.
  ///
  /// Beside other writers, that takes two rounds. The checkpoint of the second includes the erasure of the first.
  private func eraseEverything() async throws(SwarmError) {
    var erasedAt: Revision?
    for _ in 0..<Swarm.trimAttempts {
      do throws(SwarmError) {
        try await saveHead()
        let checkpoint = machine.checkpointRevision
        if try await eraseUpToCheckpoint(.everything) == .erased { return }
        if let erasedAt, checkpoint >= erasedAt {
          try await noteCheckpoints()
          if keptCheckpoints.contains(where: { $0.revision == checkpoint }) { return }
        }
        erasedAt = erasedAt ?? machine.core.revision
      } catch .engine(.invalid) where isShared {
        continue
      }
    }
    throw .busy
  }

  func saveHead() async throws(SwarmError) {
    if machine.core.revision > machine.checkpointRevision { try await writeRecords(keepingPrevious: false) }
  }

  /// The state of the checkpoint that an erasure has moved the horizon to.
  enum HorizonCheckpoint {
    case erased
    /// Another entry came before the erasure, and its replay needs the checkpoint as it is.
    case unchanged
  }

  /// Moves the horizon to the newest checkpoint, and erases that checkpoint too if possible.
  func eraseUpToCheckpoint(_ scope: Erasure.Scope) async throws(SwarmError) -> HorizonCheckpoint {
    let revision = machine.checkpointRevision
    let isCurrent = machine.core.revision == revision && machine.savedRevision == revision
    let update = isCurrent ? machine.core.erasedCheckpoint(scope) : nil
    let entry = try await append(Erasure(horizon: revision, scope: scope))
    guard var update, entry == revision + 1 else { return .unchanged }
    update.follows = revision
    do { try await journal.save(update) } catch { throw SwarmError(error) }
    step { $0.core.remembered.noteSpentSaved(at: revision) }
    return .erased
  }

  /// Omits the removals of keys that an erased checkpoint no longer has. They would store the keys' names again.
  func withoutErasedNames(_ update: CheckpointUpdate) async throws(JournalError) -> CheckpointUpdate {
    guard machine.savedRevision < machine.erasedAt else { return update }
    let previous = update.follows ?? machine.checkpointRevision
    var erased = Set(update.removed.filter(\.namesKey))
    var position: CheckpointRecord.Position?
    while !erased.isEmpty {
      let page = try await journal.checkpointRecords(of: previous, after: position, limit: 1_000)
      guard let last = page.last else { break }
      erased.subtract(page.map(\.position))
      position = last.position
    }
    var reduced = CheckpointUpdate(
      revision: update.revision, header: update.header, upserted: update.upserted,
      removed: update.removed.filter { !erased.contains($0) }, keepsPrevious: update.keepsPrevious)
    reduced.follows = update.follows
    return reduced
  }

  /// Appends an erasure, also while the swarm is closing, and returns its revision.
  func append(_ erasure: Erasure) async throws(SwarmError) -> Revision {
    if let stopped = machine.stopped, stopped != .closed { throw stopped }
    let entry = Entry(author: .journal, id: options.makeCommandID(), requestHash: 0, action: .erasure(erasure))
    let outcome = try await enqueue(entry).value.get().outcome
    if case .refused(let refusal) = outcome.result { throw .refused(refusal) }
    return outcome.revision
  }

  /// Erases everything before the horizon from the engine and the history index.
  func raiseFloorToHorizon() async throws(SwarmError) {
    await options.historyIndexer?.flush()
    try await noteCheckpoints()
    guard let reached = keptCheckpoints.last(where: { $0.revision <= machine.core.horizon.revision }) else { return }
    try await raiseFloor(to: reached.revision, erasesBytes: true)
  }

  func raiseFloor(to revision: Revision, erasesBytes: Bool) async throws(SwarmError) {
    do throws(JournalError) {
      try await journal.trim(to: revision)
      step { $0.floor = max($0.floor, revision) }
      guard erasesBytes else { return }
      owesErasure = true
      try await (journal as? any ErasingJournal)?.eraseTrimmed()
      owesErasure = false
    } catch {
      throw SwarmError(error)
    }
  }
}
