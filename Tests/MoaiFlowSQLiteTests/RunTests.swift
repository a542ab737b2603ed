import Foundation
import GRDB
import MoaiFlow
import MoaiFlowSQLite
import MoaiFlowTesting
import Synchronization
import Testing

/// Checkpoints whose changes are not among the records yet.
@Suite("SQLite journal: checkpoints in one piece")
struct RunTests {
  typealias Content = [CheckpointRecord.Position: [UInt8]]

  /// What a journal should show.
  private struct Model {
    var kept = KeptCheckpoints()
    var contents: [Revision: Content] = [:]

    mutating func save(_ update: CheckpointUpdate) throws {
      var content = kept.revisions.last.flatMap { contents[$0] } ?? [:]
      for position in update.removed { content[position] = nil }
      for record in update.upserted { content[record.position] = record.bytes }
      _ = try kept.save(update, head: update.revision)
      contents[update.revision] = content
    }

    func expect(_ journal: any Journal) async throws {
      #expect(try await journal.checkpoints().map(\.revision) == kept.revisions)
      for revision in kept.revisions {
        let expected = (contents[revision] ?? [:]).map {
          CheckpointRecord(table: $0.key.table, id: $0.key.id, bytes: $0.value)
        }
        .sorted { $0.position.precedes($1.position) }
        for limit in [17, 1_000] {
          let found = try await records(of: revision, in: journal, limit: limit)
          // What is printed of a failure is short this way.
          let isSame = found == expected
          #expect(isSame, "the checkpoint at \(revision), \(limit) records a page")
        }
      }
    }
  }

  private static func records(
    of revision: Revision, in journal: any Journal, limit: Int
  ) async throws -> [CheckpointRecord] {
    var found: [CheckpointRecord] = []
    while true {
      let page = try await journal.checkpointRecords(of: revision, after: found.last?.position, limit: limit)
      guard !page.isEmpty else { return found }
      #expect(page.count <= limit)
      found += page
    }
  }

  private static func update(
    _ revision: Revision, _ content: Content, keepsPrevious: Bool, using random: inout SplitMix64
  ) -> CheckpointUpdate {
    let upserted = (0..<Int.random(in: 0...60, using: &random)).map { _ in
      let number = UInt8.random(in: 0...255, using: &random)
      let position = place(number)
      return CheckpointRecord(
        table: position.table, id: position.id, bytes: Array(repeating: UInt8(revision & 255), count: Int(number) * 3))
    }
    let removed = content.keys.filter { _ in Int.random(in: 0...9, using: &random) == 0 }
    return CheckpointUpdate(
      revision: revision, header: [], upserted: upserted, removed: removed, keepsPrevious: keepsPrevious)
  }

  /// Names, ids with others between them, and answers to commands, which follow each other.
  private static func place(_ number: UInt8) -> CheckpointRecord.Position {
    let id = Array(repeating: 0, count: 7) + [number / 4]
    return switch number % 4 {
    case 0: CheckpointRecord.Position(table: 1, id: Array("key-\(number)".utf8))
    case 1: CheckpointRecord.Position(table: 2, id: id)
    case 2: CheckpointRecord.Position(table: 2, id: id + [1])
    default: CheckpointRecord.Position(table: 6, id: id)
    }
  }

  @Test(
    "checkpoints, trims, restarts and half of the work in order: each kept checkpoint shows what it was told",
    arguments: 1...6 as ClosedRange<UInt64>)
  func model(seed: UInt64) async throws {
    try await withFolder { folder in
      var random = SplitMix64(seed: seed)
      var store = try await SQLiteStore(folder: folder)
      var journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append(Array(repeating: [1], count: 100))
      var model = Model()
      for revision in Revision(1)...60 {
        let update = Self.update(
          revision, model.kept.revisions.last.flatMap { model.contents[$0] } ?? [:],
          keepsPrevious: Int.random(in: 0...7, using: &random) == 0, using: &random)
        // Some would be one checkpoint too many.
        let before = model
        do { try model.save(update) } catch { model = before }
        if model.kept.revisions.last == revision { try await journal.save(update) }
        switch Int.random(in: 0...15, using: &random) {
        case 0:
          if let floor = model.kept.revisions.randomElement(using: &random) {
            try await journal.trim(to: floor)
            _ = try model.kept.trim(to: floor)
          }
        case 1...3: try await journal.settleRuns(bits: 1)
        case 4:
          try await store.close()
          store = try await SQLiteStore(folder: folder)
          journal = try await #require(store.open(.default) as? SQLiteJournal)
        default: break
        }
        if revision % 5 == 0 { try await model.expect(journal) }
      }
      try await journal.settleRuns()
      try await model.expect(journal)
      try await store.close()
    }
  }

