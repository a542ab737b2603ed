extension SwarmMachine {
  /// A swarm as its journal has it now: the newest checkpoint, then the entries behind it.
  ///
  /// - Throws: `.engine` for what the journal says; `.corrupt` if an entry or the checkpoint cannot be read.
  init(_ name: SwarmName, from journal: any Journal, options: SwarmOptions, memory: ReplayMemory? = nil)
    async throws(SwarmError)
  {
    let journal = ReplayableJournal(entries: journal, limits: options.tableLimits, memory: memory)
    for _ in 1..<SwarmMachine.openings {
      do throws(SwarmError) {
        self = try await SwarmMachine(once: name, from: journal, options)
        return
      } catch {
        // Another hub has trimmed what follows the checkpoint, and so has a newer one.
        guard case .trimmed = error else { throw error }
      }
    }
    self = try await SwarmMachine(once: name, from: journal, options)
  }

  /// Attempts to read a swarm that others trim.
  private static let openings = 10

  private init(once name: SwarmName, from journal: ReplayableJournal, _ options: SwarmOptions) async throws(SwarmError)
  {
    let floor: Revision
    // Before the checkpoint: another hub may trim meanwhile.
    do { floor = try await journal.entries.horizon() } catch { throw SwarmError(error) }
    var core = try await SwarmState.loading(from: journal.entries, limits: journal.limits, memory: journal.memory)
    core.remembered.isShared = journal.entries.neighbours != nil
    let checkpoint = core.revision
    let writes = LatestWrites(budget: options.cacheBudget)
    let bytes = try await writes.replay(journal, in: &core, indexer: options.historyIndexer)
    self.init(name: name, core: core, checkpointRevision: checkpoint, floor: floor, options: options)
    latestWrites = writes
    // A hub can close a shared swarm without a checkpoint, so the bytes of its earlier entries must count.
    if core.remembered.isShared { bytesSinceCheckpoint = bytes }
  }
}

extension JournalError {
  /// What a journal has to do with an error of a swarm that reads it.
  init(reading error: SwarmError) {
    switch error {
    case .corrupt(let revision, let how): self = .corrupt(revision: revision, how)
    case .engine(let error): self = error
    default: self = .failed("\(error)")
    }
  }
}
