package import MoaiFlow

/// One swarm's journal in the file of an ``SQLiteStore``.
///
/// A lone append costs one fsync; appends that arrive while one is under way share the next. A batch is cut at 4,096
/// entries or 8 MiB. Reads run beside the writer and see whole commits. An entry may have 64 MiB.
package final class SQLiteJournal: Journal {
  let swarm: SwarmRow
  package let pastEpochs: [PastEpoch]
  let file: OpenFile
  private let overlay = RunOverlay()

  init(swarm: SwarmRow, after past: [PastEpoch] = [], file: OpenFile) {
    self.swarm = swarm
    pastEpochs = past
    self.file = file
  }

  package var epoch: Epoch { swarm.epoch }
  package var createdAt: Int64? { swarm.createdAt }
  package var isReadOnly: Bool { file.isReadOnly }

  package func append(_ entries: [[UInt8]]) async throws(JournalError) -> Appended {
    guard !entries.isEmpty else { throw .invalid("an append must contain at least one entry") }
    for entry in entries { try EntryRows.checkSize(entry) }
    return try await file.writer().append(entries, to: swarm)
  }

  package func read(
    after revision: Revision, entryLimit: Int, byteLimit: Int
  ) async throws(JournalError) -> [JournalEntry] {
    guard revision >= 0 else { throw .invalid("a revision must be 0 or more, not \(revision)") }
    let page = try await page(after: revision, entryLimit: entryLimit, byteLimit: byteLimit)
    // Whoever finds the end may take what he misses for refused, so there must be nothing in doubt behind it.
    guard page.isEmpty, try await file.settle() else { return page }
    return try await self.page(after: revision, entryLimit: entryLimit, byteLimit: byteLimit)
  }

  private func page(
    after revision: Revision, entryLimit: Int, byteLimit: Int
  ) async throws(JournalError) -> [JournalEntry] {
    try await file.read { [swarm] db in
      try EntryRows.page(of: swarm, after: revision, entryLimit: entryLimit, byteLimit: byteLimit, in: db)
    }
  }

  package func head() async throws(JournalError) -> Revision {
    if let known = try file.knownHead(of: swarm) { return known }
    _ = try await file.settle()
    return try await file.read { [swarm] db in try EntryRows.wholeTail(of: swarm, in: db).head }
  }

  package func horizon() async throws(JournalError) -> Revision {
    try await file.read { [swarm] db in try EntryRows.horizon(of: swarm, in: db).head }
  }

  package func checkpoint() async throws(JournalError) -> CheckpointHeader? {
    try await checkpoints().last
  }

  package func checkpoints() async throws(JournalError) -> [CheckpointHeader] {
    try await file.read { [swarm, path = file.path] db in
      _ = try CheckpointRows.kept(of: swarm, path: path, in: db)
      _ = try EntryRows.wholeTail(of: swarm, in: db)
      return try CheckpointRows.headers(of: swarm, path: path, in: db)
    }
  }

  package func checkpointRecords(
    of revision: Revision, after position: CheckpointRecord.Position?, limit: Int
  ) async throws(JournalError) -> [CheckpointRecord] {
    try await file.read { [swarm, path = file.path, overlay] db in
      let kept = try CheckpointRows.kept(of: swarm, path: path, in: db)
      try kept.check(revision)
      guard let newest = kept.revisions.last, revision >= kept.revisions[0] else { return [] }
      func page(_ position: CheckpointRecord.Position?) throws -> [CheckpointRecord] {
        try RecordRows.page(
          of: swarm, at: revision, newest: newest, after: position, limit: limit, path: path, in: db)
      }
      guard revision == newest, let runs = try CheckpointRows.heads(of: swarm, path: path, in: db).last?.runs else {
        return try page(position)
      }
      return try overlay.page(runs, of: swarm, over: page, after: position, limit: limit, path: path, in: db)
    }
  }

  package func trim(to floor: Revision) async throws(JournalError) {
    try await moveHorizon(to: floor)
    // The horizon has moved; what cannot be removed now is removed later.
    try? await settleRuns()
    try? await removeLeftovers()
  }

  /// The first step of ``trim(to:)``.
  package func moveHorizon(to floor: Revision) async throws(JournalError) {
    try await file.writer().change { [swarm, path = file.path] transaction in
      try EntryRows.trim(swarm, to: floor, path: path, in: transaction.db)
    }
  }

  package func damagedEntry(at revision: Revision) async throws(JournalError) -> DamagedEntry? {
    try await file.read { [swarm] db in try EntryRows.damagedEntry(at: revision, of: swarm, in: db) }
  }

  package func skip(
    _ revision: Revision, replacement payload: [UInt8], evenIfIntact: Bool
  ) async throws(JournalError) {
    try EntryRows.checkSize(payload)
    let writer = try file.writer()
    try await writer.change { [swarm, path = file.path, now = writer.now] transaction in
      try EntryRows.skip(
        revision, of: swarm, replacement: payload, evenIfIntact: evenIfIntact, now: now(), path: path,
        in: transaction.db)
      transaction.forget(swarm)
    }
  }

  /// Removes what a trim that was cut short left behind, for as long as the task is not cancelled.
  package func removeLeftovers() async throws(JournalError) {
    while !Task.isCancelled, try await removeSomeLeftovers() {}
  }

  /// One bit of ``removeLeftovers()``; returns whether there may be more.
  package func removeSomeLeftovers() async throws(JournalError) -> Bool {
    try await file.writer().tidy { [swarm] transaction in
      try Leftovers.removeSome(of: swarm, in: transaction.db)
    }
  }
}

extension SQLiteJournal: LocalJournal {
  package var isQuick: Bool { (try? file.writer())?.inlineCommits.isQuick ?? false }
}

extension SQLiteJournal: ErasingJournal {
  /// The store erases leftovers when it opens a journal.
  package var hasUnerasedBytes: Bool { false }

  package func eraseTrimmed() async throws(JournalError) {
    try await settleRuns()
    try await removeReleasedRuns()
    do throws(JournalError) {
      while try await removeSomeLeftovers() {}
    } catch .damaged {
      // A trim is the remedy for a torn page, whose row cannot be deleted. `check` then advises moving the swarms.
    }
    try await file.emptyLog()
  }
}
