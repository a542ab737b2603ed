import MoaiFlow
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlowCluster

/// Journals over any engine for several hubs keep what every journal promises (rule §10.1).
@Suite struct ClusterContractTests {
  /// A store that knows what it stands on.
  private final class Opened: JournalStore {
    let shared: MemoryBlobs.Shared
    let store: ClusterStore

    init(_ shared: MemoryBlobs.Shared, blobLimit: Int = 1 << 20) {
      self.shared = shared
      store = ClusterStore(MemoryBlobs(shared, blobLimit: blobLimit))
    }

    func swarms() async throws(JournalError) -> [SwarmName] { try await store.swarms() }
    func create(_ swarm: SwarmName) async throws(JournalError) -> any Journal { try await store.create(swarm) }
    func open(_ swarm: SwarmName) async throws(JournalError) -> any Journal { try await store.open(swarm) }
    func delete(_ swarm: SwarmName) async throws(JournalError) { try await store.delete(swarm) }
    func restore(
      _ swarm: SwarmName, checkpoint: RestoredCheckpoint?, entries: Pages<JournalEntry>, after past: [PastEpoch]
    ) async throws(JournalError) -> any Journal {
      try await store.restore(swarm, checkpoint: checkpoint, entries: entries, after: past)
    }
    func close() async throws(JournalError) { try await store.close() }
  }

  private static func shared(_ store: any JournalStore) throws(JournalError) -> MemoryBlobs.Shared {
    guard let store = store as? Opened else { throw .failed("another engine's store") }
    return store.shared
  }

  @Test("§10.1 journals that several hubs share keep the contract of journals", arguments: [400, 1 << 20])
  func contract(blobLimit: Int) async {
    // One entry of the contract has 100,000 bytes.
    let limit = max(blobLimit, 101_000)
    var contract = JournalContract(
      makeStore: { () async throws(JournalError) in Opened(MemoryBlobs.Shared(), blobLimit: limit) },
      reopen: { store async throws(JournalError) in
        try await store.close()
        return Opened(try Self.shared(store), blobLimit: limit)
      })
    contract.join = { store async throws(JournalError) in Opened(try Self.shared(store), blobLimit: limit) }
    #expect(await contract.violations() == [])
  }

  @Test("a checkpoint holds a document that edits have grown beyond the size of one blob")
  func largeRecord() async throws {
    let shared = MemoryBlobs.Shared()
    var options = SwarmOptions()
    options.checkpointEntries = 5
    let store = Opened(shared, blobLimit: 10_000)
    let swarm = try await Swarm.open(in: store, options: options)
    let state = try await swarm.join(as: "ann").state
    let item = StateValue(String(repeating: "x", count: 4_000))
    for _ in 0..<12 { try await state.edit("doc", [.append(item, to: "/list")]) }
    try await swarm.close()
    let other = Opened(shared, blobLimit: 10_000)
    let saved = try await SwarmState.loading(from: try await other.open(.default), upTo: .max)
    #expect(saved.reading(of: try StateKey("doc"))?.value["list"]?.arrayValue?.count ?? 0 >= 5)
  }

  @Test("what a crash has left of a deleted swarm goes; a log stays whose record is missing, and may be what was lost")
  func unfinishedDeletion() async throws {
    let blobs = MemoryBlobs()
    let store = ClusterStore(blobs)
    let (kept, deleted) = (try await store.create(.default), try await store.create(try SwarmName("deleted")))
    try await store.delete(try SwarmName("deleted"))
    for epoch in [deleted.epoch, Epoch(7)] { try await blobs.makeLog(epoch, for: .default) }
    try await store.finishDeletions()
    #expect(Set(blobs.shared.content.withLock { $0.logs.keys }) == [kept.epoch, Epoch(7)])
  }

  @Test("a process lets go of a swarm that another one has deleted, and asks the engine for it no more")
  func othersDelete() async throws {
    let shared = MemoryBlobs.Shared()
    let (store, other) = (ClusterStore(MemoryBlobs(shared)), ClusterStore(MemoryBlobs(shared)))
    _ = try await store.create(.default)
    let journal = try await other.open(.default)
    #expect(other.journals.withLock { $0.count } == 1)
    try await store.delete(.default)
    // Returns when nothing more will come.
    try await journal.wait(after: 0)
    try await eventually { other.journals.withLock { $0.isEmpty } }
    await #expect(throws: JournalError.noSuchSwarm(.default)) { try await journal.append([[1]]) }
  }

