import GRDB
import GRDBSQLite
import MoaiFlow
import Synchronization

/// Empties a file's WAL, whose old frames still have the rows that were deleted.
///
/// A long read, such as a backup, prevents that. One task then keeps trying for all callers.
final class LogEraser: Sendable {
  /// Milliseconds for which an attempt waits for readers. Appends wait as long.
  private static let readerPatience: CInt = 20
  private static let retryInterval = Duration.milliseconds(250)
  /// The attempts that a caller waits for.
  private static let awaitedAttempts = 8

  private struct Caller {
    let continuation: CheckedContinuation<JournalError?, Never>
    var attemptsLeft = LogEraser.awaitedAttempts
  }

  /// The callers that came after the current attempt began. Nil while no task runs.
  private let arrivals = Mutex<[Caller]?>(nil)

  /// - Throws: if the WAL still has old frames. The attempts continue until one succeeds or the file is closed.
  func emptyLog(of file: OpenFile) async throws(JournalError) {
    let failure: JournalError? = await withCheckedContinuation { continuation in
      let isRunning = arrivals.withLock { arrivals in
        defer { arrivals = (arrivals ?? []) + [Caller(continuation: continuation)] }
        return arrivals != nil
      }
      if !isRunning { Task { await self.run(on: file) } }
    }
    if let failure { throw failure }
  }

  private func run(on file: OpenFile) async {
    var callers: [Caller] = []
    var isDone = false
    repeat {
      callers += arrivals.withLock { exchange(&$0, with: []) } ?? []
      let failure = await attempt(on: file)
      isDone = failure == nil || file.isClosing.load(ordering: .acquiring)
      for index in callers.indices { callers[index].attemptsLeft = isDone ? 0 : callers[index].attemptsLeft - 1 }
      for caller in callers where caller.attemptsLeft == 0 { caller.continuation.resume(returning: failure) }
      callers.removeAll { $0.attemptsLeft == 0 }
      if !isDone { try? await Task.sleep(for: LogEraser.retryInterval) }
    } while !isDone || !stopIfIdle()
  }

  private func stopIfIdle() -> Bool {
    arrivals.withLock { arrivals in
      if arrivals?.isEmpty == true { arrivals = nil }
      return arrivals == nil
    }
  }

  private func attempt(on file: OpenFile) async -> JournalError? {
    do throws(JournalError) {
      return try await file.writer().betweenCommits { [path = file.path] in LogEraser.truncateLog(of: $0, at: path) }
    } catch {
      return error
    }
  }

  private static func truncateLog(of db: Database, at path: String) -> JournalError? {
    sqlite3_busy_timeout(db.sqliteConnection, readerPatience)
    defer { sqlite3_busy_timeout(db.sqliteConnection, DatabaseFile.patience) }
    do {
      _ = try db.checkpoint(.truncate)
      // Cached pages have not been scrubbed, and a later commit would write them to the WAL again.
      sqlite3_db_release_memory(db.sqliteConnection)
      return nil
    } catch let error as DatabaseError where error.resultCode == .SQLITE_BUSY {
      return .failed(
        "\(path)-wal still has deleted content, because a backup or another program is reading it; trim again later")
    } catch {
      return JournalError(error, path: path)
    }
  }
}
