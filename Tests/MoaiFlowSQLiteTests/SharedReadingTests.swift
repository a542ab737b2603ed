import Foundation
import GRDB
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// Others read, for long or without the right to write, beside those who write.
@Suite("SQLite store: reading beside writers")
struct SharedReadingTests {
  @Test("a folder opens at once while another program reads, however long that takes")
  func longReaderInRealTime() async throws {
    try await withFolder { folder in
      var store = try await SQLiteStore(folder: folder)
      _ = try await store.open(.default).append([[1]])
      var configuration = Configuration()
      // Its transaction stays open.
      configuration.allowsUnsafeTransactions = true
      let reader = try DatabaseQueue(path: folder + "/swarms.sqlite", configuration: configuration)
      let seen = try await reader.writeWithoutTransaction { db in
        try db.execute(sql: "BEGIN")
        return try Int.fetchOne(db, sql: "SELECT count(*) FROM entry")
      }
      #expect(seen == 1)
      var times: [Duration] = []
      for number in Revision(2)...4 {
        _ = try await store.open(.default).append([[2]])
        try await store.close()
        let beginning = ContinuousClock.now
        store = try await SQLiteStore(folder: folder)
        times.append(ContinuousClock.now - beginning)
        #expect(try await store.open(.default).head() == number)
      }
      // So long a write would wait for another program, each time. A busy machine may be late once.
      #expect(try #require(times.min()) < .seconds(5))
      let pool = try #require(store.pool)
      let patience = try await pool.writeWithoutTransaction { try Int.fetchOne($0, sql: "PRAGMA busy_timeout") }
      #expect(patience == 5_000)
      try reader.close()
      try await store.close()
    }
  }

  @Test(
    "a reader that came first sees what a store writes that opens the folder later, again and again",
    .enabled(if: Disk.isAvailable, "mounting needs root"))
  func readerBeforeWriter() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      _ = try await store.open(.default).append([[1]])
      try await store.close()
      try await Disk.withReadOnlyView(of: folder) { view in
        let reader = try await SQLiteStore(readingFrom: view)
        let seen = try await reader.open(.default)
        #expect(try await seen.head() == 1)
        for round in UInt8(2)...4 {
          let store = try await SQLiteStore(folder: folder)
          let journal = try await store.open(.default)
          #expect(try await seen.head() == Revision(round) * 2 - 3)
          _ = try await journal.append([[round]])
          #expect(try await seen.head() == Revision(round) * 2 - 2, "written while it reads")
          _ = try await journal.append([[round]])
          try await store.close()
          #expect(try await seen.head() == Revision(round) * 2 - 1, "after the store was closed")
        }
        #expect(try await reader.integrityProblems() == [])
        try await reader.close()
      }
    }
  }

  @Test(
    "§10.1 a copy gets its name only when nobody has written while it was read",
    .enabled(if: Disk.isAvailable, "mounting needs root"))
  func writerDuringBackup() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      _ = try await store.open(.default).append([[1]])
      try await store.close()
      try await Disk.withReadOnlyView(of: folder + "/data") { view in
        let reader = try await SQLiteStore(readingFrom: view)
        let target = folder + "/copy.sqlite"
        let (copied, mayGoOn) = (AsyncStream<Bool>.makeStream(), DispatchSemaphore(value: 0))
        async let backup = reader.backup(to: target) { _ in
          copied.continuation.yield(FileManager.default.fileExists(atPath: target))
          mayGoOn.wait()
        }
        var isThere = copied.stream.makeAsyncIterator()
        #expect(await isThere.next() == false)
        let writer = try await SQLiteStore(folder: folder + "/data")
        _ = try await writer.open(.default).append([[2]])
        mayGoOn.signal()
        #expect(await isThere.next() == false, "the first copy has the name")
        mayGoOn.signal()
        #expect(try await backup.swarms == [.default: 2])
        try await reader.close()
        try await writer.close()
      }
    }
  }
}