  @Test("a checkpoint that the engine will never take leaves nothing there, is not tried again at once, and is named")
  func refusedCheckpoint() async throws {
    let blobs = MemoryBlobs(blobLimit: 4_000, partLimit: 2_000)
    let store = ClusterStore(blobs)
    let journal = try await store.create(.default)
    _ = try await journal.append([[1]])
    let records = [100, 900, 900, 3_000].enumerated().map { index, size in
      CheckpointRecord(table: 1, id: [UInt8(index)], bytes: [UInt8](repeating: 1, count: size))
    }
    let puts = Mutex(0)
    blobs.willPut.withLock { $0 = { puts.withLock { $0 += 1 } } }
    let saving = Task {
      try await journal.save(CheckpointUpdate(revision: 1, header: [], upserted: records, removed: []))
    }
    let problem = #"cannot save a checkpoint of swarm "default", so its log keeps growing: it is too large"#
    try await eventually { store.durability == .relaxed(problem) }
    #expect(blobs.shared.content.withLock { $0.parts.isEmpty })
    let tried = puts.withLock { $0 }
    // A second store runs a whole attempt from start to refusal. An immediate retry would have put parts by then.
    let control = ClusterStore(MemoryBlobs(blobLimit: 4_000, partLimit: 2_000))
    let controlJournal = try await control.create(.default)
    _ = try await controlJournal.append([[1]])
    let controlSave = Task {
      try await controlJournal.save(CheckpointUpdate(revision: 1, header: [], upserted: records, removed: []))
    }
    try await eventually { control.durability == .relaxed(problem) }
    #expect(puts.withLock { $0 } == tried)
    try await control.close()
    _ = await controlSave.result
    // Whoever saves is held up, until the store is closed.
    try await store.close()
    await #expect(throws: JournalError.failed("it is too large")) { try await saving.value }
    #expect(puts.withLock { $0 } > 1)
  }

