import GRDB
import MoaiFlow

/// The rows of the table `pastEpoch`: epochs that a swarm had before it was restored.
///
/// The table is there only in files that have such a swarm. Programs that do not know it lose nothing by it.
enum PastEpochRows {
  /// In the order in which they followed each other.
  ///
  /// - Throws: SQLite's error for damaged files if a row holds no numbers.
  static func all(of swarm: SwarmRow, in db: Database) throws -> [PastEpoch] {
    guard try db.tableExists("pastEpoch") else { return [] }
    var epochs: [PastEpoch] = []
    try RawStatement(db, "SELECT epoch, last FROM pastEpoch WHERE swarm = ? ORDER BY last").query {
      try $0.bind(swarm.id, at: 1)
    } row: { row in
      guard row.isInteger(0), row.isInteger(1) else {
        throw DatabaseError(
          resultCode: .SQLITE_CORRUPT, message: "a past epoch of swarm \"\(swarm.name)\" is not a number")
      }
      epochs.append(PastEpoch(Epoch(UInt64(bitPattern: row.int64(0))), last: row.int64(1)))
      return true
    }
    return epochs
  }

  static func insert(_ epochs: [PastEpoch], of swarm: SwarmRow, in db: Database) throws {
    guard !epochs.isEmpty else { return }
    try db.execute(
      sql: """
        CREATE TABLE IF NOT EXISTS pastEpoch (
          swarm INTEGER NOT NULL,
          epoch INTEGER NOT NULL,
          last INTEGER NOT NULL,
          PRIMARY KEY (swarm, epoch)
        ) STRICT, WITHOUT ROWID
        """)
    for past in epochs {
      try db.execute(
        sql: "INSERT INTO pastEpoch (swarm, epoch, last) VALUES (?, ?, ?)",
        arguments: [swarm.id, Int64(bitPattern: past.epoch.rawValue), past.last])
    }
  }

  static func removeAll(ofSwarm swarm: Int64, in db: Database) throws {
    guard try db.tableExists("pastEpoch") else { return }
    try db.execute(sql: "DELETE FROM pastEpoch WHERE swarm = ?", arguments: [swarm])
  }
}
