import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// The writers of one key plan against each other's queued entries (rule §4.14).
@Suite struct SharedFlushTests {
  private typealias Write = Task<KeyResult, any Error>

  private let bench: SwarmBench
  private let swarm: Swarm
  private let state: StateSynchronizer

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    state = try await swarm.join(as: "ann").state
    try await state.merge("stock", ["kettles": 3, "log": []], base: nil)
  }

  /// Starts a write, and returns once its append is held.
  private func holdAppend(of edit: DocumentEdit, to key: String = "stock") async -> Write {
    bench.journal.appendGate.close()
    let write = Task { try await state.edit(key, [edit]) }
    await bench.journal.appendGate.untilHeld()
    return write
  }

  /// Starts writes of different agents in order, and returns once all are queued.
  private func queue(_ edits: [DocumentEdit], to key: String = "stock", base: DocumentBase? = nil) async throws
    -> [Write]
  {
    var writes: [Write] = []
    for edit in edits {
      let state = try await swarm.join(as: "agent\(writes.count)").state
      writes.append(Task { try await state.edit(key, [edit], base: base) })
      try await swarm.untilPending(writes.count)
    }
    return writes
  }

  private func untilWriterWaits(at key: String) async throws {
    try await eventually { try await swarm.waitingWriters(at: StateKey(key)) == 1 }
  }

  private func expectSameAfterReplay() async throws {
    #expect(try await bench.open().fingerprint == swarm.fingerprint)
  }

  @Test("writers queue behind a flush, and readers see none of them before it ends")
  func queuing() async throws {
    let first = await holdAppend(of: .append(0, to: "/log"))
    let later = try await queue((1...15).map { .append(.int($0), to: "/log") })
    #expect(try await swarm.value("stock") == ["kettles": 3, "log": []])
    bench.journal.appendGate.open()
    for write in [first] + later { _ = try await write.value }
    #expect(try await swarm.value("stock")?["log"] == .array((0...15).map(StateValue.int)))
    #expect(try await bench.entries().count == 17)
    #expect(await swarm.hasNoWriters)
    try await expectSameAfterReplay()
  }

  @Test("a write with an old base merges with the queued writes")
  func oldBase() async throws {
    let base = try #require(try await state.read("stock")).base
    let first = await holdAppend(of: .increment("/kettles", by: 6))
    let later = try await queue([.set("/pans", to: 1), .set("/pots", to: 2)], base: base)
    let rival = Task { try await swarm.join(as: "ben").state.edit("stock", [.set("/pans", to: 5)], base: base) }
    try await untilWriterWaits(at: "stock")
    bench.journal.appendGate.open()
    for write in [first] + later { _ = try await write.value }
    guard case .refused(.document(.conflict(let merge)))? = await rival.failure else {
      Issue.record("the rival had no conflict")
      return
    }
    #expect(merge.conflicts.map(\.stored) == [1])
    #expect(try await swarm.value("stock") == ["kettles": 9, "log": [], "pans": 1, "pots": 2])
  }

  @Test("a bound counts the queued writes, and refuses only once they are stored", arguments: ["/kettles", ""])
  func bounds(path: String) async throws {
    let key = path.isEmpty ? "counter" : "stock"
    if path.isEmpty { try await state.edit(key, [.increment("", by: 3, min: 0)]) }
    let take = DocumentEdit.increment(path, by: -1, min: 0)
    let takers = try await [holdAppend(of: take, to: key)] + queue([take, take], to: key)
    let late = Task { try await state.edit(key, [take]) }
    try await untilWriterWaits(at: key)
    bench.journal.appendGate.open()
    for write in takers { _ = try await write.value }
    let refusal = DocumentRefusal.outOfBounds(try StateKey(key), try DocumentPath(checking: path), current: 0)
    #expect(await late.failure == .refused(.document(refusal)))
  }

  @Test("after a failed append, the later writers merge with what is stored")
  func failedAppend() async throws {
    let base = try #require(try await state.read("stock")).base
    bench.journal.willAppend(.refuses(.failed("no disk")))
    let lost = await holdAppend(of: .increment("/kettles", by: 10))
    let later = try await queue([.increment("/kettles", by: -5, min: 0), .set("/pans", to: 1)], base: base)
    bench.journal.appendGate.open()
    #expect(await lost.failure == .engine(.failed("no disk")))
    #expect(await later[0].failure != nil)
    _ = try await later[1].value
    #expect(try await swarm.value("stock") == ["kettles": 3, "log": [], "pans": 1])
    #expect(await swarm.hasNoWriters)
    try await expectSameAfterReplay()
  }

  @Test("a write is overtaken if another one gets the revision that its predecessor expected")
  func otherWriteAtExpectedRevision() async throws {
    try await state.edit("counter", [.increment("", by: 3, min: 0)])
    bench.journal.willAppend(.refuses(.failed("no disk")))
    let lost = await holdAppend(of: .increment("", by: 10, min: 0), to: "counter")
    let plain = Task { try await state.increment("counter", by: -1) }
    try await swarm.untilPending(1)
    let taker = Task { try await state.edit("counter", [.increment("", by: -5, min: 0)]) }
    try await swarm.untilPending(2)
    bench.journal.appendGate.open()
    _ = try await plain.value
    #expect(await lost.failure != nil)
    #expect(await taker.failure == .refused(.document(.outOfBounds(try StateKey("counter"), .root, current: 2))))
    #expect(try await swarm.value("counter") == 2)
  }

  @Test("a key with a schema makes its writers wait for each other's flush")
  func schema() async throws {
    let schema = try KeySchema(["properties": ["kettles": ["minimum": 2]]])
    _ = try await swarm.setPolicy(KeyPolicy(pattern: GlobPattern("stock"), merge: MergeRules(), schema: schema))
    let first = await holdAppend(of: .increment("/kettles", by: -1))
    let second = Task { try await state.edit("stock", [.increment("/kettles", by: -1)]) }
    try await untilWriterWaits(at: "stock")
    bench.journal.appendGate.open()
    _ = try await first.value
    #expect(await second.failure != nil)
    #expect(try await swarm.value("stock")?["kettles"] == 2)
  }

  @Test("concurrent takers get exactly the stock, despite plain writes and failed appends", arguments: 1...4)
  func takers(seed: UInt64) async throws {
    var random = SplitMix64(seed: seed)
    try await state.edit("stock", [.increment("/kettles", by: 97)])
    for _ in 0..<20 {
      bench.journal.willAppend([.succeeds, .succeeds, .takes(2), .refuses(.failed("no disk"))][random.below(4)])
    }
    let taken = try await withThrowingTaskGroup(of: Int.self) { group in
      for number in 0..<12 {
        let state = try await swarm.join(as: "taker\(number)").state
        group.addTask {
          var taken = 0
          while true {
            do {
              if number == 0 { try await state.put(StateValue.int(Int64(taken)), field: "note", in: "stock") }
              try await state.edit("stock", [.increment("/kettles", by: -1, min: 0), .append(1, to: "/log")])
              taken += 1
            } catch SwarmError.engine { continue } catch SwarmError.refused(.document(.outOfBounds)) { return taken }
          }
        }
      }
      return try await group.reduce(0, +)
    }
    #expect(taken == 100)
    #expect(try await swarm.value("stock")?["log"]?.arrayValue?.count == 100)
    try await expectSameAfterReplay()
  }
}

extension Swarm {
  fileprivate var hasNoWriters: Bool { keyWriters.isEmpty }

  fileprivate func waitingWriters(at key: StateKey) -> Int { keyWriters[key]?.waitingCount ?? 0 }
}

extension Task where Failure == any Error {
  fileprivate var failure: SwarmError? {
    get async { if case .failure(let error) = await result { error as? SwarmError } else { nil } }
  }
}
