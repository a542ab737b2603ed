import GRDB
import MoaiFlow

/// The rows of the table `creation`: when each swarm was created or imported.
///
/// The table appears with its first row. A file's first swarm has no row, nor do the swarms of releases before 0.7.0.
enum CreationRows {
  static func time(of swarm: SwarmRow, in db: Database) throws -> Int64? {
    guard try db.tableExists("creation") else { return nil }
    var time: Int64?
    try RawStatement(db, "SELECT createdAt FROM creation WHERE swarm = ?").query {
      try $0.bind(swarm.id, at: 1)
    } row: { row in
      time = row.int64(0)
      return false
    }
    return time
  }

  /// - Returns: the swarm with its time.
  static func insert(_ time: Int64, of swarm: SwarmRow, in db: Database) throws -> SwarmRow {
    try db.execute(
      sql: "CREATE TABLE IF NOT EXISTS creation (swarm INTEGER PRIMARY KEY, createdAt INTEGER NOT NULL) STRICT")
    try db.execute(sql: "INSERT INTO creation (swarm, createdAt) VALUES (?, ?)", arguments: [swarm.id, time])
    var dated = swarm
    dated.createdAt = time
    return dated
  }

  static func remove(ofSwarm swarm: Int64, in db: Database) throws {
    guard try db.tableExists("creation") else { return }
    try db.execute(sql: "DELETE FROM creation WHERE swarm = ?", arguments: [swarm])
  }
}
