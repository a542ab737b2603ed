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

  /// The horizon moves first, so that its entry is in the checkpoint; the journal is trimmed last, when the checkpoint
  /// that it is trimmed to is certain to be kept.
  private func writeCheckpoint() async throws(SwarmError) {
    defer { saving.end() }
    if journal.neighbours != nil {
      // Of several hubs one is enough to save what all have.
      try await noteCheckpoints()
      guard machine.stopped != nil || machine.isCheckpointDue else { return }
    }
    let plan = await planHorizon()
    // If it cannot move now, the next checkpoint plans again.
    if let revision = plan.moves { try? await moveHorizon(to: revision) }
    if let stopped = machine.stopped, stopped != .closed { throw stopped }
    try await writeRecords(keepingPrevious: plan.keepsPrevious)
    if let floor = plan.floor, floor <= machine.core.horizon.revision { trimJournal(to: floor) }
  }

  /// Finds out which checkpoint is the newest, if another hub may have saved it.
  private func noteCheckpoints() async throws(SwarmError) {
    do throws(JournalError) {
      let (floor, newest) = (try await journal.horizon(), try await journal.checkpoint()?.revision ?? 0)
      step { $0.noteCheckpoint(at: newest, floor: floor) }
    } catch {
      throw SwarmError(error)
    }
  }

  private func writeRecords(keepingPrevious: Bool) async throws(SwarmError) {
    if journal.neighbours != nil {
      try await noteCheckpoints()
      // What another hub has saved at this revision may already be without what the next entry lets go of.
      guard machine.core.revision > machine.checkpointRevision else { return }
    }
    var (checkpoint, bytes) = step { $0.takeCheckpoint(keepingPrevious: keepingPrevious) }
    if journal.neighbours != nil { checkpoint.update.follows = machine.checkpointRevision }
    // The next open replays only the entries after this checkpoint.
    await options.historyIndexer?.flush()
    do {
      try await journal.save(checkpoint.update)
      step { $0.noteSaved(checkpoint) }
    } catch {
      step { $0.takeBack(checkpoint, bytes: bytes) }
      throw SwarmError(error)
    }
  }

  // MARK: The horizon

  /// Lets go of all history: the horizon moves to now, and the entries before it are removed from the disk. Returns when
  /// they are gone.
  ///
  /// Values stay as they are; of deleted keys nothing is left (rules §4.10, §4.11). History, explanations, values at an
  /// earlier revision and rewinds no longer reach back beyond the revision that is returned, bases before it are refused,
  /// and readers that had not come so far get a snapshot (rules §4.3, §5.3, §6).
  ///
  /// - Throws: `.engine` if that fails; the horizon has then moved or not, and trimming again goes on from there.
  @discardableResult
  public func trimHistory() async throws(SwarmError) -> Revision {
    while saving.isTaken || trimming != nil {
      await trimming?.value
      await saving.over()
    }
    if let stopped = machine.stopped { throw stopped }
    saving.begin()
    defer { saving.end() }
    var bare: CheckpointUpdate?
    if try await hasHistoryToLetGo() {
      if machine.core.revision > machine.checkpointRevision { try await writeRecords(keepingPrevious: false) }
      if machine.core.revision == machine.savedRevision { bare = machine.core.checkpointAfterRelease(.answers) }
      try await moveHorizon(to: machine.checkpointRevision, lettingGoOf: .answers)
    }
    do {
      let kept = try await journal.checkpoints().map(\.revision)
      if let reached = kept.last(where: { $0 <= machine.core.horizon.revision }) {
        try await journal.trim(to: reached)
        step { $0.floor = max($0.floor, reached) }
      }
      // The floor still has what the entry let go of. Entries that came between were applied with it; after them it stays until the next
      // trim, as it does if this fails.
      if let bare, machine.core.horizon == Horizon(revision: bare.revision, movedAt: bare.revision + 1),
        try await journal.checkpoint()?.revision == bare.revision
      {
        try await journal.save(bare)
        step { $0.core.remembered.noteSpentSaved(at: bare.revision) }
      }
    } catch {
      throw SwarmError(error)
    }
    await options.historyIndexer?.flush()
    return machine.horizon
  }

  /// Whether there is history before now, or the checkpoint at the horizon still has what went with it: the last step of a trim may have
  /// failed, or its process ended. If not, moving the horizon again would add an entry for nothing.
  private func hasHistoryToLetGo() async throws(SwarmError) -> Bool {
    let horizon = machine.core.horizon.revision
    if machine.hasHistoryToLetGo { return true }
    guard horizon > 0 else { return false }
    do {
      let floor = try await SwarmState.loading(from: journal, upTo: horizon, limits: options.tableLimits)
      return floor.revision < horizon || floor.holdsHistory
    } catch .trimmed {
      // Another hub has let go of more.
      return false
    } catch {
      throw SwarmError(error)
    }
  }

  private func planHorizon() async -> HorizonPlan {
    // Whoever opens the swarm is told what is wrong with its checkpoints. Until then nothing is trimmed.
    guard machine.mayMoveHorizon, let kept = try? await journal.checkpoints() else { return .stays }
    return (try? machine.planHorizon(among: kept)) ?? .stays
  }

  /// Appends the entry that moves the horizon, also while the swarm is being closed.
  private func moveHorizon(
    to revision: Revision, lettingGoOf release: HorizonRelease = .deletions
  ) async throws(SwarmError) {
    if let stopped = machine.stopped, stopped != .closed { throw stopped }
    let entry = machine.entry(.journal(.trim(to: revision)), version: release.rawValue)
    if case .refused(let refusal) = try await enqueue(entry).value.get().outcome.result { throw .refused(refusal) }
  }

  /// Removes what lies before a kept checkpoint that the horizon has reached, in the background. One at a time: what a
  /// failure or the end of the process leaves is found by the next checkpoint or opening.
  private func trimJournal(to revision: Revision) {
    guard trimming == nil else { return }
    trimming = Task {
      // If it fails, nothing of it is visible, and the next checkpoint tries again.
      if (try? await journal.trim(to: revision)) != nil { step { $0.floor = max($0.floor, revision) } }
      trimming = nil
    }
  }

  /// Finishes a trim whose entry is there, and which was cut short by the end of an earlier process.
  func finishTrimming() async {
    guard machine.core.horizon.revision > machine.floor else { return }
    if let floor = await planHorizon().floor, floor <= machine.core.horizon.revision { trimJournal(to: floor) }
  }
}

extension SwarmMachine {
  fileprivate var mayMoveHorizon: Bool { core.settings.settings.retention.isBounded || core.horizon.revision > floor }

  /// - Parameter kept: the checkpoints that the journal has.
  fileprivate func planHorizon(among kept: [CheckpointHeader]) throws -> HorizonPlan {
    HorizonPlan(
      kept: try kept.map { HorizonPlan.Kept(revision: $0.revision, time: try $0.time()) }, floor: floor,
      horizon: core.horizon.revision, head: core.revision, time: core.time,
      retention: core.settings.settings.retention)
  }

  /// Whether anything came since the horizon was moved last, or an earlier version has left deleted keys.
  fileprivate var hasHistoryToLetGo: Bool {
    core.revision > core.horizon.movedAt || core.state.remembersDeletions(upTo: core.horizon.revision)
  }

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

extension SwarmState {
  /// Whether something of it goes when the horizon comes to it by hand.
  fileprivate var holdsHistory: Bool {
    var rest = self
    rest.letGo(.answers, upTo: revision)
    return rest.state.keys.count < state.keys.count || rest.remembered.recordCount < remembered.recordCount
  }
}
