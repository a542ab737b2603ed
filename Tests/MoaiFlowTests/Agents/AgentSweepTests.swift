import MoaiCRDT
import Testing

@testable import MoaiFlow

@Suite("§7.8 forgetting departed agents") struct AgentSweepTests {
  private let bench: SwarmBench
  private var swarm: Swarm

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
  }

  /// Each agent registers, replaces the value of `status` and leaves.
  private func visit(_ numbers: Range<Int>) async throws {
    for number in numbers {
      let agent = try await swarm.join(as: "visitor-\(number)")
      try await agent.presence.register(.init())
      try await agent.state.set("status", to: .int(Int64(number)))
      try await agent.presence.unregister()
    }
  }

  private func pass(days: Int64, isTrimmed: Bool = true) async throws {
    bench.time.now += days * 86_400_000
    try await swarm.join(as: "boss").state.increment("days")
    if isTrimmed { _ = try await swarm.trimHistory() }
    // The first look after a jump of the clock only resumes leases.
    for _ in 0..<2 {
      await swarm.superviseAgents(now: bench.time.now)
      try await swarm.until(writing: false)
    }
  }

  /// Checks that a replay, and then a checkpoint, give the same state.
  private mutating func reopen() async throws {
    let before = await swarm.fingerprint
    #expect(try await bench.open().fingerprint == before)
    try await swarm.close()
    swarm = try await bench.open()
    #expect(await swarm.fingerprint == before)
  }

  @Test mutating func theTablesLevelOff() async throws {
    for week in 0..<6 {
      try await visit(week * 100..<(week + 1) * 100)
      try await pass(days: 8)
      try await reopen()
      let core = await swarm.machine.core
      #expect(core.roster.rows.count == 0 && core.roster.catchUps.readers.isEmpty)
      #expect(core.agents.numbers.values.allSatisfy { $0 < 310 })
      #expect(try await swarm.state.read("status")?.agent.description == "visitor-\(week * 100 + 99)")
    }
  }

  @Test func nothingIsForgottenWithoutTrimming() async throws {
    try await visit(0..<100)
    for _ in 0..<2 { try await pass(days: 8, isTrimmed: false) }
    #expect(await swarm.machine.core.roster.rows.count == 100)
  }

  @Test func anAgentIsKeptForSevenDays() async throws {
    try await visit(0..<100)
    for _ in 0..<2 { try await pass(days: 3) }
    #expect(await swarm.machine.core.roster.catchUps.readers.count == 100)
  }

  @Test mutating func storedValuesKeepTheirAuthors() async throws {
    try await swarm.join(as: "counter").state.increment("count")
    try await swarm.join(as: "early").state.put(1, field: "a", in: "map")
    try await swarm.join(as: "late").state.put(2, field: "b", in: "map")
    try await visit(0..<100)
    for _ in 0..<3 { try await pass(days: 8) }
    try await visit(100..<200)
    try await reopen()
    let names = Set(await swarm.machine.core.agents.numbers.keys.map(\.description))
    #expect(names.isSuperset(of: ["counter", "early", "late"]) && !names.contains("visitor-5"))
  }

  @Test func aReturningAgentKeepsItsNameWhileItsHistoryIsReadable() async throws {
    try await visit(0..<100)
    try await pass(days: 8)
    try await visit(5..<6)
    try await visit(6..<7)
    try await pass(days: 8)
    let names = Set(await swarm.machine.core.agents.numbers.keys.map(\.description))
    #expect(names.contains("visitor-5") && !names.contains("visitor-7"))
  }
}
