import GRDB
package import MoaiFlow

/// The rows of the table `hint`, which a hub creates on first use. Programs that do not know it ignore it.
enum HintRows {
  static func hint(of swarm: SwarmRow, in db: Database) throws -> StoredHint? {
    var hint: SwarmHint?
    try RawStatement(db, "SELECT bytes FROM hint WHERE swarm = ?").query {
      try $0.bind(swarm.id, at: 1)
    } row: { row in
      hint = SwarmHint(decoding: row.bytes(0), of: swarm.name)
      return false
    }
    guard let hint else { return nil }
    let head = Cursor(epoch: swarm.epoch, revision: try EntryRows.tail(of: swarm, in: db).head)
    return StoredHint(hint, isCurrent: hint.status.cursor == head)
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
    try await file.read { [path = file.path] db in
      var hints: [SwarmName: StoredHint] = [:]
      guard try db.tableExists("hint") else { return hints }
      // Opening a swarm reports its damage.
      for name in swarms { hints[name] = try? HintRows.hint(of: SwarmRows.find(name, path: path, in: db), in: db) }
      return hints
    }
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