  @Test("a checkpoint costs one row, and after many of them their sum is among the records")
  func cost() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append(Array(repeating: [1], count: 100))
      let pool = try #require(store.pool)
      func rows(_ table: String) async throws -> Int {
        try await pool.read { try Int.fetchOne($0, sql: "SELECT count(*) FROM \(table)") ?? 0 }
      }
      for revision in Revision(1)...64 {
        let records = (0..<500 as Range<Int>).map {
          CheckpointRecord(table: 1, id: Array("key-\($0)".utf8), bytes: [UInt8(revision)])
        }
        try await journal.save(CheckpointUpdate(revision: revision, header: [], upserted: records, removed: []))
        await journal.settled()
        #expect(try await rows("run") == (revision < 64 ? Int(revision) : 0))
        #expect(try await rows("record") == (revision < 64 ? 0 : 500))
      }
      try await store.close()
    }
  }

  @Test("closing the file ends what is being put in order, and loses nothing of it")
  func closing() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append(Array(repeating: [1], count: 64))
      for revision in Revision(1)...64 {
        let records = (0..<(revision == 64 ? 25_000 : 9) as Range<Int>).map {
          CheckpointRecord(table: 1, id: Array("key-\($0 + 100_000)".utf8), bytes: [UInt8(revision)])
        }
        try await journal.save(CheckpointUpdate(revision: revision, header: [], upserted: records, removed: []))
      }
      try await store.close()
      let again = try await SQLiteStore(folder: folder)
      let records = try await again.open(.default).checkpointRecords(of: 64, after: nil, limit: 30_000)
      #expect(records.count == 25_000 && records.allSatisfy { $0.bytes == [64] })
      try await again.close()
    }
  }

  @Test("a large checkpoint comes in pieces, and of one that a crash has cut short nothing is seen")
  func pieces() async throws {
    try await withFolder { folder in
      var store = try await SQLiteStore(folder: folder)
      var journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append(Array(repeating: [1], count: 9))
      var model = Model()
      for (revision, megabytes) in [(1, 3), (3, 2), (5, 1), (7, 12)] as [(Revision, Int)] {
        try model.save(update(revision, megabytes: megabytes))
        try await journal.save(update(revision, megabytes: megabytes))
        #expect(try await journal.writeAhead(update(revision + 1, megabytes: 5)).others > 3)
        try await model.expect(journal)
        try await store.close()
        store = try await SQLiteStore(folder: folder)
        journal = try await #require(store.open(.default) as? SQLiteJournal)
        try await model.expect(journal)
      }
      try await journal.settleRuns()
      try await model.expect(journal)
      try await store.close()
    }
  }

  @Test("§4.11 the pieces of an interrupted checkpoint are in no backup, and the next checkpoint removes them")
  func unsavedPieces() async throws {
    try await withFolder { folder in
      var store = try await SQLiteStore(folder: folder + "/data")
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append([[1], [2]])
      var model = Model()
      try model.save(update(1, megabytes: 2))
      try await journal.save(update(1, megabytes: 2))
      func pieces(in store: SQLiteStore) async throws -> Int? {
        try await store.pool?.read { try Int.fetchOne($0, sql: "SELECT count(*) FROM run") }
      }
      let saved = try await pieces(in: store)
      #expect(try await journal.writeAhead(update(2, megabytes: 2)).others > 0)
      #expect(try await pieces(in: store) != saved)
      _ = try await store.backup(to: folder + "/copy/")
      try await store.close()
      store = try await SQLiteStore(folder: folder + "/data")
      let copy = try await SQLiteStore(readingFrom: folder + "/copy")
      #expect(try await pieces(in: copy) == saved)
      for store in [store, copy] { try await model.expect(try await store.open(.default)) }
      let reopened = try await #require(store.open(.default) as? SQLiteJournal)
      try await reopened.save(CheckpointUpdate(revision: 2, header: [], upserted: [], removed: []))
      try await reopened.settleRuns()
      #expect(try await pieces(in: store) == 0)
      for store in [store, copy] { try await store.close() }
    }
  }

  @Test("of a large checkpoint that comes when its swarm is deleted nothing stays in the file")
  func deletedBefore() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      let journal = try await store.open(.default)
      _ = try await journal.append([[1]])
      try await store.delete(.default)
      await #expect(throws: JournalError.noSuchSwarm(.default)) { try await journal.save(update(1, megabytes: 2)) }
      #expect(try await store.pool?.read { try Int.fetchOne($0, sql: "SELECT count(*) FROM run") } == 0)
      try await store.close()
    }
  }

  @Test("what a bulk load has changed comes in pieces")
  func bulkLoad() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      #expect(try await journal.writeAhead(update(1, megabytes: 70)).others > 60)
      try await store.close()
    }
  }

  @Test("a file that is closed while much is still to be put in order is read as it is, and goes on")
  func closedEarly() async throws {
    try await withFolder { folder in
      var model = Model()
      for round in Revision(0)..<3 {
        let store = try await SQLiteStore(folder: folder)
        let journal = try await #require(store.open(.default) as? SQLiteJournal)
        _ = try await journal.append(Array(repeating: [1], count: 6))
        for revision in (round * 6 + 1)...(round * 6 + 6) {
          let records = (0..<1_000 as Range<Int>).map {
            CheckpointRecord(
              table: 1, id: Array("key-\($0 * Int(revision))".utf8),
              bytes: Array(repeating: UInt8(revision), count: 1_500))
          }
          let update = CheckpointUpdate(revision: revision, header: [], upserted: records, removed: [])
          try await journal.save(update)
          try model.save(update)
        }
        try await store.close()
      }
      let store = try await SQLiteStore(folder: folder)
      try await model.expect(try await store.open(.default))
      try await store.close()
    }
  }

  @Test("a checkpoint does not end where more records were removed than are read at once")
  func longRemoval() throws {
    let records = (0..<100).map { CheckpointRecord(table: 1, id: [$0], bytes: [1, 2, 3]) }
    let removals = records[10..<90].map { RecordChange(position: $0.position, bytes: nil) }
    var found: [CheckpointRecord] = []
    while case let page = removals.page(
      over: { position in Array(records.drop { !(position?.precedes($0.position) ?? true) }.prefix(5)) },
      after: found.last?.position, limit: 1_000, byteLimit: 30), !page.isEmpty
    { found += page }
    #expect(found == Array(records[..<10] + records[90...]))
  }

  @Test("checkpoints that several put in order at once stay whole")
  func settledByTwo() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append(Array(repeating: [1], count: 400))
      var model = Model()
      for revision in Revision(1)...400 {
        let records = (0..<9 as Range<Int>).map {
          CheckpointRecord(table: 1, id: Array("key-\($0)".utf8), bytes: [UInt8(revision & 255)])
        }
        let update = CheckpointUpdate(revision: revision, header: [], upserted: records, removed: [])
        try model.save(update)
        try await withThrowingTaskGroup { tasks in
          for _ in 0..<4 { tasks.addTask { try await journal.settleRuns() } }
          tasks.addTask { try await journal.save(update) }
          for _ in 0..<4 { tasks.addTask { try await journal.settleRuns() } }
          try await tasks.waitForAll()
        }
        try await model.expect(journal)
      }
      try await store.close()
    }
  }

  @Test("checkpoints of a swarm that is deleted are put in order no longer", .timeLimit(.minutes(15)))
  func deletedMeanwhile() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append([[1]])
      let records = (0..<200 as Range<UInt8>).map { CheckpointRecord(table: 1, id: [$0], bytes: [1]) }
      try await journal.save(CheckpointUpdate(revision: 1, header: [], upserted: records, removed: []))
      let pool = try #require(store.pool)
      let deletion = Deletion(in: pool)
      pool.add(transactionObserver: deletion, extent: .observerLifetime)
      try await journal.settleRuns()
      withExtendedLifetime(deletion) {}
      #expect(try await store.swarms() == [])
      try await store.close()
    }
  }

  @Test("what cannot be tidied up fails nobody's appends")
  func failedTidying() async throws {
    try await withFolder { folder in
      let store = try await SQLiteStore(folder: folder)
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      try await store.pool?.write { try $0.execute(sql: "ALTER TABLE record RENAME TO gone") }
      for _ in 1...30 {
        await withTaskGroup { tasks in
          for number in 0..<8 as Range<UInt8> {
            tasks.addTask {
              if number == 4 {
                await #expect(throws: JournalError.self) { _ = try await journal.removeSomeLeftovers() }
              } else {
                await #expect(throws: Never.self) { _ = try await journal.append([[number]]) }
              }
            }
          }
        }
      }
      #expect(try await journal.head() == 210)
      try await store.pool?.write { try $0.execute(sql: "ALTER TABLE gone RENAME TO record") }
      try await store.close()
    }
  }

  private func update(_ revision: Revision, megabytes: Int) -> CheckpointUpdate {
    let records = (0..<megabytes * 4).map {
      CheckpointRecord(table: 1, id: Array("key-\($0)".utf8), bytes: Array(repeating: UInt8(revision), count: 1 << 18))
    }
    return CheckpointUpdate(revision: revision, header: [], upserted: records, removed: [])
  }

  @Test("appends go on while a large swarm's changes are put in order, and a crash between loses nothing")
  func crash() async throws {
    try await withFolder { folder in
      var store = try await SQLiteStore(folder: folder)
      let journal = try await #require(store.open(.default) as? SQLiteJournal)
      _ = try await journal.append([[1], [2], [3]])
      var model = Model()
      for revision in Revision(1)...3 {
        let records = (0..<1_000 as Range<Int>).map {
          CheckpointRecord(table: 1, id: Array("key-\($0 * Int(revision))".utf8), bytes: [UInt8(revision)])
        }
        let update = CheckpointUpdate(revision: revision, header: [], upserted: records, removed: [])
        try await journal.save(update)
        try model.save(update)
      }
      // What a killed process would leave behind after each step.
      for (round, bits) in stride(from: 1, through: 45, by: 4).enumerated() {
        async let settled: Void = journal.settleRuns(bits: bits)
        #expect(try await journal.append([[4]]).firstRevision == Revision(round) + 4)
        try await settled
        let copy = folder + "/after-\(bits)"
        try FileManager.default.createDirectory(atPath: copy, withIntermediateDirectories: true)
        for name in ["swarms.sqlite", "swarms.sqlite-wal"] {
          try FileManager.default.copyItem(atPath: "\(folder)/\(name)", toPath: "\(copy)/\(name)")
        }
        let found = try await SQLiteStore(folder: copy)
        try await model.expect(try await found.open(.default))
        #expect(try await found.open(.default).head() == Revision(round) + 4)
        try await found.close()
      }
      try await store.close()
      store = try await SQLiteStore(folder: folder)
      try await model.expect(try await store.open(.default))
      try await store.close()
    }
  }
}

/// Leaves nothing of the swarms right behind the first commit that it sees, before whoever committed has his answer.
private final class Deletion: TransactionObserver, Sendable {
  private let pool: DatabasePool
  private let isDue = Atomic(true)

  init(in pool: DatabasePool) { self.pool = pool }

  func databaseDidCommit(_ db: Database) {
    guard isDue.exchange(false, ordering: .relaxed) else { return }
    pool.asyncWriteWithoutTransaction { db in
      try? db.execute(sql: "DELETE FROM swarm; DELETE FROM checkpoint; DELETE FROM run")
    }
  }

  func observes(eventsOfKind eventKind: DatabaseEventKind) -> Bool { false }
  func databaseDidChange(with event: DatabaseEvent) {}
  func databaseDidRollback(_ db: Database) {}
}
