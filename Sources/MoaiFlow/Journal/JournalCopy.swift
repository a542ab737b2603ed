import Synchronization

extension JournalStore {
  /// Makes a swarm from all that another store keeps of one, under a new epoch. What it is made from stays as it is, and may be written
  /// meanwhile: what was appended before the call is in the copy.
  public func copy(_ swarm: SwarmName, from store: any JournalStore) async throws(JournalError) -> any Journal {
    let journal = try await store.open(swarm)
    var attempts = 10
    while true {
      let floor = try await journal.horizon()
      do { return try await copy(swarm, from: journal, behind: floor) } catch {
        attempts -= 1
        // What was to be copied next may have been trimmed.
        guard !Task.isCancelled, try await journal.horizon() > floor else { throw error }
        guard attempts > 0 else {
          throw .failed(
            """
            \(swarm) is being trimmed faster than it can be copied; keep more of its history, or copy it when there \
            are fewer writes
            """
          )
        }
      }
    }
  }

  private func copy(
    _ swarm: SwarmName, from journal: any Journal, behind floor: Revision
  ) async throws(JournalError) -> any Journal {
    let head = try await journal.linearizableHead()
    let header = try await journal.checkpoints().first { $0.revision == floor && floor > 0 }
    let position = Mutex<CheckpointRecord.Position?>(nil)
    let records = Pages<CheckpointRecord> { () async throws(JournalError) in
      let page = try await journal.checkpointRecords(of: floor, after: position.withLock { $0 }, limit: 1_000)
      position.withLock { $0 = page.last?.position ?? $0 }
      return page
    }
    let revision = Mutex(floor)
    let entries = Pages<JournalEntry> { () async throws(JournalError) in
      let last = revision.withLock { $0 }
      // Whoever writes on might be as fast as this.
      guard last < head else { return [] }
      let page = try await journal.read(after: last, entryLimit: Int(min(1_000, head - last)), byteLimit: 4 << 20)
      revision.withLock { $0 = page.last?.revision ?? $0 }
      return page
    }
    return try await restore(
      swarm, checkpoint: header.map { RestoredCheckpoint($0, records: records) }, entries: entries,
      after: journal.pastEpochs.followed(by: journal.epoch, last: head))
  }
}
