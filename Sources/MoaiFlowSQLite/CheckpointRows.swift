import GRDB
import MoaiFlow

/// The rows of the table `checkpoint`: the heads of the kept checkpoints, each with a checksum of its own.
enum CheckpointRows {
  struct Head: Sendable {
    let header: CheckpointHeader
    /// What is not among the records yet. Only the newest checkpoint has some.
    var runs = RunRows.Numbers()
  }

  /// What became of a checkpoint, and when its runs are to be put among the records.
  enum Saved {
    /// Nothing was written: they have to be there first.
    case not
    case whole
    /// Soon, so that who reads it has little to add up.
    case withManyRuns
    /// At once: they hide what has to be gone.
    case withSecrets
  }

  /// Writes the difference; runs inside the caller's transaction.
  ///
  /// - Parameters:
  ///   - run: the difference, or its last piece; nil: it is too large, and goes among the records at once.
  ///   - others: how many pieces were written before it (``writeAhead(_:at:of:path:in:)``).
  static func save(
    _ update: CheckpointUpdate, run: [UInt8]?, behind others: Int = 0, of swarm: SwarmRow, head: Revision, path: String,
    in db: Database
  ) throws -> Saved {
    var kept = try kept(of: swarm, path: path, in: db)
    let newest = try heads(of: swarm, path: path, in: db).last
    let dropped = try kept.save(update, head: head)
    var runs = newest?.runs ?? RunRows.Numbers()
    if newest?.header.revision != dropped || run == nil, !runs.isEmpty { return .not }
    if let dropped { try drop(allBut: kept.revisions.filter { $0 != dropped }, of: swarm, in: db) }
    if let run {
      runs.last += Int64(others) + 1
      try RunRows.insert(run, as: runs.last, of: swarm, in: db)
    } else {
      try RecordRows.apply(
        RecordRun.changes(update)[...], at: update.revision, of: swarm, below: kept.revisions.dropLast().last, in: db)
    }
    try RunRows.remove(after: runs.last, of: swarm, in: db)
    let header = CheckpointHeader(revision: update.revision, header: update.header)
    try replace(Head(header: header, runs: runs), of: swarm, in: db)
    // Of a key that is removed nothing may be left (rule §4.11), nor of any overwritten value where all history was let go of.
    let hidesSecrets = kept.floor == update.revision || update.removed.contains(where: \.namesKey)
    if hidesSecrets, !runs.isEmpty { return .withSecrets }
    return try RunRows.areMany(runs, of: swarm, in: db) ? .withManyRuns : .whole
  }

  /// Writes a piece of the next checkpoint, which no head names yet.
  ///
  /// - Parameter index: 0 for the first one.
  /// - Throws: `.noSuchSwarm`: nobody would remove it.
  static func writeAhead(_ run: [UInt8], at index: Int, of swarm: SwarmRow, path: String, in db: Database) throws {
    _ = try EntryRows.horizon(of: swarm, in: db)
    let last = try heads(of: swarm, path: path, in: db).last?.runs.last ?? 0
    try RunRows.insert(run, as: last + Int64(index) + 1, of: swarm, in: db)
  }

  static func replace(_ head: Head, of swarm: SwarmRow, in db: Database) throws {
    let insert = try RawStatement(
      db,
      """
      INSERT OR REPLACE INTO checkpoint (swarm, revision, checksum, header, firstRun, lastRun) VALUES (?, ?, ?, ?, ?, ?)
      """)
    try insert.run {
      try $0.bind(swarm.id, at: 1)
      try $0.bind(head.header.revision, at: 2)
      try $0.bind(Int64(bitPattern: checksum(of: head)), at: 3)
      try $0.bind(head.header.header, at: 4)
      try $0.bind(head.runs.first, at: 5)
      try $0.bind(head.runs.last, at: 6)
    }
  }

  /// What is not among the records yet.
  static func runs(of swarm: SwarmRow, path: String, in db: Database) throws -> RunRows.Numbers {
    try heads(of: swarm, path: path, in: db).last?.runs ?? RunRows.Numbers()
  }

  static func headers(of swarm: SwarmRow, path: String, in db: Database) throws -> [CheckpointHeader] {
    try heads(of: swarm, path: path, in: db).map(\.header)
  }

  /// In ascending order. At most three, so all are read.
  ///
  /// - Throws: `.damaged` naming `path`.
  static func heads(of swarm: SwarmRow, path: String, in db: Database) throws -> [Head] {
    var heads: [Head] = []
    // In a file of version 2, which is read as it is, the last two are missing.
    let query = try RawStatement(db, "SELECT * FROM checkpoint WHERE swarm = ? ORDER BY revision")
    try query.query {
      try $0.bind(swarm.id, at: 1)
    } row: { row in
      let head = Head(
        header: CheckpointHeader(revision: row.int64(1), header: row.bytes(3)),
        runs: row.columnCount > 4 ? RunRows.Numbers(first: row.int64(4), last: row.int64(5)) : RunRows.Numbers())
      guard UInt64(bitPattern: row.int64(2)) == checksum(of: head) else {
        throw JournalError.damaged("\(path): a checkpoint of swarm \"\(swarm.name)\" does not match its checksum")
      }
      heads.append(head)
      return true
    }
    return heads
  }

  /// - Throws: `.noSuchSwarm`; `.damaged` naming `path`, also if the floor is missing.
  static func kept(of swarm: SwarmRow, path: String, in db: Database) throws -> KeptCheckpoints {
    let floor = try EntryRows.horizon(of: swarm, in: db).head
    let revisions = try headers(of: swarm, path: path, in: db).map(\.revision)
    guard floor == 0 || revisions.first == floor else {
      throw JournalError.damaged(
        """
        \(path): the checkpoint of swarm \"\(swarm.name)\" at revision \(floor), where its retained history starts, \
        is missing
        """)
    }
    return KeptCheckpoints(revisions: revisions, floor: floor)
  }

  /// Looks at the revision only, for those who want to know whether there should be entries.
  static func newestRevision(of swarm: SwarmRow, in db: Database) throws -> Revision? {
    var newest: Revision?
    try RawStatement(db, "SELECT revision FROM checkpoint WHERE swarm = ? ORDER BY revision DESC LIMIT 1").query {
      try $0.bind(swarm.id, at: 1)
    } row: { row in
      newest = row.int64(0)
      return false
    }
    return newest
  }

  /// Drops the heads of those that are not kept.
  static func drop(allBut kept: [Revision], of swarm: SwarmRow, in db: Database) throws {
    try db.execute(
      sql:
        "DELETE FROM checkpoint WHERE swarm = ? AND revision NOT IN (\(kept.map(String.init).joined(separator: ", ")))",
      arguments: [swarm.id])
  }

  private static func checksum(of head: Head) -> UInt64 {
    var hash = StableHash()
    hash.combine(head.header.revision)
    hash.combine(bytes: head.header.header)
    // A checkpoint of version 2 never had runs.
    if head.runs != RunRows.Numbers() {
      hash.combine(head.runs.first)
      hash.combine(head.runs.last)
    }
    return hash.finalize()
  }
}
