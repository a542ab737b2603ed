import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite("deleted keys go when the horizon has passed them")
struct ForgottenKeyTests {
  /// Moves the horizon to the last entry before this one.
  private func trim(_ harness: inout CoreHarness, to revision: Revision? = nil) {
    #expect(harness.apply(.journal(.trim(to: revision ?? harness.core.revision)), by: "journal").result == .journal)
  }

  private func loaded(_ core: SwarmState) throws -> SwarmState {
    let checkpoint = core.wholeCheckpoint()
    var loader = CheckpointLoader(epoch: core.epoch)
    for record in checkpoint.upserted.sorted(by: { $0.position < $1.position }) { try loader.take(record) }
    return try loader.finish(CheckpointHeader(revision: checkpoint.revision, header: checkpoint.header))
  }

  private func refusal(_ write: () throws -> Void) -> Refusal? {
    do {
      try write()
      return nil
    } catch {
      return error as? Refusal
    }
  }

  @Test("§4.10 nothing of them is left, in memory or in the next checkpoint; those behind the horizon stay remembered")
  func nothingIsLeft() throws {
    var harness = CoreHarness()
    try harness.write("stays", .add("x"))
    for number in 0..<500 { try harness.write("gone/\(number)", .value("a value")) }
    for number in 0..<500 { try harness.write("gone/\(number)", .delete) }
    let horizon = harness.core.revision
    try harness.write("young", .increment(1))
    try harness.write("young", .delete)
    // What one entry makes and deletes leaves a record, too.
    let brief = try StateKey("brief")
    try harness.write([WriteRequest(brief, .add("x")), WriteRequest(brief, .delete)], by: "bob")
    var saved: [CheckpointRecord.Position: [UInt8]] = [:]
    saved.apply(harness.checkpoint())
    trim(&harness, to: horizon)

    #expect(
      Set(harness.core.state.keys.slots.map { harness.core.state.keys.id(of: $0).name }) == ["stays", "young", "brief"])
    #expect(harness.core.state.keys.rows.count < 70, "their memory is given back")
    #expect(harness.changes(since: horizon).changes.map(\.content) == [.deleted])
    saved.apply(harness.checkpoint())
    #expect(saved == harness.core.wholeCheckpoint().records)
    #expect(!saved.keys.contains { String(decoding: $0.id, as: UTF8.self).hasPrefix("gone") })
    trim(&harness)
    #expect(harness.core.state.keys.count == 1)
    #expect(harness.core.state.liveKeys == 1)
    #expect(harness.value("stays") == ["x"])
    #expect(harness.replayed().fingerprint == harness.core.fingerprint)
    #expect(try loaded(harness.core).fingerprint == harness.core.fingerprint)
  }

  @Test("§4.10 a late writer is told the same as if the key were remembered, and brings nothing back")
  func lateWriters() throws {
    var harness = CoreHarness()
    let key = try StateKey("k")
    let old = try harness.write("k", .value(["old", "x"]), type: .set).revision
    try harness.write("k", .delete, by: "bob")
    trim(&harness)

    func late(base: Revision? = nil, condition: Revision? = nil, _ content: KeyWrite.Content) -> Refusal? {
      let write = KeyWrite(key: key, content: content, base: base, condition: condition)
      if case .refused(let refusal) = harness.apply(.state(.write([write])), by: "alice").result { return refusal }
      return nil
    }
    let add = KeyWrite.Content.operations([.add("mine")])
    #expect(late(base: old, add) == .state(.baseTrimmed(key, base: old, horizon: 2)))
    #expect(late(base: old, .delete) == .state(.baseTrimmed(key, base: old, horizon: 2)))
    #expect(late(condition: old, add) == .state(.conditionFailed(key, current: 0)))
    #expect(late(.operations([.remove("x")])) == nil)
    #expect(late(.delete) == nil)
    #expect(harness.value("k") == nil)
    #expect(late(base: 2, add) == nil, "who has seen the deletion makes the key anew")
    let reading = try #require(harness.reading("k"))
    #expect(reading.value == ["mine"])
    #expect(reading.version == 1)
    // An old tag is no tag of the new key: a revision comes once.
    #expect(late(condition: old, add) == .state(.conditionFailed(key, current: reading.revision)))
  }

  @Test("§4.10 what was written offline against a forgotten key contributes its own writes, and nothing of before")
  func offlineWriters() throws {
    var harness = CoreHarness()
    try harness.write("s", .value(["old", "x"]), type: .set)
    try harness.write("c", .increment(100))
    for key in ["s", "c"] { try harness.write(key, .delete, by: "bob") }
    trim(&harness)
    let delta = ReplicaDelta(
      replica: ReplicaID(7), first: 1, base: Cursor(epoch: harness.core.epoch, revision: 2), seen: VectorClock(),
      previousHash: 0, timestamp: Timestamp(milliseconds: harness.now),
      writes: [
        KeyWrite(key: try StateKey("s"), content: .operations([.remove("x"), .add("mine")])),
        KeyWrite(key: try StateKey("c"), content: .operations([.increment(1)])),
        KeyWrite(key: try StateKey("never"), content: .delete),
      ])
    guard case .replica(.merged) = harness.apply(.replica(.delta(delta)), by: "alice").result else {
      Issue.record("refused")
      return
    }
    #expect(harness.value("s") == ["mine"])
    #expect(harness.value("c") == 1)
    #expect(harness.replayed().fingerprint == harness.core.fingerprint)
  }

  @Test("§4.10 a trim without the rule keeps deleted keys, and the next trim with it removes them")
  func trimWithoutRule() throws {
    var core = SwarmState(epoch: Epoch(1))
    func apply(_ command: Command, rules: EntryRules = []) throws {
      var entry = Entry(
        author: .journal, id: CommandID(high: 0, low: UInt64(core.revision)), requestHash: 0, command: command)
      entry.rules = rules
      _ = try core.apply(JournalEntry(revision: core.revision + 1, appendedAt: 1, payload: entry.encoded()))
    }
    let key = try StateKey("k")
    try apply(.state(.write([KeyWrite(key: key, content: .operations([.add("x")]))])))
    try apply(.state(.write([KeyWrite(key: key, content: .delete)])))
    try apply(.journal(.trim(to: 2)))
    #expect(core.state.keys.slot(of: key) != nil)
    core = try loaded(core)
    #expect(core.remembers(key))
    try apply(.journal(.trim(to: 2)), rules: .current)
    #expect(core.state.keys.count == 0)
    #expect(core.horizon == Horizon(revision: 2, movedAt: 3))
  }

  @Test("§4.6 §4.10 a replica's record no longer names a counter that is gone")
  func rights() throws {
    var harness = CoreHarness()
    let policy = KeyPolicy(pattern: GlobPattern("budget/*"), type: .counter, bounds: CounterBounds(minimum: 0))
    harness.apply(.settings(.replace(SwarmSettings(policies: [policy]))), by: "operator")
    for name in ["budget/a", "budget/b"] {
      try harness.write(name, .increment(10))
      let command = ReplicaCommand.reserve(ReplicaID(7), try StateKey(name), CounterRight(down: 5))
      #expect(harness.apply(.replica(command), by: "alice").result == .replica(.reserved(CounterRight(down: 5))))
    }
    try harness.write("budget/a", .delete)
    trim(&harness)
    #expect(harness.core.replicas.replicas[0].record.rights.map(\.name) == ["budget/b"])
    // The name again is another counter, on which nothing is reserved.
    try harness.write("budget/a", .increment(5))
    try harness.write("budget/a", .increment(-5))
    harness.apply(.replica(.close(ReplicaID(7))), by: "alice")
    #expect(harness.value("budget/b") == 10)
    #expect(harness.replayed().fingerprint == harness.core.fingerprint)
  }

  /// Keys come, go, idle away and return for thousands of entries, the horizon follows, and some checkpoints fail. What is
  /// listed, told to readers, saved and loaded must be what a dictionary says.
  @Test("§4.10 §10.1 slots that are used again belong to their new keys only", arguments: sample(UInt64(1)...2))
  func comingAndGoing(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    var harness = CoreHarness()
    let policy = KeyPolicy(pattern: GlobPattern("tmp/*"), idleMilliseconds: 400)
    harness.apply(.settings(.replace(SwarmSettings(policies: [policy]))), by: "operator")
    var model: [String: Int64] = [:]
    var touched: [String: Int64] = [:]
    var saved: [CheckpointRecord.Position: [UInt8]] = [:]
    var reader = harness.core.revision
    var known: [String: Int64] = [:]
    for step in 0..<3_000 {
      harness.now += Int64.random(in: 0...3, using: &random)
      for (name, time) in touched where time + 400 <= harness.now { (model[name], touched[name]) = (nil, nil) }
      let name = "\(["tmp", "k"].randomElement(using: &random)!)/\(Int.random(in: 0..<400, using: &random))"
      switch Int.random(in: 0..<100, using: &random) {
      case 0..<50:
        try harness.write(name, .value(.int(Int64(step))))
        model[name] = Int64(step)
        if name.hasPrefix("tmp") { touched[name] = harness.core.lastTimestamp.milliseconds }
      case 50..<94:
        try harness.write(name, .delete)
        (model[name], touched[name]) = (nil, nil)
      case 94..<96: trim(&harness, to: Revision.random(in: reader...harness.core.revision, using: &random))
      case 96:
        let failed = harness.beginCheckpoint()
        try harness.write("k/0", .delete)
        model["k/0"] = nil
        trim(&harness)
        harness.abandon(failed)
      case 97: saved.apply(harness.checkpoint())
      case 98:
        let now = harness.now
        harness = CoreHarness(try loaded(harness.core))
        harness.now = now
        // All is new to the one that was loaded, and nothing to what was saved.
        _ = harness.checkpoint()
        saved = harness.core.wholeCheckpoint().records
      default:
        harness.apply(.journal(.tick), by: "journal")
        #expect(harness.keys() == model.keys.sorted())
        #expect(harness.core.state.liveKeys == model.count)
        let isSnapshot = reader < harness.core.horizon.revision
        if isSnapshot { known = [:] }
        for change in harness.changes(since: isSnapshot ? 0 : reader, asValues: true).changes {
          if case .value(.int(let value)) = change.content {
            known[change.key.name.string] = value
          } else {
            known[change.key.name.string] = nil
          }
        }
        reader = harness.core.revision
        #expect(known == model)
      }
    }
    saved.apply(harness.checkpoint())
    #expect(saved == harness.core.wholeCheckpoint().records)
    trim(&harness)
    #expect(harness.core.state.keys.count == model.count)
    #expect(harness.keys() == model.keys.sorted())
  }

  @Test("§4.10 deleting and making one key for ever takes no memory")
  func churn() throws {
    var harness = CoreHarness()
    let (make, delete) = (KeyWrite.Content.operations([.increment(1)]), KeyWrite.Content.delete)
    let key = try StateKey("lock")
    var core = harness.core
    for number in UInt64(0)..<5_000 {
      let entry = Entry(
        author: .journal, id: CommandID(high: 0, low: number), requestHash: 0,
        command: .state(.write([KeyWrite(key: key, content: number.isMultiple(of: 2) ? make : delete)])))
      _ = core.apply(entry, revision: core.revision + 1, appendedAt: 1, payloadHash: 0)
    }
    #expect(core.state.burials.placesKept <= 65)
    #expect(core.state.order.placesKept <= 2)
    #expect(core.state.keys.changesKept <= 66)
    harness = CoreHarness(core)
    #expect(harness.keys() == [])
  }
}

extension CheckpointUpdate {
  fileprivate var records: [CheckpointRecord.Position: [UInt8]] {
    Dictionary(uniqueKeysWithValues: upserted.map { ($0.position, $0.bytes) })
  }
}

extension [CheckpointRecord.Position: [UInt8]] {
  /// As an engine saves it: records are removed, then upserted.
  fileprivate mutating func apply(_ update: CheckpointUpdate) {
    for position in update.removed { self[position] = nil }
    for record in update.upserted { self[record.position] = record.bytes }
  }
}
