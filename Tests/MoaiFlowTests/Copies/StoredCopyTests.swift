import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

/// Copies with a store (rule §5.9). Copying a store is a kill or a backup.
@Suite(.timeLimit(.minutes(15))) struct StoredCopyTests {
  private let doc: DocumentBench
  private let store = InMemoryReplicaStore()

  init() async throws { doc = try await DocumentBench(["a": 0, "b": 0, "list": [], "text": "one\n"]) }

  private func reopen(_ store: InMemoryReplicaStore) async throws -> SynchronizedCopy<StateValue> {
    try await doc.ann.copy(of: "doc", store: InMemoryReplicaStore(copying: store))
  }

  /// Saves edits in the store without sending them.
  private func editOffline(_ edits: @Sendable (inout StateValue) -> Void...) async throws {
    let client = try PausableClient("ann", in: doc.swarm)
    let copy = try await client.state.copy(of: "doc", store: store)
    client.pause()
    for edit in edits { try await copy.edit(edit) }
    try await copy.save()
    #expect(copy.status.pendingEdits == edits.count && copy.status.unsavedEdits == 0)
  }

  @Test func aRestoredStoreRepeatsNoEditAndLosesNoNewOne() async throws {
    try await editOffline({ $0["list"]?.arrayValue?.append(0) })
    for number in 1...2 {
      let copy = try await reopen(store)
      try await copy.edit { $0["list"]?.arrayValue?.append(StateValue(number)) }
      try await copy.close()
    }
    #expect(try await doc.value?["list"] == [0, 1, 2])
    try await eventually { [doc] in (try? await doc.swarm.knownCopies(of: StateKey("doc")))?.isEmpty == true }
  }

  @Test func refusedEditsStayUntilTheyAreDiscarded() async throws {
    try await editOffline({ $0["a"] = "mine" }, { $0["b"] = "mine" })
    let backup = InMemoryReplicaStore(copying: store)
    let current = InMemoryReplicaStore(copying: store)
    try await doc.ben.merge("doc", ["a": "his", "b": "his", "list": [], "text": "one\n"], base: doc.first)
    let first = try await doc.ann.copy(of: "doc", store: current)
    _ = try await refusedMerge { try await first.flush() }
    let refused = await first.refusedEdits
    #expect(refused.map(\.reason.code) == ["merge_conflict", "merge_conflict"])
    #expect(try await reopen(current).refusedEdits == refused)
    try await first.discardRefused(1)
    #expect(try await reopen(current).refusedEdits.map(\.id) == [2])

    // The swarm remembers only the second rejection, so the first edit must not count as accepted.
    let doubtful = try await reopen(backup).refusedEdits
    #expect(doubtful.map(\.reason) == [.copy(.forgotten)])
    #expect(doubtful.first?.patch == refused.flatMap(\.patch))
  }

  @Test func aStoreBelongsToOneAgentAndKey() async throws {
    try await editOffline({ $0["a"] = 1 })
    for (state, key) in [(doc.ben, "doc"), (doc.ann, "other")] {
      let error = await swarmError { _ = try await state.copy(of: key, store: InMemoryReplicaStore(copying: store)) }
      #expect(error?.description.contains("the store holds ann's copy of the document doc") == true)
    }
  }

  @Test func aFullDiskIsReportedAndLosesNothing() async throws {
    let disk = FillingStore(base: store)
    let copy = try await doc.ann.copy(of: "doc", store: disk)
    disk.isFull.store(true, ordering: .relaxed)
    try await copy.edit { $0["a"] = 1 }
    #expect(await swarmError { try await copy.flush() } == .engine(.full("test")))
    #expect(copy.status.unsavedEdits == 1 && copy.status.error == .engine(.full("test")))
    #expect(try await doc.value?["a"] == 0)
    disk.isFull.store(false, ordering: .relaxed)
    for await status in copy.statuses() where status.pendingEdits == 0 { break }
    #expect(try await doc.value?["a"] == 1)
  }

  @Test func aRemovalFollowsTheAdditionOfAnEarlierOpening() async throws {
    let copy = try await ScriptedCopy("ann", of: "tags", as: .set, in: doc.swarm)
    var disk = ScriptedStore(copy)
    try copy.edit(.add("old"), .add("kept"))
    try await disk.restart()
    try copy.edit(.remove("old"))
    try await disk.drain()
    #expect(try await doc.swarm.value("tags") == ["kept"])
  }

  @Test(arguments: [28, 29])
  func editsOfAForgettableIDCountAsSent(days: Int64) async throws {
    let copy = try await ScriptedCopy("ann", in: doc.swarm)
    var disk = ScriptedStore(copy)
    try copy.edit { $0["a"] = 1 }
    try await disk.restart(after: days * 86_400_000)
    #expect(copy.state.opening.sent == (days == 29 ? 1 : nil))
    // The swarm does not know this ID, and the store has no cursor.
    let opening = CopyOpening(copy: copy.state.id, key: copy.state.key, sent: copy.state.opening.sent)
    try await doc.swarm.run(.openCopies([opening], on: 1, by: copy.agent, via: nil, isInProcess: false))
    let record = await doc.swarm.machine.core.copies[opening.copy]
    #expect((record?.rejection?.refusal == .copy(.forgotten)) == (days == 29))
  }

  @Test("§5.9 each edit counts once across restarts, and a damaged log never traps", arguments: sample(0..<24))
  func restarts(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    let copy = try await ScriptedCopy("ann", in: doc.swarm)
    var disk = ScriptedStore(copy)
    var items: [StateValue] = []
    var words: [String] = []
    for number in 0..<120 {
      switch random.below(10) {
      case 0: try await disk.restart()
      case 1: try await doc.ben.edit("doc", [.append("ben", to: "/list"), .append("ben\n", to: "/text")])
      case 2, 3:
        items.append(StateValue(number))
        try copy.edit { $0["list"]?.arrayValue?.append(StateValue(number)) }
      case 4, 5:
        words.append("<\(number)>")
        try copy.state.append("<\(number)>", to: "/text", startsRun: false)
      default:
        try await disk.save()
        if copy.state.isOpen { try await copy.step(&random) } else { try await copy.connect(to: doc.swarm) }
      }
      #expect(copy.value?["list"]?.arrayValue?.filter { $0 != "ben" } == items)
    }
    try await disk.drain()
    #expect(try await doc.value == copy.value)
    #expect(copy.value?["text"]?.stringValue?.replacing("ben\n", with: "") == "one\n" + words.joined())
    let records = try await disk.store.load()
    for _ in 0..<20 {
      var damaged = records
      let index = 1 + random.below(records.count - 1)
      var bytes = try #require(records[index].bytes)
      bytes[random.below(bytes.count)] ^= 1 << UInt8(random.below(8))
      damaged[index] = StoredRecord(records[index].position, bytes)
      #expect(try disk.restore(from: damaged) >= index)
    }
  }

  @Test func anEditCostsItsOwnSize() async throws {
    try await doc.ben.edit("doc", [.append(StateValue(String(repeating: "word ", count: 20_000)), to: "/text")])
    let copy = try await ScriptedCopy("ann", in: doc.swarm)
    var disk = ScriptedStore(copy)
    for _ in 0..<3 {
      try copy.state.append("token", to: "/text", startsRun: false)
      try await disk.save()
      try await copy.flush()
    }
    #expect(try await disk.store.load().dropFirst(2).allSatisfy { $0.bytes?.count ?? 0 < 500 })
    // Larger edits make one record replace the log.
    for letter in "abcd" {
      try copy.edit { $0["a"] = StateValue(String(repeating: letter, count: 150_000)) }
      try await disk.restart()
    }
    #expect(try await disk.store.load().count < 5)
    try await disk.drain()
    #expect(try await doc.value?["a"]?.stringValue?.first == "d")
  }
}

