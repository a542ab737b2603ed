import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What is left when an operator lets go of all history.
@Suite(.patience) struct LettingGoTests {
  private static let day: Int64 = 24 * 60 * 60 * 1000

  /// The records of all kept checkpoints, one after the other.
  private func records(_ journal: any Journal) async throws -> [[CheckpointRecord]] {
    var records: [[CheckpointRecord]] = []
    for checkpoint in try await journal.checkpoints() {
      records.append(try await journal.checkpointRecords(of: checkpoint.revision, after: nil, limit: .max))
    }
    return records
  }

  private func names(_ text: String, _ record: CheckpointRecord) -> Bool {
    let text = Array(text.utf8)
    return [record.position.id, record.bytes].contains { bytes in
      bytes.indices.contains { bytes[$0...].starts(with: text) }
    }
  }

  @Test("§4.10 §4.11 no kept checkpoint names a key that was deleted; the journal replays to the same")
  func noTrace() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let alice = try await swarm.join(as: "alice").state
    try await alice.set("kept", to: "value")
    for number in 0..<100 {
      try await alice.set("secret-\(number)", to: "word")
      try await alice.delete("secret-\(number)")
    }
    #expect(try await swarm.trimHistory() == 201)
    #expect(try await bench.journal.horizon() == 201)
    try await swarm.close()
    let kept = try await records(bench.journal)
    #expect(kept.count == 2)
    for records in kept {
      #expect(!records.contains { names("secret", $0) })
      #expect(records.contains { names("kept", $0) })
      #expect(records.count < 10)
    }
    let reopened = try await bench.open()
    #expect(await reopened.fingerprint == swarm.fingerprint)
    #expect(try await reopened.value("kept") == "value")
    #expect(await JournalAudit(of: bench.journal).problems == [])
  }

  @Test("§4.10 a follower that had not heard of the deletion gets a snapshot that replaces; one that had goes on")
  func readers() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let alice = try await swarm.join(as: "alice").state
    for key in ["a", "b"] { try await alice.set(key, to: 1) }
    var behind = StateMirror()
    try behind.apply(try await swarm.state.changes(ChangesQuery(since: behind.start)))
    try await alice.delete("a")
    var level = StateMirror()
    try level.apply(try await swarm.state.changes(ChangesQuery(since: level.start)))
    try await swarm.trimHistory()
    try await alice.set("b", to: 2)
    for (mirror, isSnapshot) in [(behind, true), (level, false)] {
      var mirror = mirror
      let page = try await swarm.state.changes(ChangesQuery(since: mirror.start))
      #expect(page.isSnapshot == isSnapshot)
      try mirror.apply(page)
      #expect(mirror.values.mapValues { $0 } == [try StateKey("b"): 2])
    }
  }

  @Test("§4.5 a map that was deleted after the horizon is made anew on condition that it is absent")
  func madeAnew() async throws {
    let swarm = try await SwarmBench().open()
    let alice = try await swarm.join(as: "alice").state
    try await alice.set("m", to: ["a": 1], type: .map)
    try await swarm.trimHistory()
    try await alice.delete("m")
    try await alice.set("m", to: ["b": 2], ifRevision: 0, type: .map)
    #expect(try await swarm.value("m") == ["b": 2])
  }

  @Test("§4.11 a command whose answer is gone is refused as trimmed, not done again; after its day it is a new one")
  func repeats() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let key = try StateKey("c")
    func send(to swarm: Swarm, id: UInt64) async throws -> Outcome {
      try await swarm.perform(
        Request(
          author: try AgentID("alice"), id: CommandID(high: 7, low: id),
          body: .write([WriteRequest(key, .increment(1))])))
    }
    let first = try await send(to: swarm, id: 1)
    #expect(try await send(to: swarm, id: 1).isRepeat)
    try await swarm.trimHistory()
    let gone = Outcome.Result.refused(.journal(.answerTrimmed(horizon: first.revision)))
    #expect(try await send(to: swarm, id: 1).result == gone)
    #expect(try await send(to: swarm, id: 2).result != gone)
    try await swarm.close()

    // Also for a swarm that was opened again, and for one that replays the entries.
    let reopened = try await bench.open()
    #expect(await reopened.fingerprint == swarm.fingerprint)
    #expect(try await send(to: reopened, id: 1).result == gone)
    #expect(try await send(to: reopened, id: 2).isRepeat)
    #expect(try await reopened.value("c") == 2)
    bench.time.now += Self.day
    #expect(!(try await send(to: reopened, id: 3).isRepeat))
    #expect(await reopened.machine.core.remembered.spent.batches.isEmpty)
    #expect(try await send(to: reopened, id: 1).revision > first.revision)
    try await reopened.close()
    #expect(await JournalAudit(of: bench.journal).problems == [])
    #expect(
      try await records(bench.journal).last?.contains { $0.position.table == CheckpointTable.spentCommands } == false)
  }

  @Test("§4.11 a swarm whose clock jumps over the day of its answers while history is let go of opens again")
  func jumpingClock() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    try await swarm.join(as: "alice").state.increment("c")
    bench.time.now += Self.day
    try await swarm.trimHistory()
    try await swarm.close()
    let reopened = try await bench.open()
    #expect(try await reopened.value("c") == 1)
    #expect(await reopened.fingerprint == swarm.fingerprint)
  }

  @Test("§4.11 a horizon that moves by itself leaves the answers")
  func retention() async throws {
    var harness = CoreHarness()
    let command = Command.state(.write([KeyWrite(key: try StateKey("c"), content: .operations([.increment(1)]))]))
    let id = CommandID(high: 1, low: 1)
    let first = harness.apply(command, by: "alice", id: id)
    harness.apply(.journal(.trim(to: 1)), by: "journal")
    let again = harness.apply(command, by: "alice", id: id)
    #expect(again.isRepeat)
    #expect(again.result == first.result)
  }

  @Test("§4.10 one trim is enough even if an entry comes between its checkpoint and its horizon")
  func overtaken() async throws {
    let bench = try await SwarmBench(largestBatch: 1)
    let swarm = try await bench.open()
    let alice = try await swarm.join(as: "alice").state
    try await alice.set("secret", to: 1)
    try await alice.delete("secret")
    bench.journal.appendGate.close()
    async let writing: KeyResult = alice.increment("c")
    await bench.journal.appendGate.untilHeld()
    async let trimming = swarm.trimHistory()
    try await swarm.untilPending(1)
    bench.journal.appendGate.open()
    _ = try await (writing, trimming)
    #expect(await swarm.machine.core.state.keys.slot(of: try StateKey("secret")) == nil)
    #expect(await JournalAudit(of: bench.journal).problems == [])
    try await swarm.close()
    #expect(try await !records(bench.journal).joined().contains { names("secret", $0) })
    #expect(await JournalAudit(of: bench.journal).problems == [])
  }
}
