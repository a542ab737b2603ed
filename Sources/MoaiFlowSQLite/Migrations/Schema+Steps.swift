import GRDB

extension Schema {
  /// Step `n` leads from version `n` to `n + 1`. A new file runs all of them, and no step ever changes.
  static let steps: [@Sendable (Database) throws -> Void] = [
    { try $0.execute(sql: firstTables) },
    // Version 1 was never trimmed, so its entries give again what its one checkpoint held.
    { db in
      try db.execute(sql: keptCheckpoints)
      try FirstVersion.addChecksums(in: db)
    },
    { try $0.execute(sql: runs) },
    { try AnswerPack.unpackAll(in: $0) },
  ]

  private static let firstTables = """
    CREATE TABLE swarm (
      id INTEGER PRIMARY KEY AUTOINCREMENT,
      name TEXT NOT NULL UNIQUE,
      epoch INTEGER NOT NULL UNIQUE,
      horizon INTEGER NOT NULL,
      horizonChecksum INTEGER NOT NULL
    ) STRICT;
    CREATE TABLE entry (
      place INTEGER PRIMARY KEY,
      appendedAt INTEGER NOT NULL,
      checksum INTEGER NOT NULL,
      payload BLOB NOT NULL
    ) STRICT;
    CREATE TABLE checkpoint (
      swarm INTEGER PRIMARY KEY,
      revision INTEGER NOT NULL,
      checksum INTEGER NOT NULL,
      header BLOB NOT NULL
    ) STRICT;
    CREATE TABLE record (
      swarm INTEGER NOT NULL,
      kind INTEGER NOT NULL,
      id BLOB NOT NULL,
      checksum INTEGER NOT NULL,
      bytes BLOB NOT NULL,
      PRIMARY KEY (swarm, kind, id)
    ) STRICT, WITHOUT ROWID;
    """

  private static let keptCheckpoints = """
    ALTER TABLE swarm ADD COLUMN checksum INTEGER NOT NULL DEFAULT 0;
    ALTER TABLE entry RENAME COLUMN checksum TO link;
    ALTER TABLE entry ADD COLUMN checksum INTEGER NOT NULL DEFAULT 0;
    CREATE TABLE seam (
      swarm INTEGER NOT NULL,
      revision INTEGER NOT NULL,
      checksum INTEGER NOT NULL,
      PRIMARY KEY (swarm, revision)
    ) STRICT, WITHOUT ROWID;
    DROP TABLE checkpoint;
    CREATE TABLE checkpoint (
      swarm INTEGER NOT NULL,
      revision INTEGER NOT NULL,
      checksum INTEGER NOT NULL,
      header BLOB NOT NULL,
      PRIMARY KEY (swarm, revision)
    ) STRICT, WITHOUT ROWID;
    DROP TABLE record;
    CREATE TABLE record (
      swarm INTEGER NOT NULL,
      kind INTEGER NOT NULL,
      id BLOB NOT NULL,
      revision INTEGER NOT NULL,
      hasOlder INTEGER NOT NULL,
      checksum INTEGER NOT NULL,
      bytes BLOB,
      PRIMARY KEY (swarm, kind, id, revision)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE discarded (swarm INTEGER PRIMARY KEY) STRICT;
    CREATE TABLE backup (takenAt INTEGER NOT NULL) STRICT;
    CREATE INDEX newerVersion ON record (swarm, revision) WHERE hasOlder = 1;
    """

  private static let runs = """
    ALTER TABLE checkpoint ADD COLUMN firstRun INTEGER NOT NULL DEFAULT 1;
    ALTER TABLE checkpoint ADD COLUMN lastRun INTEGER NOT NULL DEFAULT 0;
    CREATE TABLE run (place INTEGER PRIMARY KEY, checksum INTEGER NOT NULL, bytes BLOB NOT NULL) STRICT;
    """

  /// Brings a file of an older version, or an empty one, to this version. Runs inside the caller's transaction.
  static func migrate(_ db: Database, from version: Int32) throws {
    for step in steps[Int(version)...] { try step(db) }
    try db.execute(sql: "PRAGMA user_version = \(Schema.version)")
  }
}
