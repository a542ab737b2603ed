import GRDB
package import MoaiFlow

/// The rows of the table `hint`, which a hub creates on first use. Programs that do not know it ignore it.
enum HintRows {
  /// Uses one statement and checks no row of the journal, because a scan reads the hint of every swarm.
  static func hints(of swarms: [SwarmName], in db: Database) throws -> [SwarmName: StoredHint] {
    guard try db.tableExists("hint") else { return [:] }
    let statement = try RawStatement(
      db,
      """
      SELECT bytes, epoch, horizon, (SELECT max(place) FROM entry WHERE place BETWEEN id << 40 AND (id << 40 | ?))
      FROM swarm JOIN hint ON hint.swarm = id WHERE name = ?
      """)
    var hints: [SwarmName: StoredHint] = [:]
    for name in swarms {
      // Without a hint the hub opens the swarm, which reports any damage.
      try? statement.query {
        try $0.bind(Place.largestRevision, at: 1)
        try $0.bind(name.description, at: 2)
      } row: { row in
        guard let hint = SwarmHint(decoding: row.bytes(0), of: name) else { return false }
        let epoch = Epoch(UInt64(bitPattern: row.int64(1)))
        let head = max(row.int64(2), Place.revision(of: row.int64(3)))
        hints[name] = StoredHint(hint, isCurrent: hint.status.epoch == epoch && hint.status.revision == head)
        return false
      }
    }
    return hints
  }

  static func save(_ hints: [SwarmHint], in db: Database) throws {
    try db.execute(sql: "CREATE TABLE IF NOT EXISTS hint (swarm INTEGER PRIMARY KEY, bytes BLOB NOT NULL) STRICT")
    for hint in hints {
      try RawStatement(db, "INSERT OR REPLACE INTO hint SELECT id, ? FROM swarm WHERE epoch = ?").run {
        try $0.bind(hint.encoded(), at: 1)
        try $0.bind(Int64(bitPattern: hint.status.epoch.rawValue), at: 2)
      }
    }
  }

  static func remove(of swarm: SwarmRow, in db: Database) throws {
    if try db.tableExists("hint") { try db.execute(sql: "DELETE FROM hint WHERE swarm = ?", arguments: [swarm.id]) }
  }
}

extension SQLiteStore: SwarmDirectory {
  package func swarms(after: SwarmName?, limit: Int) async throws(JournalError) -> [SwarmName] {
    try await file.read { [path = file.path] in try SwarmRows.names(after: after, limit: limit, path: path, in: $0) }
  }

  package func hints(of swarms: [SwarmName]) async throws(JournalError) -> [SwarmName: StoredHint] {
    try await file.read { try HintRows.hints(of: swarms, in: $0) }
  }

  package func save(_ hints: [SwarmHint]) async throws(JournalError) {
    _ = try await file.writer().tidy { transaction in
      try HintRows.save(hints, in: transaction.db)
      return false
    }
  }

  package func isServedElsewhere(_ swarm: SwarmName) -> Bool { false }

  package func releaseUnusedJournals() {}
}
