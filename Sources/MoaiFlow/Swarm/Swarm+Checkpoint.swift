extension Swarm {
  /// Saves a checkpoint in the background when enough was applied since the last one.
  func saveCheckpointIfDue() {
    guard maySave, machine.stopped == nil, step({ $0.isCheckpointDue }) else { return }
    saving.begin()
    // A failure costs nothing but a longer replay; the records go into the next checkpoint.
    Task { try? await self.writeCheckpoint() }
  }

  /// Saves a checkpoint of everything applied so far, so that opening replays nothing.
  func saveCheckpoint() async throws(SwarmError) {
    guard maySave, machine.core.revision > machine.checkpointRevision else { return }
    if let stopped = machine.stopped, stopped != .closed { return }
    saving.begin()
    try await writeCheckpoint()
  }

  /// Whether one may be begun. Whoever writes what is only read here saves its checkpoints, too.
  private var maySave: Bool { !saving.isTaken && !journal.isReadOnly }

  private func writeCheckpoint() async throws(SwarmError) {
    defer { saving.end() }
    if journal.neighbours != nil {
      // Of several hubs one is enough to save what all have.
      try await noteCheckpoints()
      guard machine.stopped != nil || machine.isCheckpointDue else { return }
    }
    try await advanceCheckpoints()
  }

  /// The horizon moves first, so that its entry is in the checkpoint; the journal is trimmed last, when the checkpoint
  /// that it is trimmed to is certain to be kept.
  func advanceCheckpoints() async throws(SwarmError) {
    let plan = await planHorizon()
    // If it cannot move now, the next checkpoint plans again.
    if let revision = plan.moves { _ = try? await append(Erasure(horizon: revision, scope: .expired)) }
    if let stopped = machine.stopped, stopped != .closed { throw stopped }
    try await writeRecords(keepingPrevious: plan.keepsPrevious)
    if let floor = plan.floor, floor <= machine.core.horizon.revision { trimJournal(to: floor) }
  }

  /// Reads which checkpoints the journal keeps. Another hub may have saved or trimmed some.
  func noteCheckpoints() async throws(SwarmError) {
    do throws(JournalError) {
      let floor = isShared ? try await journal.horizon() : machine.floor
      keptCheckpoints = try await journal.checkpoints().map(HorizonPlan.Kept.init(_:))
      let newest = keptCheckpoints.last?.revision ?? 0
      if isShared { step { $0.noteCheckpoint(at: newest, floor: floor) } }
    } catch {
      throw SwarmError(error)
    }
  }

  func writeRecords(keepingPrevious: Bool) async throws(SwarmError) {
    if journal.neighbours != nil {
      try await noteCheckpoints()
      // What another hub has saved at this revision may already be without what the next entry lets go of.
      guard machine.core.revision > machine.checkpointRevision else { return }
    }
    var (checkpoint, bytes) = step { $0.takeCheckpoint(keepingPrevious: keepingPrevious) }
    if journal.neighbours != nil { checkpoint.update.follows = machine.checkpointRevision }
    // The next open replays only the entries after this checkpoint.
    await options.historyIndexer?.flush()
    do throws(JournalError) {
      try await journal.save(withoutErasedNames(checkpoint.update))
      step { $0.noteSaved(checkpoint) }
    } catch {
      step { $0.takeBack(checkpoint, bytes: bytes) }
      throw SwarmError(error)
    }
    if machine.retention.milliseconds != nil { try? await noteCheckpoints() }
  }

  // MARK: The horizon

  private func planHorizon() async -> HorizonPlan {
    // Opening the swarm reports damaged checkpoints. Until then, nothing is trimmed.
    guard machine.mayMoveHorizon, (try? await noteCheckpoints()) != nil else { return .stays }
    return machine.planHorizon(among: keptCheckpoints)
  }

  /// Removes what lies before a kept checkpoint that the horizon has reached, in the background. One at a time: what a
  /// failure or the end of the process leaves is found by the next checkpoint or opening.
  private func trimJournal(to revision: Revision) {
    guard trimming == nil else { return }
    trimming = Task {
      // If it fails, nothing of it is visible, and the next checkpoint tries again.
      // A limit on entries alone can move the floor with every checkpoint, which is too often to erase bytes.
      try? await raiseFloor(to: revision, erasesBytes: machine.retention.milliseconds != nil)
      trimming = nil
    }
  }

  /// Loads the schedule of retention, and finishes a trim that the end of an earlier process interrupted.
  func resumeRetention() async {
    owesErasure = (journal as? any ErasingJournal)?.hasUnerasedBytes ?? false
    if machine.retention.milliseconds != nil, machine.core.hasHistory { try? await noteCheckpoints() }
    guard machine.core.horizon.revision > machine.floor else { return }
    if let floor = await planHorizon().floor, floor <= machine.core.horizon.revision { trimJournal(to: floor) }
  }
}

extension SwarmMachine {
  /// Whether enough was applied since the last checkpoint. What this process has not saved itself for long is due, too, although
  /// another hub has: what a difference holds is kept in memory until then.
  fileprivate var isCheckpointDue: Bool {
    let distance = options.checkpointDistance(isShared: core.remembered.isShared)
    return core.revision - checkpointRevision >= Int64(distance.entries) || bytesSinceCheckpoint >= distance.bytes
      || core.state.keys.dirtyCount >= options.checkpointKeys
      || (core.revision - savedRevision) / 10 >= Int64(distance.entries)
  }

  /// Takes note of a checkpoint that another hub may have saved. The next difference is one from it.
  fileprivate mutating func noteCheckpoint(at revision: Revision, floor: Revision) {
    self.floor = max(self.floor, floor)
    guard revision > checkpointRevision else { return }
    checkpointRevision = revision
    bytesSinceCheckpoint = 0
  }

  /// - Returns: what changed since the last checkpoint, and the bytes of the entries that changed it.
  mutating func takeCheckpoint(keepingPrevious: Bool) -> (checkpoint: PreparedCheckpoint, bytes: Int) {
    defer { (bytesSinceCheckpoint, isSaving) = (0, true) }
    return (core.prepareCheckpoint(keepingPrevious: keepingPrevious), bytesSinceCheckpoint)
  }

  /// Notes that a checkpoint was saved. It says nothing of a state that has come from a newer one meanwhile.
  mutating func noteSaved(_ checkpoint: PreparedCheckpoint) {
    guard isSaving else { return }
    isSaving = false
    (checkpointRevision, savedRevision) = (checkpoint.update.revision, checkpoint.update.revision)
  }

  /// Takes back a checkpoint that was not saved. Its records have no place in a state that has come from a newer one meanwhile.
  mutating func takeBack(_ checkpoint: PreparedCheckpoint, bytes: Int) {
    guard isSaving else { return }
    isSaving = false
    core.abandon(checkpoint)
    bytesSinceCheckpoint += bytes
  }
}
