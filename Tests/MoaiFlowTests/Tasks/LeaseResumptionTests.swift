import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What becomes of leases while nobody could renew them (rule §9.5, decision 0015).
@Suite struct LeaseResumptionTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let alice: SwarmMember
  private let bob: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    alice = try await swarm.join(as: "alice")
    bob = try await swarm.join(as: "bob")
  }

  @Test("§9.5 after each outage leases go on for as long as they had, once; without a hub's option they expire")
  func resumption() async throws {
    try await alice.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await bob.tasks.claim(lease: .seconds(10)).first)
    bench.time.now += 4_000
    try await alice.state.increment("c")
    try await swarm.close()
    // Ten minutes without any hub.
    bench.time.now += 600_000
    let hub = try await bench.open { $0.resumesLeases = true }
    let again = try await hub.join(as: "bob")
    bench.time.now += 5_000
    try await again.tasks.renew(lease.token, lease: .seconds(10))
    let entries = try await bench.entries().map { try Entry(decoding: $0.payload).command }
    #expect(entries.contains(.journal(.resumed(after: 3))))
    // Two more outages, and nobody wrote between them.
    try await hub.close()
    bench.time.now += 600_000
    let second = try await bench.open { $0.resumesLeases = true }
    try await second.close()
    bench.time.now += 600_000
    let last = try await bench.open { $0.resumesLeases = true }
    bench.time.now += 5_000
    try await last.join(as: "bob").tasks.renew(lease.token, lease: .seconds(10))
    // Of two hubs that come back at once the second one changes nothing.
    let late = Entry(
      author: .journal, id: CommandID(high: 3, low: 3), requestHash: 0,
      command: .journal(.resumed(after: try await last.status().revision - 1)))
    guard case .refused(.journal(.notFirst)) = try await last.submit(late).get().outcome.result else {
      Issue.record("it was not the first")
      return
    }
    try await last.close()
    bench.time.now += 600_000
    let program = try await bench.open()
    let other = try await program.join(as: "alice")
    #expect(try await other.tasks.claim().first?.task == lease.task)
  }

  @Test("§9.5 §9.9 reservations that nobody could renew go on after an outage, too, also where no task is held")
  func reservations() async throws {
    let request = ReservationRequest(files: [try FilePattern("a.py")], milliseconds: 3_000)
    let made = try await alice.reservations.reserve(request)
    bench.time.now += 1_000
    try await alice.state.increment("c")
    try await swarm.close()
    bench.time.now += 600_000
    let hub = try await bench.open { $0.resumesLeases = true }
    try await hub.join(as: "bob").state.increment("c")
    bench.time.now += 1_500
    let again = try await hub.join(as: "alice").reservations
    _ = try await again.renew(made.token, for: .seconds(3))
    for _ in 0..<7 {
      bench.time.now += 500
      await hub.superviseAgents(now: bench.time.now)
    }
    try await hub.tickIfDue(now: bench.time.now)
    #expect(try await hub.reservations.list().reservations.isEmpty)
  }

  @Test("§9.5 §10.1 a resumption extends reservations only if its entry has that rule")
  func earlierResumption() throws {
    for rules: EntryRules in [[], .current] {
      var harness = CoreHarness()
      let start = harness.now
      let request = ReservationRequest(files: [try FilePattern("a.py")], milliseconds: 3_000)
      harness.apply(.reservation(.reserve(request), harness.core.epoch), by: "alice")
      harness.now += 60_000
      harness.apply(.journal(.resumed(after: 1)), by: "journal", rules: rules)
      let ends = harness.core.reservations.records.values.map { $0.expiresAt.map { $0 - start } }
      #expect(ends == (rules.isEmpty ? [] : [63_000]))
      #expect(harness.replayed().fingerprint == harness.core.fingerprint)
    }
  }

  @Test("§9.5 a wall clock that jumps forward takes no lease or reservation from its holder")
  func clockJump() async throws {
    let hub = try await bench.open { $0.resumesLeases = true }
    let holder = try await hub.join(as: "bob")
    try await holder.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await holder.tasks.claim(lease: .seconds(10)).first)
    _ = try await holder.reservations.reserve(ReservationRequest(names: ["port"], milliseconds: 10_000))
    bench.time.now += 3_600_000
    try await hub.tickIfDue(now: bench.time.now)
    try await holder.tasks.renew(lease.token, lease: .seconds(10))
    #expect(try await hub.reservations.list().reservations.count == 1)
  }

  @Test("§9.5 a hub that was suspended takes no lease by waking up; one that was not lets them end")
  func suspension() async throws {
    let hub = try await bench.open { $0.resumesLeases = true }
    let (alice, bob) = (try await hub.join(as: "alice"), try await hub.join(as: "bob"))
    try await alice.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await bob.tasks.claim(lease: .seconds(10)).first)
    func pass(_ milliseconds: Int64) {
      bench.time.now += milliseconds
      bench.monotonic.now += milliseconds
    }
    pass(60_000)
    // Whoever comes first after it.
    try await alice.state.increment("c")
    try await bob.tasks.renew(lease.token, lease: .seconds(10))
    // The hub wakes up first, before the lease is over.
    await hub.superviseAgents(now: bench.time.now)
    pass(8_000)
    await hub.superviseAgents(now: bench.time.now)
    try await hub.until(writing: false)
    await hub.superviseAgents(now: bench.time.now)
    pass(1_500)
    await hub.superviseAgents(now: bench.time.now)
    pass(1_500)
    try await bob.tasks.renew(lease.token, lease: .seconds(10))
    for _ in 0..<20 {
      await hub.superviseAgents(now: bench.time.now)
      pass(1_000)
    }
    try await hub.tickIfDue(now: bench.time.now)
    #expect(await swarmError { try await bob.tasks.renew(lease.token) } == .refused(.task(.leaseLost(lease.task))))
  }
}
