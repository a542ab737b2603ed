extension SwarmMachine {
  /// A swarm as its journal has it now: the newest checkpoint, then the entries behind it.
  ///
  /// - Throws: `.engine` for what the journal says; `.corrupt` if an entry or the checkpoint cannot be read.
  init(_ name: SwarmName, from journal: any Journal, options: SwarmOptions) async throws(SwarmError) {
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

  private init(once name: SwarmName, from journal: any Journal, _ options: SwarmOptions) async throws(SwarmError) {
    var core: SwarmState
    let floor: Revision
    do throws(JournalError) {
      // Before the checkpoint: another hub may trim meanwhile.
      floor = try await journal.horizon()
      core = try await SwarmState.loading(from: journal, limits: options.tableLimits)
    } catch {
      throw SwarmError(error)
    }
    core.remembered.isShared = journal.neighbours != nil
    let checkpoint = core.revision
    let writes = try await LatestWrites(replaying: journal, in: &core, indexer: options.historyIndexer)
    self.init(name: name, core: core, checkpointRevision: checkpoint, floor: floor, options: options)
    latestWrites = writes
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
