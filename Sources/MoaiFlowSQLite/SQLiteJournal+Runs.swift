package import MoaiFlow
import Synchronization

extension SQLiteJournal {
  /// Appends wait for one row of the file at a time, or for what is too large for some. What many checkpoints have changed is put in order
  /// behind that, with appends and the next checkpoints in between.
  package func save(_ checkpoint: CheckpointUpdate) async throws(JournalError) {
    let (last, others) = try await writeAhead(checkpoint)
    func save() async throws(JournalError) -> CheckpointRows.Saved {
      try await file.writer().change { [swarm, path = file.path] transaction in
        let head = try transaction.tail(of: swarm).head
        return try CheckpointRows.save(
          checkpoint, run: last, behind: others, of: swarm, head: head, path: path, in: transaction.db)
      }
    }
    var saved = try await save()
    while saved == .not {
      try await settleRuns()
      saved = try await save()
    }
    switch saved {
    case .not, .whole: break
    // The checkpoint is there. What cannot be put in order now is read as it is.
    case .withSecrets: try? await settleRuns()
    case .withManyRuns: file.settle(swarm) { [self] in (try? await settleSomeOfMany()) ?? false }
    }
  }

  /// Writes all pieces of a checkpoint but the last, with appends in between. It is not there yet.
  ///
  /// - Returns: the last one, nil if the checkpoint is too large for this; and how many there were before it.
  @discardableResult
  package func writeAhead(_ checkpoint: CheckpointUpdate) async throws(JournalError) -> (last: [UInt8]?, others: Int) {
    guard var runs = RunRows.runs(of: checkpoint) else { return (nil, 0) }
    let last = runs.popLast()
    for (index, run) in runs.enumerated() {
      try await file.writer().change { [swarm, path = file.path] transaction in
        try CheckpointRows.writeAhead(run, at: index, of: swarm, path: path, in: transaction.db)
      }
    }
    return (last, runs.count)
  }

  /// Puts the runs that are there now among the records, or as many of their changes as fit into `bits` transactions.
  package func settleRuns(bits: Int = .max) async throws(JournalError) {
    let last = try await runs().last
    var bits = bits
    // A swarm that is deleted meanwhile has none.
    while bits > 0, case let left = try await runs(), !left.isEmpty, left.first <= last {
      bits = try await settleOldest(upTo: last, bits: bits)
    }
  }

  /// Returns when nothing is put in order in the background any more.
  package func settled() async { await file.settled() }

  /// - Returns: whether there may still be many.
  private func settleSomeOfMany() async throws(JournalError) -> Bool {
    let areMany = try await file.read { [swarm, path = file.path] db in
      try RunRows.areMany(try CheckpointRows.runs(of: swarm, path: path, in: db), of: swarm, in: db)
    }
    guard areMany else { return false }
    _ = try await settleOldest(upTo: .max, bits: .max)
    return true
  }

  private func runs() async throws(JournalError) -> RunRows.Numbers {
    try await file.read { [swarm, path = file.path] db in try CheckpointRows.runs(of: swarm, path: path, in: db) }
  }

  /// - Returns: how many of the `bits` are left.
  private func settleOldest(upTo last: Int64, bits: Int) async throws(JournalError) -> Int {
    try await file.turns.take(swarm) { () async throws(JournalError) in
      try await settleOldestNow(upTo: last, bits: bits)
    }
  }

  private func settleOldestNow(upTo last: Int64, bits: Int) async throws(JournalError) -> Int {
    let (runs, changes) = try await file.read { [swarm, path = file.path] db in
      var runs = try CheckpointRows.runs(of: swarm, path: path, in: db)
      runs.last = min(runs.last, last)
      // Others may have been quicker.
      guard !runs.isEmpty else { return (runs, [RecordChange]()) }
      runs = try RunRows.oldest(of: runs, of: swarm, in: db)
      return (runs, try RunRows.changes(runs, of: swarm, path: path, in: db))
    }
    guard !runs.isEmpty else { return bits }
    var (left, bits) = (changes[...], bits)
    while !left.isEmpty {
      guard bits > 0 else { return 0 }
      bits -= 1
      // Who closes the file waits for all of them, and no append does.
      let bit = file.isClosing.load(ordering: .acquiring) ? left.prefix(RunRows.largestLastBit) : RunRows.bit(of: left)
      let areThere = try await file.writer().tidy { [swarm, path = file.path] transaction in
        try RunRows.settle(bit, of: runs, swarm, path: path, in: transaction.db)
      }
      guard areThere else { return bits }
      left = left.dropFirst(bit.count)
    }
    try await file.writer().change { [swarm, path = file.path] transaction in
      try RunRows.release(runs, of: swarm, path: path, in: transaction.db)
    }
    // What a crash leaves here goes after the next time.
    try await removeReleasedRuns()
    return bits
  }

  func removeReleasedRuns() async throws(JournalError) {
    while try await file.writer().tidy({ [swarm, path = file.path] transaction in
      try RunRows.removeOne(of: swarm, path: path, in: transaction.db)
    }) {}
  }
}
