import Foundation
import GRDB
import MoaiFlow
import Synchronization

/// The transactions of a file's one writing connection, and what is known of one whose COMMIT failed.
///
/// A commit is a run of frames in the log that ends in a marked one, then a sync, then a note in the index that everybody reads
/// by. If the write fails, the marked frame is not whole and nothing is stored. If the sync fails, or what comes after it, the
/// frames stand in the log behind its last known commit: nobody sees them, and whoever recovers the log after a crash would
/// take them for a commit. Nor does another sync help, since the system may have forgotten which pages it still owes to the
/// disk. But the next commit is written over them, in the same place, with a sync of its own, and its checksums fit nothing that
/// stands behind it. So a failure is followed by a small commit at once, and as long as none succeeds the outcome is open.
final class DurableCommits: Sendable {
  private enum Doubt: UInt8 {
    case none
    /// Frames that nobody sees may be found after a crash.
    case hidden
    /// What everybody sees may be lost with the power.
    case unflushed
  }

  private let path: String
  private let version: Int32
  private let doubt = Atomic(Doubt.none.rawValue)

  /// - Parameter version: of the file's format; a commit that is to change nothing writes it again.
  init(path: String, version: Int32) {
    self.path = path
    self.version = version
  }

  /// Whether a COMMIT failed and its outcome is open.
  var isOpen: Bool { doubt.load(ordering: .acquiring) != Doubt.none.rawValue }

  /// Whether something can be read that may not last.
  var isUnflushed: Bool { doubt.load(ordering: .acquiring) == Doubt.unflushed.rawValue }

  /// Runs `body` in a transaction.
  ///
  /// - Throws: `.uncertain` if the outcome is open; after every other error nothing of `body` is stored, and never will be.
  func commit<Value>(_ db: Database, _ body: () throws -> Value) throws(JournalError) -> Value {
    try settle(db)
    let value: Value
    do {
      // Kept ready between commits, as `db.beginTransaction` is not.
      try RawStatement(db, "BEGIN IMMEDIATE").run { _ in }
      value = try body()
      try requirePlace(db)
    } catch {
      throw abandon(db, after: error)
    }
    do {
      // Kept ready, too. GRDB tells its observers only of statements that it runs itself.
      try db.cachedStatement(sql: "COMMIT").execute()
    } catch {
      let isStoredPerhaps = JournalError.mayBeStored(error)
      let refusal = abandon(db, after: error)
      guard isStoredPerhaps else { throw refusal }
      doubt.store(Doubt.hidden.rawValue, ordering: .releasing)
      do { try settle(db) } catch { throw .uncertain(refusal.cause) }
      throw refusal
    }
    do { try flush() } catch {
      doubt.store(Doubt.unflushed.rawValue, ordering: .releasing)
      throw .uncertain(error.cause)
    }
    return value
  }

  /// Refuses a commit to a file that was deleted or moved, because it would be lost when the process ends.
  private func requirePlace(_ db: Database) throws(JournalError) {
    // After a `stat`, Linux 6.13 and later give the file's next write a new time, which the flush must then write too.
    let isLogGone = access(path + "-wal", F_OK) != 0 && (SQLiteFile(.log, of: db.sqliteConnection)?.size ?? 0) > 0
    if isLogGone || SQLiteFile(.database, of: db.sqliteConnection)?.hasMoved == true {
      throw .failed("\(path) was deleted, moved or replaced while it was open; start the program again")
    }
  }

  /// Ends the doubt: what can be read afterwards is what stays. Costs nothing if there is none.
  ///
  /// - Throws: what keeps it from that.
  func settle(_ db: Database) throws(JournalError) {
    do {
      // A rollback may have failed, too.
      if db.isInsideTransaction { try db.rollback() }
      guard isOpen else { return }
      try db.beginTransaction(.immediate)
      try db.execute(sql: "PRAGMA user_version = \(version)")
      try db.commit()
    } catch {
      throw abandon(db, after: error)
    }
    try flush()
    doubt.store(Doubt.none.rawValue, ordering: .releasing)
  }

  /// Apple's SQLite answers `fullfsync` with a barrier, which keeps writes in order and does not wait for the disk.
  private func flush() throws(JournalError) {
    #if canImport(Darwin)
      // SQLite's locks are on the database and on the index, so a descriptor of the log may be closed (``SQLiteFile``).
      let code = DiskFlush.flush(path: path + "-wal")
      guard code == 0 else { throw JournalError(errno: code, path: path) }
    #endif
  }

  private func abandon(_ db: Database, after error: any Error) -> JournalError {
    let refusal = JournalError(error, path: path, system: SQLiteFile(.log, of: db.sqliteConnection)?.lastError ?? 0)
    try? db.rollback()
    return refusal
  }
}
