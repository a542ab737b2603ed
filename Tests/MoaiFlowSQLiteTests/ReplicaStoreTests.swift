import Foundation
import GRDB
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import MoaiFlowTesting
import Synchronization
import Testing

@Suite("SQLite replica store")
struct SQLiteReplicaStoreTests {
  @Test("§5.6 the SQLite store keeps the contract of replica stores")
  func keepsTheContract() async throws {
    try await withFolder { base in
      let folders = Mutex<[ObjectIdentifier: String]>([:])
      @Sendable func open(_ folder: String) async throws(JournalError) -> any ReplicaStore {
        let store = try await SQLiteReplicaStore(folder: folder)
        folders.withLock { $0[ObjectIdentifier(store)] = folder }
        return store
      }
      let contract = ReplicaStoreContract(
        makeStore: { () async throws(JournalError) in try await open("\(base)/\(UUID().uuidString)") },
        reopen: { store async throws(JournalError) in
          guard let store = store as? SQLiteReplicaStore,
            let folder = folders.withLock({ $0[ObjectIdentifier(store)] })
          else { throw .failed("another store") }
          try await store.close()
          return try await open(folder)
        })
      for violation in await contract.violations() { Issue.record("\(violation)") }
    }
  }

  @Test(
    "§5.6 another program's file, a newer version, a damaged record and a second holder are refused, and left alone")
  func refusals() async throws {
    try await withFolder { folder in
      let path = folder + "/replica.sqlite"
      do {
        let store = try await SQLiteReplicaStore(folder: folder)
        try await store.commit([StoredRecord(.init(table: 1, id: [1]), [1, 2, 3])])
        let second = await refusal { _ = try await SQLiteReplicaStore(folder: folder) }
        if case .locked = second {} else { Issue.record("\(String(describing: second))") }
        try await store.database.write { try $0.execute(sql: "UPDATE record SET bytes = x'010204'") }
        #expect(await refusal { _ = try await store.load() }?.kindAndText.kind == "damaged")
        try await store.database.write { try $0.execute(sql: "PRAGMA user_version = 99") }
        try await store.close()
      }
      #expect(await refusal { _ = try await SQLiteReplicaStore(folder: folder) }?.kindAndText.kind == "notOurs")
      try FileManager.default.removeItem(atPath: path)
      try? FileManager.default.removeItem(atPath: path + "-wal")
      try Data("not a database, but long enough to look like a file".utf8).write(to: URL(filePath: path))
      #expect(await refusal { _ = try await SQLiteReplicaStore(folder: folder) }?.kindAndText.kind == "damaged")
      #expect(try Data(contentsOf: URL(filePath: path)).count == 51)
    }
  }

  @Test("§5.6 §10.1 a flipped bit in a store gives an error or less, never anything wrong, never a crash")
  func flippedBitAnywhere() async throws {
    try await withFolder { folder in
      let records = (UInt8(2)...4).map { StoredRecord(.init(table: $0, id: [$0, 7]), [$0, 8, 9]) }
      let store = try await SQLiteReplicaStore(folder: folder)
      try await store.commit(records)
      try await store.close()

      // The table has a page of its own behind the schema's, which is filled from its end.
      let path = folder + "/replica.sqlite"
      let end = try Data(contentsOf: URL(filePath: path)).count
      let refused = try await withEachBitFlipped(of: path, in: end - 60..<end) {
        let store = try await SQLiteReplicaStore(folder: folder)
        for record in try await store.load() { #expect(records.contains(record)) }
        try await store.close()
      }
      #expect(refused > 200)
    }
  }

  @Test(
    "§5.6 §10.1 a disk that fills up refuses the write, loses nothing, and reads go on",
    .enabled(if: Disk.isAvailable, "mounting needs root"))
  func fullDisk() async throws {
    try await Disk.with { disk in
      let store = try await SQLiteReplicaStore(folder: disk.folder + "/alice")
      func record(_ number: Int) -> StoredRecord {
        StoredRecord(.init(table: 1, id: Array("\(number)".utf8)), Array(repeating: 7, count: 100_000))
      }
      var stored = 0
      var failure: JournalError?
      while failure == nil, stored < 1_000 {
        do throws(JournalError) {
          try await store.commit([record(stored)])
          stored += 1
        } catch {
          failure = error
        }
      }
      guard case .full? = failure else {
        Issue.record("\(String(describing: failure))")
        return
      }
      #expect(try await store.load().count == stored)
      try FileManager.default.removeItem(atPath: disk.ballast)
      try await store.commit([record(stored)])
      #expect(try await store.load().count == stored + 1)
      try await store.close()
    }
  }
}
