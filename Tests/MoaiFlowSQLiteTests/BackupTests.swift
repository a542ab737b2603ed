import Foundation
import GRDB
import MoaiFlow
import MoaiFlowSQLite
import Synchronization
import Testing

@Suite("SQLite store: backup and restore")
struct BackupTests {
  @Test("§10.1 a backup taken under load holds every write that was acknowledged before, and nothing torn")
  func backupUnderLoad() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      let other = try await store.create(SwarmName("other"))
      let journal = try await store.open(.default)
      let load = Load()
      try await withThrowingTaskGroup(of: Void.self) { group in
        for writer in UInt8(0)..<4 {
          group.addTask {
            var number = 0
            while !load.isOver.load(ordering: .relaxed) {
              let parts = (UInt8(0)..<3).map { [writer, UInt8(truncatingIfNeeded: number), $0] }
              let first = try await journal.append(parts).firstRevision
              load.acknowledged.withLock { known in
                for (offset, part) in parts.enumerated() { known[first + Revision(offset)] = part }
              }
              _ = try await other.append([[writer]])
              number += 1
            }
          }
        }
        // Checkpoints and trims belong to the load.
        group.addTask {
          while !load.isOver.load(ordering: .relaxed) {
            let head = try await journal.head()
            try await journal.save(update(at: head, records: 50, keepsPrevious: false))
            if head > 500 { try await journal.trim(to: head) }
          }
        }
        for number in 1...8 {
          let before = load.acknowledged.withLock { $0 }
          let backup = try await store.backup(to: "\(folder)/copy-\(number).sqlite")
          let after = load.acknowledged.withLock { $0 }
          #expect(backup.swarms.keys.sorted() == [.default, try SwarmName("other")])

          let restored = "\(folder)/restored-\(number)"
          try await SQLiteStore.restore(backup: backup.path, to: restored)
          let copy = try await SQLiteStore(folder: restored)
          #expect(try await copy.integrityProblems() == [])
          let again = try await copy.open(.default)
          #expect(again.epoch != journal.epoch)
          let head = try await again.head()
          #expect(head == backup.swarms[.default])
          #expect(head >= before.keys.max() ?? 0 && head % 3 == 0, "a batch was torn")
          let horizon = try await again.horizon()
          var last = horizon
          while case let page = try await again.read(after: last, entryLimit: 1_000, byteLimit: .max), !page.isEmpty {
            for entry in page where after[entry.revision] != nil {
              #expect(after[entry.revision] == entry.payload)
            }
            last = try #require(page.last?.revision)
          }
          #expect(last == head)
          // The floor is whole, newer checkpoints are not there.
          #expect(try await again.checkpoints().map(\.revision) == (horizon > 0 ? [horizon] : []))
          if horizon > 0 {
            let records = try await again.checkpointRecords(of: horizon, after: nil, limit: 1_000)
            #expect(records == update(at: horizon, records: 50, keepsPrevious: false).upserted)
          }
          #expect(try await again.append([[1]]).firstRevision == head + 1)
          try await copy.close()
        }
        load.isOver.store(true, ordering: .relaxed)
        try await group.waitForAll()
      }
      try await store.close()
    }
  }

  @Test("writers go on while a backup is under way, and it is the state of the moment when it began")
  func writersGoOn() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      let journal = try await store.open(.default)
      for number in UInt8(1)...40 { _ = try await journal.append([[UInt8](repeating: number, count: 100_000)]) }
      let (isHalfway, mayGoOn) = (AsyncStream<Void>.makeStream(), DispatchSemaphore(value: 0))
      let steps = Atomic(0)
      async let backup = store.backup(to: folder + "/copy.sqlite") { progress in
        guard progress.pages < progress.ofPages, steps.wrappingAdd(1, ordering: .relaxed).oldValue == 0 else { return }
        isHalfway.continuation.yield()
        mayGoOn.wait()
      }
      for await _ in isHalfway.stream { break }
      for number in UInt8(41)...80 { _ = try await journal.append([[UInt8](repeating: number, count: 100_000)]) }
      try await journal.save(update(at: 80, records: 5, keepsPrevious: false))
      try await journal.trim(to: 80)
      mayGoOn.signal()
      #expect(try await backup.swarms == [.default: 40])
      #expect(steps.load(ordering: .relaxed) > 2)
      try await SQLiteStore.restore(backup: folder + "/copy.sqlite", to: folder + "/restored")
      let copy = try await SQLiteStore(folder: folder + "/restored")
      let entries = try await copy.open(.default).read(after: 0, entryLimit: 100, byteLimit: .max)
      #expect(entries.map { $0.payload[0] } == Array(1...40))
      try await copy.close()
      try await store.close()
    }
  }

  @Test("a backup into a folder is a data folder; opened for writing it has new epochs once, for reading the old ones")
  func folderIsMarked() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data", sources: .counting())
      let journal = try await store.open(.default)
      _ = try await journal.append([[1], [2], [3]])
      for revision in [Revision(1), 2] {
        try await journal.save(update(at: revision, records: 3, keepsPrevious: true))
      }
      try await journal.trim(to: 1)
      // Beside the store that holds the folder, as a second process would.
      let aside = try await SQLiteStore(readingFrom: folder + "/data")
      let backup = try await aside.backup(to: folder + "/copy/")
      try await aside.close()
      #expect(backup.path == folder + "/copy/swarms.sqlite")
      #expect(try FileManager.default.contentsOfDirectory(atPath: folder + "/copy") == ["swarms.sqlite"])

      let reader = try await SQLiteStore(readingFrom: folder + "/copy")
      #expect(try await reader.open(.default).epoch == journal.epoch)
      try await reader.close()
      var epochs: [Epoch] = []
      for _ in 1...2 {
        let copy = try await SQLiteStore(folder: folder + "/copy", sources: .counting(from: 100))
        let again = try await copy.open(.default)
        epochs.append(again.epoch)
        #expect(try await again.horizon() == 1)
        #expect(try await again.checkpoints().map(\.revision) == [1])
        #expect(
          try await again.checkpointRecords(of: 1, after: nil, limit: 9)
            == update(at: 1, records: 3, keepsPrevious: true).upserted)
        #expect(try await again.read(after: 1, entryLimit: 9, byteLimit: 9).map(\.payload) == [[2], [3]])
        try await copy.close()
      }
      #expect(epochs == [Epoch(101), Epoch(101)])
      // A backup of a backup is marked anew.
      let second = try await SQLiteStore(readingFrom: folder + "/copy")
      _ = try await second.backup(to: folder + "/second.sqlite")
      try await second.close()
      try await SQLiteStore.restore(
        backup: folder + "/second.sqlite", to: folder + "/third", sources: .counting(from: 200))
      let third = try await SQLiteStore(folder: folder + "/third")
      #expect(try await third.open(.default).epoch == Epoch(201))
      try await third.close()
      try await store.close()
    }
  }

  @Test("a backup replaces nothing, and a restore goes only into a folder without swarms, from a whole backup")
  func refusals() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      let journal = try await store.open(.default)
      _ = try await journal.append((0..<200).map { [UInt8](repeating: $0, count: 1_000) })
      let path = folder + "/copy.sqlite"
      _ = try await store.backup(to: path)
      let whole = try Data(contentsOf: URL(filePath: path))
      for target in [path, folder + "/data"] {
        #expect(await refusal { _ = try await store.backup(to: target) }?.kindAndText.kind == "invalid")
      }
      #expect(await refusal { _ = try await store.backup(to: folder + "/none/copy.sqlite") } != nil)
      #expect(try Data(contentsOf: URL(filePath: path)) == whole)
      #expect(
        await refusal { try await SQLiteStore.restore(backup: path, to: folder + "/data") }?.description
          .contains("in use by") == true)
      try await store.close()
      #expect(
        await refusal { try await SQLiteStore.restore(backup: path, to: folder + "/data") }?.kindAndText.kind
          == "invalid")

      let bad = folder + "/bad.sqlite"
      var noise = whole
      for offset in 8_192..<40_960 { noise[offset] = UInt8(truncatingIfNeeded: offset &* 31) }
      for (content, kind) in [
        (Data(), "damaged"), (Data(whole.prefix(whole.count / 2)), "damaged"), (Data("no database".utf8), "notOurs"),
        (noise, "damaged"),
      ] {
        try content.write(to: URL(filePath: bad))
        let error = await refusal { try await SQLiteStore.restore(backup: bad, to: folder + "/restored") }
        #expect(error?.kindAndText.kind == kind)
        #expect(error?.description.contains(bad) == true, "it is the backup that cannot be used")
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder + "/restored") == ["swarms.lock"])
      }
      // What an earlier attempt left is replaced.
      try noise.write(to: URL(filePath: folder + "/restored/swarms.sqlite.new"))
      try await SQLiteStore.restore(backup: path, to: folder + "/restored")
      let copy = try await SQLiteStore(folder: folder + "/restored")
      #expect(try await copy.open(.default).head() == 200)
      try await copy.close()
    }
  }

  @Test("nothing is put beside the log of a file that is gone: SQLite would lay the log over it")
  func besideAnOldLog() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      let journal = try await store.open(.default)
      _ = try await journal.append([[1]])
      let (backup, target) = (folder + "/copy.sqlite", folder + "/killed")
      _ = try await store.backup(to: backup)
      _ = try await journal.append([[2]])
      // What is left of a hub that was killed, after somebody has removed swarms.sqlite alone.
      let log = target + "/swarms.sqlite-wal"
      try FileManager.default.createDirectory(atPath: target, withIntermediateDirectories: true)
      try FileManager.default.copyItem(atPath: folder + "/data/swarms.sqlite-wal", toPath: log)
      for error in [
        await refusal { try await SQLiteStore.restore(backup: backup, to: target) },
        await refusal { _ = try await store.backup(to: target) },
        await refusal { _ = try await SQLiteStore.backup(of: store, to: target + "/swarms.sqlite") },
      ] {
        #expect(error?.kindAndText.kind == "damaged" && error?.description.contains(log) == true)
      }
      #expect(!FileManager.default.fileExists(atPath: target + "/swarms.sqlite"))

      try FileManager.default.removeItem(atPath: log)
      try await SQLiteStore.restore(backup: backup, to: target)
      let copy = try await SQLiteStore(folder: target)
      #expect(try await copy.open(.default).head() == 1)
      try await copy.close()
      try await store.close()
    }
  }

  @Test("a page that cannot be read keeps nobody from making a backup, which has all others")
  func damagedPage() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      _ = try await store.open(.default).append([[UInt8](repeating: 7, count: 20_000), [2]])
      // What it leaves free is to be left out.
      _ = try await store.create(SwarmName("other")).append([[UInt8](repeating: 9, count: 20_000)])
      try await store.delete(SwarmName("other"))
      try await store.close()
      let path = folder + "/data/swarms.sqlite"
      var file = try Data(contentsOf: URL(filePath: path))
      let ofTheFirst = stride(from: 0, to: file.count, by: 4_096).first { page in
        file[page + 4..<page + 4_096].allSatisfy { $0 == 7 }
      }
      // Such a page begins with the number of the one behind it.
      let page = try #require(ofTheFirst)
      file.replaceSubrange(page..<page + 4, with: [0, 0, 0, 0])
      try file.write(to: URL(filePath: path))

      let damaged = try await SQLiteStore(folder: folder + "/data")
      #expect(try await damaged.backup(to: folder + "/copy/").swarms == [.default: 2])
      try await damaged.close()
      let copy = try await SQLiteStore(readingFrom: folder + "/copy")
      #expect(try await copy.open(.default).read(after: 1, entryLimit: 9, byteLimit: 9).map(\.payload) == [[2]])
      try await copy.close()
    }
  }

  @Test("a damaged swarm keeps nobody from saving and restoring the others, and is named")
  func damagedSwarm() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      _ = try await store.open(.default).append([[1]])
      let other = try SwarmName("other")
      _ = try await store.create(other)
      try await store.pool?.write { try $0.execute(sql: "UPDATE swarm SET horizon = 7 WHERE name = 'other'") }
      let backup = try await store.backup(to: folder + "/copy.sqlite")
      #expect(backup.swarms == [.default: 1])
      #expect(backup.damaged[other]?.kindAndText.kind == "damaged")
      try await store.close()
      try await SQLiteStore.restore(backup: backup.path, to: folder + "/restored")
      let copy = try await SQLiteStore(folder: folder + "/restored")
      #expect(try await copy.open(.default).head() == 1)
      #expect(await refusal { _ = try await copy.open(other) }?.kindAndText.kind == "damaged")
      try await copy.close()
    }
  }

  @Test("§10.1 entries that are lost at the end are missed in a restored swarm, too, until they are skipped")
  func lostEnd() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      let journal = try await store.open(.default)
      _ = try await journal.append([[1], [2], [3]])
      try await journal.save(update(at: 3, records: 3, keepsPrevious: false))
      try await store.pool?.write { try $0.execute(sql: "DELETE FROM entry WHERE place = 1 << 40 | 3") }
      let backup = try await store.backup(to: folder + "/copy.sqlite")
      try await store.close()
      try await SQLiteStore.restore(backup: backup.path, to: folder + "/restored")
      let copy = try await SQLiteStore(folder: folder + "/restored")
      let restored = try await copy.open(.default)
      #expect(await refusal { _ = try await restored.head() }?.corruptRevision == 3)
      #expect(await refusal { _ = try await restored.append([[4]]) }?.corruptRevision == 3)
      try await restored.skip(3, replacement: [0])
      #expect(try await restored.checkpoints() == [])
      #expect(try await restored.append([[4]]).firstRevision == 4)
      try await copy.close()
    }
  }

  @Test("a cancelled backup leaves no file")
  func cancelled() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      let journal = try await store.open(.default)
      for _ in 1...40 { _ = try await journal.append([[UInt8](repeating: 7, count: 100_000)]) }
      let (started, go) = (AsyncStream<Void>.makeStream(), DispatchSemaphore(value: 0))
      let task = Task {
        try await store.backup(to: folder + "/copy.sqlite") { _ in
          started.continuation.yield()
          go.wait()
        }
      }
      for await _ in started.stream { break }
      task.cancel()
      for _ in 1...100 { go.signal() }
      #expect(await refusal { _ = try await task.value }?.kindAndText.text == "cancelled")
      #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == ["data"])
      try await store.close()
    }
  }

  @Test("a backup that would be longer than a file may be finds no room")
  func limitedLength() async throws {
    await #expect(processExitsWith: .success) {
      try await withFolder { folder in
        let store = try await SQLiteStore(folder: folder + "/data")
        _ = try await store.open(.default).append(Array(repeating: [UInt8](repeating: 7, count: 3_000), count: 300))
        try limitFiles(to: 500_000)
        let error = await refusal { _ = try await store.backup(to: folder + "/copy.sqlite") }
        try #require(error?.kindAndText.kind == "full")
        try limitFiles(to: nil)
        try await store.close()
      }
    }
  }

  @Test(
    "a backup onto a full disk fails, leaves nothing there and does no harm",
    .enabled(if: Disk.isAvailable, "mounting needs root"))
  func fullDisk() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder + "/data")
      let journal = try await store.open(.default)
      for _ in 1...60 { _ = try await journal.append([[UInt8](repeating: 7, count: 100_000)]) }
      try await Disk.with { disk in
        let target = disk.folder + "/copy.sqlite"
        #expect(await refusal { _ = try await store.backup(to: target) } == .full(target))
        #expect(try FileManager.default.contentsOfDirectory(atPath: disk.folder) == ["ballast"])
        _ = try await journal.append([[1]])
        try FileManager.default.removeItem(atPath: disk.ballast)
        #expect(try await store.backup(to: target).swarms == [.default: 61])
        // Nor is there space for the backup and the folder made of it.
        #expect(
          await refusal { try await SQLiteStore.restore(backup: target, to: disk.folder + "/data") }?.kindAndText.kind
            == "full")
        #expect(try FileManager.default.contentsOfDirectory(atPath: disk.folder + "/data") == ["swarms.lock"])
        try disk.makeReadOnly()
        #expect(
          await refusal { _ = try await store.backup(to: disk.folder + "/second.sqlite") }?.kindAndText.kind
            == "readOnly")
        try await SQLiteStore.restore(backup: target, to: folder + "/restored")
        let copy = try await SQLiteStore(folder: folder + "/restored")
        #expect(try await copy.open(.default).head() == 61)
        try await copy.close()
      }
      #expect(try await journal.append([[2]]).firstRevision == 62)
      try await store.close()
    }
  }
}

private final class Load: Sendable {
  let acknowledged = Mutex<[Revision: [UInt8]]>([:])
  let isOver = Atomic(false)
}

private func update(at revision: Revision, records: UInt8, keepsPrevious: Bool) -> CheckpointUpdate {
  CheckpointUpdate(
    revision: revision, header: [UInt8(truncatingIfNeeded: revision)],
    upserted: (0..<records).map {
      CheckpointRecord(table: 1, id: [$0], bytes: [$0, UInt8(truncatingIfNeeded: revision)])
    }, removed: [], keepsPrevious: keepsPrevious)
}
