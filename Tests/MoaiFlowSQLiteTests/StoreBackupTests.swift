import Foundation
import MoaiFlow
import MoaiFlowSQLite
import MoaiFlowTesting
import Synchronization
import Testing

@Suite("SQLite store: backups of other engines")
struct StoreBackupTests {
  private final class Load: Sendable {
    let head = Atomic<Revision>(0)
    /// How often the writer may still trim: a copy begins again each time, and gives up after ten.
    let trims = Atomic(0)
    let isOver = Atomic(false)
    /// Where the writer pauses: everything is in memory, and a disk may be slow.
    let limit = Atomic<Revision>(10_000)
  }

  private static func memory() -> InMemoryStore {
    let epochs = Atomic<UInt64>(100)
    return InMemoryStore(now: { 1 }, newEpoch: { Epoch(epochs.wrappingAdd(1, ordering: .relaxed).newValue) })
  }

  @Test("§10.1 a backup of a store that others write and trim holds what was there before, and comes to an end")
  func underLoad() async throws {
    try await withFolder { folder in
      let store = Self.memory()
      let journal = try await store.open(.default)
      _ = try await store.create(SwarmName("empty"))
      let load = Load()
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask {
          while !load.isOver.load(ordering: .relaxed), !Task.isCancelled {
            guard load.head.load(ordering: .relaxed) < load.limit.load(ordering: .relaxed) else {
              await Task.yield()
              continue
            }
            let appended = try await journal.append([[1], [2], [3]])
            let last = appended.firstRevision + 2
            load.head.store(last, ordering: .releasing)
            guard last % 300 == 0, load.trims.load(ordering: .relaxed) > 0 else { continue }
            load.trims.subtract(1, ordering: .relaxed)
            try await journal.save(
              CheckpointUpdate(
                revision: last, header: [7],
                upserted: [CheckpointRecord(table: 1, id: [1], bytes: [UInt8(truncatingIfNeeded: last)])], removed: []))
            try await journal.trim(to: last)
          }
        }
        for number in 1...5 {
          try await eventually { load.head.load(ordering: .acquiring) >= 1_000 * number }
          load.trims.store(3, ordering: .relaxed)
          let before = load.head.load(ordering: .acquiring)
          load.limit.store(before + 50_000, ordering: .relaxed)
          let backup = try await SQLiteStore.backup(of: store, to: "\(folder)/\(number).sqlite")
          #expect(Set(backup.swarms.keys) == [.default, try SwarmName("empty")])
          #expect(try #require(backup.swarms[.default]) >= before)
        }
        load.isOver.store(true, ordering: .relaxed)
        try await group.waitForAll()
      }
      #expect(
        try FileManager.default.contentsOfDirectory(atPath: folder).sorted() == (1...5).map { "\($0).sqlite" })
    }
  }

  @Test("§5.6 entries keep the epoch in which they were written, and not that of the backup's own making")
  func keepsEpochs() async throws {
    try await withFolder { folder in
      let store = Self.memory()
      let journal = try await store.open(.default)
      _ = try await journal.append([[1], [2], [3]])
      _ = try await SQLiteStore.backup(of: store, to: folder + "/copy/")
      // Restored again, and nothing was written in between.
      try await SQLiteStore.restore(backup: folder + "/copy/swarms.sqlite", to: folder + "/again")
      let restored = try await SQLiteStore(folder: folder + "/again")
      #expect(try await restored.open(.default).pastEpochs == [PastEpoch]().followed(by: journal.epoch, last: 3))
      try await restored.close()
    }
  }

  @Test("of backups that are made at once under one name, one is made, and the others do not disturb it")
  func atOnce() async throws {
    try await withFolder { folder in
      let store = Self.memory()
      for number in 1...9 { _ = try await store.create(SwarmName("swarm-\(number)")) }
      for number in 1...9 {
        let made = await withTaskGroup { tasks in
          for _ in 0..<4 {
            tasks.addTask { (try? await SQLiteStore.backup(of: store, to: "\(folder)/\(number).sqlite"))?.swarms.count }
          }
          return await tasks.reduce(into: [Int]()) { made, count in if let count { made.append(count) } }
        }
        #expect(made == [10])
      }
    }
  }

  @Test("a backup replaces nothing, and one that fails leaves nothing behind")
  func refusals() async throws {
    try await withFolder { folder in
      try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
      let store = Self.memory()
      for name in ["taken", "left.swarms"] {
        #expect(FileManager.default.createFile(atPath: "\(folder)/\(name)", contents: nil))
      }
      for name in ["taken", "left"] {
        await #expect(throws: JournalError.self) { try await SQLiteStore.backup(of: store, to: "\(folder)/\(name)") }
      }
      try await store.close()
      await #expect(throws: JournalError.self) { try await SQLiteStore.backup(of: store, to: folder + "/closed") }
      #expect(try FileManager.default.contentsOfDirectory(atPath: folder).sorted() == ["left.swarms", "taken"])
    }
  }
}
