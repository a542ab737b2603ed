import Foundation
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// Whoever begins afresh deletes the folder and forgets the hub. What that writes then lives in a file without a name.
@Suite("SQLite store: files that vanish under it")
struct VanishedFileTests {
  enum Loss: String, CaseIterable {
    case deletedFolder, movedFolder, deletedFile, deletedLog, replacedFile
  }

  @Test("§10.1 nothing is acknowledged that goes into a file that is gone", arguments: Loss.allCases)
  func nothingIsAcknowledged(loss: Loss) async throws {
    try await withFolder { base in
      let (folder, files) = (base + "/data", FileManager.default)
      let store = try await SQLiteStore(folder: folder)
      let journal = try await store.open(.default)
      _ = try await journal.append([[1]])
      switch loss {
      case .deletedFolder: try files.removeItem(atPath: folder)
      case .movedFolder: try files.moveItem(atPath: folder, toPath: base + "/elsewhere")
      case .deletedFile: try files.removeItem(atPath: folder + "/swarms.sqlite")
      case .deletedLog: try files.removeItem(atPath: folder + "/swarms.sqlite-wal")
      case .replacedFile:
        try files.removeItem(atPath: folder + "/swarms.sqlite")
        try Data([1]).write(to: URL(fileURLWithPath: folder + "/swarms.sqlite"))
      }
      let error = await refusal { _ = try await journal.append([[2]]) }
      #expect("\(try #require(error))".contains("deleted, moved or replaced"))
      // The read fails if the pool has no idle connection, because a new connection cannot open the lost file.
      if let entries = try? await journal.read(after: 0, entryLimit: 9, byteLimit: 9) {
        #expect(entries.map(\.payload) == [[1]])
      }
      try? await store.close()
    }
  }
}
