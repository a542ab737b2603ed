import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// `Tests/Hub/test_hub_erasure.py` covers the other kinds of content, and the bytes in the files.
@Suite(.patience) struct ErasureTests {
  private static let period: Int64 = 3_600_000

  private func holdsSecret(_ journal: any Journal) async throws -> Bool {
    var stored = try await journal.read(after: journal.horizon(), entryLimit: .max, byteLimit: .max).map(\.payload)
    for checkpoint in try await journal.checkpoints() {
      let records = try await journal.checkpointRecords(of: checkpoint.revision, after: nil, limit: .max)
      stored += records.map { $0.position.id + $0.bytes }
    }
    return stored.contains { String(decoding: $0, as: UTF8.self).contains("secret") }
  }

  /// A closed swarm with limited history, in which a secret was overwritten.
  private func bench(entries: Int64? = nil) async throws -> SwarmBench {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let retention = HistoryRetention(milliseconds: Self.period, entries: entries)
    try await swarm.replaceSettings(SwarmSettings(retention: retention))
    let ann = try await swarm.join(as: "ann").state
    try await ann.put("secret", field: "note", in: "plan")
    try await ann.put("public", field: "note", in: "plan")
    try await swarm.close()
    return bench
  }

  /// Opens the swarm for a moment, as a hub does, and returns when it is next due.
  @discardableResult
  private func wake(_ bench: SwarmBench, writes: Bool = false) async throws -> Int64? {
    let swarm = try await bench.open()
    if writes { try await swarm.join(as: "ann").state.increment("count") }
    try await swarm.tickIfDue(now: bench.time.now)
    try await swarm.shutDown()
    #expect(await JournalAudit(of: bench.journal).problems == [])
    return await swarm.retentionDueAt
  }

  @Test("§6.4 §6.7 a quiet swarm erases its history on time, and is then never due again")
  func quietSwarm() async throws {
    let bench = try await bench()
    let due = bench.time.now + Self.period + 1
    bench.time.now = due - 1
    #expect(try await wake(bench) == due)
    #expect(try await bench.journal.head() == 3)
    #expect(try await holdsSecret(bench.journal))
    bench.time.now = due
    #expect(try await wake(bench) == nil)
    #expect(try await !holdsSecret(bench.journal))
    #expect(try await bench.open().retentionDueAt == nil)
  }

  @Test("§6.4 §6.7 a swarm that is open only for single writes erases within three periods, and settles in two wakes")
  func briefOpenings() async throws {
    let bench = try await bench()
    var due: Int64?
    for _ in 0..<30 {
      bench.time.now += Self.period / 10 + 1
      due = try await wake(bench, writes: true)
      #expect(try await bench.open().retentionDueAt == due)
    }
    #expect(try await !holdsSecret(bench.journal))
    for _ in 0..<2 {
      bench.time.now = due ?? bench.time.now
      due = try await wake(bench)
    }
    #expect(due == nil)
    #expect(try await bench.open().value("count") == 30)
  }

  @Test("§6.4 retention that fails stays due in the next opening", arguments: [false, true])
  func failure(ofTrim: Bool) async throws {
    let bench = try await bench()
    bench.time.now += Self.period + 1
    if ofTrim { bench.journal.willFailTrims(.failed("no")) } else { bench.journal.willFailSaves(.full("the disk")) }
    var due: Int64? = try await wake(bench)
    #expect(due != nil)
    for _ in 0..<2 {
      bench.time.now = due ?? bench.time.now
      due = try await wake(bench)
    }
    #expect(due == nil)
    #expect(try await !holdsSecret(bench.journal))
  }

  @Test("§6.4 a process whose clock is ahead of the journal's erases nothing early")
  func fastClock() async throws {
    let bench = try await bench()
    let swarm = try await bench.open()
    try await swarm.tickIfDue(now: bench.time.now + 10 * Self.period)
    try await swarm.shutDown()
    #expect(try await bench.open().status().horizon == 0)
  }

  @Test("§6.4 history that the limit on entries keeps is not due")
  func keptByEntries() async throws {
    let bench = try await bench(entries: 100)
    bench.time.now += 10 * Self.period
    #expect(try await wake(bench) == nil)
    #expect(try await bench.journal.head() == 3)
  }

  @Test("§6.7 a trim of an earlier release replays with the recent changes, and a new trim erases them")
  func earlierTrim() async throws {
    let bench = try await bench()
    let swarm = try await bench.open()
    var entry = await swarm.machine.entry(.journal(.trim(to: 3)))
    entry.choices = .prunesResponses
    _ = try await swarm.submit(entry).get()
    try await bench.journal.trim(to: 3)
    try await swarm.close()
    let reopened = try await bench.open()
    #expect(await reopened.machine.core.state.keys[0].record.recent.changes.count == 1)
    try await reopened.trimHistory()
    #expect(try await !holdsSecret(bench.journal))
  }

  @Test("§4.1 a write that changes nothing renews an expiring key, also across a restart", arguments: [false, true])
  func renewal(asDocument: Bool) async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let policy = KeyPolicy(pattern: GlobPattern("*"), idleMilliseconds: 1_000)
    try await swarm.replaceSettings(SwarmSettings(policies: [policy]))
    let ann = try await swarm.join(as: "ann").state
    try await ann.put(true, field: "active", in: "session")
    bench.time.now += 900
    if asDocument {
      try await ann.merge("session", ["active": true], base: .value(["active": true]))
    } else {
      try await ann.put(true, field: "active", in: "session")
    }
    try await swarm.close()
    bench.time.now += 999
    try await wake(bench, writes: true)
    #expect(try await bench.open().state.read("session")?.revision == 2)
    bench.time.now += 1
    try await wake(bench, writes: true)
    #expect(try await bench.open().state.read("session") == nil)
  }
}