/// The store of a ``ScriptedCopy``.
private struct ScriptedStore {
  let store = InMemoryReplicaStore()
  private let copy: ScriptedCopy
  private let owner: CopyLog.Owner
  private var log: CopyLog

  init(_ copy: ScriptedCopy) {
    self.copy = copy
    copy.state.stored = StoredEdits()
    owner = CopyLog.Owner(swarm: .default, agent: copy.agent, key: copy.state.key, type: copy.state.value.type)
    log = CopyLog(of: owner)
  }

  mutating func save() async throws { try await store.commit(log.changes(for: copy.state, clockOffset: 0)) }

  mutating func restore(from records: [StoredRecord], at time: Int64 = 0) throws -> Int {
    copy.state = CopyState(id: ReplicaID(copy.state.id.rawValue &+ 1), key: copy.state.key, type: copy.state.value.type)
    log = CopyLog(of: owner)
    return try log.restore(&copy.state, from: records, clockOffset: time)
  }

  mutating func restart(after milliseconds: Int64 = 0) async throws {
    try await save()
    let records = try await store.load()
    #expect(try restore(from: records, at: milliseconds) == records.count)
  }

  func drain() async throws {
    repeat {
      try await copy.connect(to: copy.swarm)
      guard copy.state.isOpen, !copy.state.value.pending.isEmpty else { continue }
      try await copy.send()
      try await copy.receive()
    } while !copy.state.value.pending.isEmpty || !copy.state.isOpen
  }
}

private final class FillingStore: ReplicaStore {
  let isFull = Atomic(false)
  private let base: InMemoryReplicaStore

  init(base: InMemoryReplicaStore) { self.base = base }

  func load() async throws(JournalError) -> [StoredRecord] { try await base.load() }
  func close() async throws(JournalError) { try await base.close() }

  func commit(_ changes: [StoredRecord]) async throws(JournalError) {
    if isFull.load(ordering: .relaxed) { throw .full("test") }
    try await base.commit(changes)
  }
}