  @Test("§10.1 a process reads on at the horizon that another one has moved", arguments: [false, true])
  func othersTrim(isBehind: Bool) async throws {
    let shared = MemoryBlobs.Shared()
    let (store, other) = (ClusterStore(MemoryBlobs(shared)), ClusterStore(MemoryBlobs(shared, isDeaf: isBehind)))
    let writer = try await store.create(.default)
    let reader = try await other.open(.default)
    // More than a process keeps in memory, so that it has to look for them.
    let (count, floor) = (Revision(500), Revision(290))
    for revision in 1...count {
      _ = try await writer.append([[UInt8](repeating: 1, count: 90_000)])
      if revision == floor {
        try await writer.save(CheckpointUpdate(revision: floor, header: [], upserted: [], removed: []))
      }
    }
    if !isBehind { #expect(try await reader.head() == count) }
    try await writer.trim(to: floor)
    #expect(try await reader.head() == count)
    #expect(try await reader.horizon() == floor)
    #expect(try await reader.read(after: floor, entryLimit: 1, byteLimit: .max).map(\.revision) == [floor + 1])
    for store in [store, other] { try await store.close() }
  }

  @Test("§10.1 who reads a checkpoint that another process writes anew in one piece gets all of it")
  func othersMerge() async throws {
    let shared = MemoryBlobs.Shared()
    // Many parts each, of which a reader has few in memory. Four runs exceed the size that is kept.
    let blobs = MemoryBlobs(shared, blobLimit: 30_000)
    let (store, other) = (ClusterStore(blobs), ClusterStore(MemoryBlobs(shared, blobLimit: 30_000)))
    let (writer, reader) = (try await store.create(.default), try await other.open(.default))
    let records = (UInt8(0)..<100).map {
      CheckpointRecord(table: 1, id: [$0], bytes: [UInt8](repeating: $0, count: 3_000))
    }
    let found = Mutex<[CheckpointRecord]>([])
    for revision in Revision(1)...5 {
      _ = try await writer.append([[1]])
      blobs.willPut.withLock {
        $0 = {
          // The record names the new checkpoint, and the sum of its runs is being written.
          guard revision == 5, found.withLock({ $0.isEmpty }),
            let first = try? await reader.checkpointRecords(of: 5, after: nil, limit: 10)
          else { return }
          found.withLock { $0 = first }
        }
      }
      try await writer.save(
        CheckpointUpdate(revision: revision, header: [], upserted: records, removed: [], keepsPrevious: false))
    }
    var all = found.withLock { $0 }
    #expect(all.count == 10)
    while case let page = try await reader.checkpointRecords(of: 5, after: all.last?.position, limit: 10), !page.isEmpty
    {
      all += page
    }
    #expect(all == records)
    for store in [store, other] { try await store.close() }
  }

  @Test(
    "what is written for a checkpoint goes if another process was faster, and its own sum takes in what came meanwhile")
  func othersSave() async throws {
    let blobs = MemoryBlobs()
    let (store, other) = (ClusterStore(blobs), ClusterStore(MemoryBlobs(blobs.shared)))
    let (writer, faster) = (try await store.create(.default), try await other.open(.default))
    let records = (UInt8(0)..<9).map {
      CheckpointRecord(table: 1, id: [$0], bytes: [UInt8](repeating: $0, count: 30_000))
    }
    @Sendable func update(_ revision: Revision, following: Revision) -> CheckpointUpdate {
      var update = CheckpointUpdate(
        revision: revision, header: [], upserted: records, removed: [], keepsPrevious: false)
      update.follows = following
      return update
    }
    for _ in 1...7 { _ = try await writer.append([[1]]) }
    func whileWriting(_ number: Int, _ body: @escaping @Sendable () async -> Void) {
      let puts = Mutex(0)
      blobs.willPut.withLock {
        $0 = {
          let isNow = puts.withLock { puts in
            puts += 1
            return puts == number
          }
          if isNow { await body() }
        }
      }
    }
    whileWriting(1) { try? await faster.save(update(1, following: 0)) }
    await #expect(throws: JournalError.self) { try await writer.save(update(1, following: 0)) }
    #expect(blobs.shared.content.withLock { $0.parts.count } == 1)
    for revision in Revision(2)...4 { try await writer.save(update(revision, following: revision - 1)) }
    // The fifth run makes it write the sum of all.
    whileWriting(2) { try? await faster.save(update(6, following: 5)) }
    try await writer.save(update(5, following: 4))
    #expect(try await writer.checkpoints().map(\.revision) == [6])
    #expect(try await writer.checkpointRecords(of: 6, after: nil, limit: 99) == records)
    #expect(blobs.shared.content.withLock { $0.parts.count } <= 2)
    for store in [store, other] { try await store.close() }
  }

  @Test("an entry of a newer version stops its swarm at an older hub, with a clear word, and harms nothing")
  func newerEntry() async throws {
    let shared = MemoryBlobs.Shared()
    let (newer, older) = (Opened(shared), Opened(shared))
    for name in ["upgraded", "untouched"] { _ = try await newer.create(try SwarmName(name)) }
    let swarm = try await Swarm.open("upgraded", in: older)
    let other = try await Swarm.open("untouched", in: older)
    try await swarm.join(as: "ann").state.set("k", to: 1)
    // What a later version may write: this one cannot know more of it than its first byte.
    let payload: [UInt8] = [99, 1, 2, 3]
    let revision = try await newer.open(SwarmName("upgraded")).append([payload]).firstRevision
    var problem: SwarmError?
    try await eventually {
      do throws(SwarmError) { _ = try await swarm.state.read("k") } catch { problem = error }
      return problem != nil
    }
    #expect(problem == .corrupt(revision: revision, "a newer MoaiFlow wrote it; upgrade MoaiFlow"))
    #expect(await #expect(throws: SwarmError.self) { try await Swarm.open("upgraded", in: older) } == problem)
    try await other.join(as: "ann").state.set("k", to: 2)
    let stored = try await newer.open(SwarmName("upgraded")).read(after: revision - 1, entryLimit: 9, byteLimit: .max)
    #expect(stored.map(\.payload) == [payload])
  }
}
