import MoaiFlow
import MoaiFlowSQLite
import Testing

@Suite("SQLite journal: closing")
struct ClosingTests {
  // `make sanitize` also checks these reads for data races.
  @Test("a read during closing returns its entries or throws `closed`", arguments: [false, true])
  func readsDuringClosing(isReadOnly: Bool) async throws {
    try await withFolder { folder in
      let writer = try await SQLiteStore(folder: folder)
      _ = try await writer.open(.default).append([[1]])
      try await writer.close()

      for _ in 1...20 {
        let store = try await isReadOnly ? SQLiteStore(readingFrom: folder) : SQLiteStore(folder: folder)
        let journal = try await store.open(.default)
        try await withThrowingTaskGroup(of: Void.self) { group in
          for number in 1...40 {
            if number == 20 { group.addTask { try await store.close() } }
            group.addTask {
              do {
                let entries = try await journal.read(after: 0, entryLimit: 10, byteLimit: .max)
                #expect(entries.count == 1)
              } catch JournalError.closed {}
            }
          }
          try await group.waitForAll()
        }
        await #expect(throws: JournalError.closed) { try await journal.read(after: 0, entryLimit: 10, byteLimit: .max) }
      }
    }
  }
}
