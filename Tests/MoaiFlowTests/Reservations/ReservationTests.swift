import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Reservations of an embedded swarm (rules §9.8 to §9.10).
@Suite struct ReservationTests {
  let bench: SwarmBench
  let swarm: Swarm
  let alice: SwarmMember
  let bob: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    alice = try await swarm.join(as: "alice")
    bob = try await swarm.join(as: "bob")
    for member in [alice, bob] { try await member.presence.register(.init(heartbeatInterval: 600_000)) }
  }

  func files(
    _ patterns: String..., isShared: Bool = false, for time: Int64? = nil, lease: LeaseToken? = nil
  ) throws -> ReservationRequest {
    ReservationRequest(
      files: try patterns.map { try FilePattern($0) }, isShared: isShared, purpose: "the parser", milliseconds: time,
      lease: lease)
  }

  func refusal(_ work: () async throws -> Void) async -> ReservationRefusal? {
    guard case .refused(.reservation(let refusal))? = await swarmError(work) else { return nil }
    return refusal
  }

  @Test("§9.8 one agent has a thing for itself; who is refused reads who has it, what for, since when and until when")
  func exclusive() async throws {
    let made = try await alice.reservations.reserve(try files("src/*.swift", for: 60_000))
    let refused = await refusal { _ = try await bob.reservations.reserve(try files("src/a.swift")) }
    let since = bench.time.now
    #expect(
      refused
        == .taken(
          .init(
            what: "src/a.swift", agent: alice.agent, purpose: "the parser", since: since, until: since + 60_000,
            held: "src/*.swift")))
    _ = try await bob.reservations.reserve(try files("docs/a.md"))
    _ = try await alice.reservations.reserve(try files("src/a.swift"))
    #expect(try await swarm.reservations.list(covering: "src/a.swift").reservations.count == 2)
    try await alice.reservations.release(made.token)
    #expect(await refusal { try await alice.reservations.release(made.token) } == .lost(made.token))
  }

  @Test("§9.8 who is refused reads what the other has, which may be a folder for all that is known")
  func held() async throws {
    _ = try await alice.reservations.reserve(try files("docs/b", "src/a.txt"))
    for wanted in ["*.md", "**/README.md"] {
      let refused = await refusal { _ = try await bob.reservations.reserve(try files(wanted)) }
      guard case .taken(let taken)? = refused else { return #expect(Bool(false), "\(String(describing: refused))") }
      #expect(taken.what == wanted && taken.held == "docs/b")
      #expect(refused?.description.hasPrefix(#""\#(wanted)" is reserved by alice, who holds "docs/b" since "#) == true)
    }
    _ = try await bob.reservations.reserve(try files("notes/*.md", "src/*.md"))
  }

  @Test("§9.8 what is shared is shared with those who share it")
  func shared() async throws {
    _ = try await alice.reservations.reserve(try files("docs", isShared: true))
    let second = try await bob.reservations.reserve(try files("docs/a.md", isShared: true))
    #expect(await refusal { _ = try await bob.reservations.reserve(try files("docs/b.md")) } != nil)
    try await bob.reservations.release(second.token)
  }

  @Test("§9.9 a reservation ends by its time, with its task's lease, and with its agent")
  func ends() async throws {
    _ = try await alice.reservations.reserve(try files("a", for: 1_000))
    bench.time.now += 1_000
    let second = try await bob.reservations.reserve(try files("a"))
    try await bob.reservations.release(second.token)

    try await bob.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await alice.tasks.claim().first)
    _ = try await alice.reservations.reserve(try files("b", lease: lease.token))
    #expect(await refusal { _ = try await bob.reservations.reserve(try files("b")) } != nil)
    try await alice.tasks.complete(lease.token)
    _ = try await bob.reservations.reserve(try files("b"))
    #expect(
      await refusal { _ = try await alice.reservations.reserve(try files("c", lease: lease.token)) }
        == .lost(lease.token))

    _ = try await alice.reservations.reserve(try files("d"))
    try await alice.presence.unregister()
    _ = try await bob.reservations.reserve(try files("d"))
    let error = await swarmError { _ = try await alice.reservations.reserve(try files("e")) }
    guard case .invalid("/lease_ms", _)? = error else { return #expect(Bool(false), "\(String(describing: error))") }
  }

  @Test("§9.9 what an agent reserves while it leaves is free again at once")
  func leaving() async throws {
    let gate = bench.journal.appendGate
    gate.close()
    let (alice, wanted) = (alice, try files("a"))
    let leaving = Task { try await alice.presence.unregister() }
    await gate.untilHeld()
    let reserving = Task { try await alice.reservations.reserve(wanted) }
    try await swarm.untilPending(1)
    gate.open()
    try await leaving.value
    let error = await swarmError { _ = try await reserving.value }
    if case .refused(.reservation(.lost))? = error {
      _ = try await bob.reservations.reserve(wanted, waiting: .seconds(600))
    } else {
      Issue.record("nothing ends it: \(String(describing: error))")
    }
  }

  /// Leaves a reservation of alice, who is gone, because the disk was full when it was given back.
  private func abandon(_ wanted: ReservationRequest) async throws {
    let gate = bench.journal.appendGate
    gate.close()
    let alice = alice
    let leaving = Task { try await alice.presence.unregister() }
    await gate.untilHeld()
    let reserving = Task { try await alice.reservations.reserve(wanted) }
    try await swarm.untilPending(1)
    bench.journal.willAppend(.succeeds, .succeeds, .refuses(.full("the disk")))
    gate.open()
    try await leaving.value
    #expect(await swarmError { _ = try await reserving.value } != nil)
    try await swarm.until(writing: false)
    #expect(try await swarm.reservations.list(covering: "a").reservations.map(\.agent) == [alice.agent])
  }

  @Test(
    "§9.9 what an agent has that is gone is free for whoever wants it, also if the disk was full when it was given back",
    arguments: [.zero, .seconds(600)] as [Duration])
  func abandonedOnFullDisk(patience: Duration) async throws {
    let wanted = try files("a")
    try await abandon(wanted)
    #expect(try await bob.reservations.reserve(wanted, waiting: patience).agent == bob.agent)
  }

  @Test("§9.9 of several who want what an agent has that is gone, one gives it back")
  func abandonedForSeveral() async throws {
    let wanted = try files("a")
    try await abandon(wanted)
    let carol = try await swarm.join(as: "carol")
    try await carol.presence.register(.init(heartbeatInterval: 600_000))
    let gate = bench.journal.appendGate
    gate.close()
    let (bobs, carols) = (bob.reservations, carol.reservations)
    let first = Task { try await bobs.reserve(wanted, waiting: .seconds(600)) }
    await gate.untilHeld()
    let second = Task { try await carols.reserve(wanted, waiting: .seconds(600)) }
    try await eventually { await swarm.machine.reservationQueue.waiting.count >= 2 }
    #expect(await swarm.machine.queue.pending.isEmpty)
    gate.open()
    try await bobs.release(try await first.value.token)
    #expect(try await second.value.agent == carol.agent)
  }

  @Test("§9.9 a person takes away what an agent has, and no agent does")
  func revoked() async throws {
    let made = try await alice.reservations.reserve(try files("a"))
    #expect(await refusal { try await bob.reservations.revoke(made.token) } == .notPerson(bob.agent))
    try await swarm.join(as: "kim").reservations.revoke(made.token)
    _ = try await bob.reservations.reserve(try files("a"))
  }

  @Test("§4.5 §9.8 state is written under a reservation's token for as long as it holds, by its holder only")
  func fencing() async throws {
    let made = try await alice.reservations.reserve(ReservationRequest(names: ["deployment"], milliseconds: 5_000))
    let write = WriteRequest(try StateKey("version"), .operations([.assign(1)]))
    try await alice.tasks.write([write], under: made.token)
    #expect(await refusal { try await bob.tasks.write([write], under: made.token) } == .lost(made.token))
    try await alice.reservations.renew(made.token, for: .seconds(10))
    bench.time.now += 9_000
    try await alice.tasks.write([write], under: made.token)
    bench.time.now += 1_000
    #expect(await refusal { try await alice.tasks.write([write], under: made.token) } == .lost(made.token))
    #expect(await refusal { try await alice.reservations.renew(made.token, for: .seconds(1)) } == .lost(made.token))
  }

  @Test("§1.2 names that only look alike are two things")
  func alike() {
    let (one, other) = (ReservationRequest(names: ["caf\u{e9}"]), ReservationRequest(names: ["cafe\u{301}"]))
    #expect(one.conflict(with: other) == nil)
    #expect(!one.isForTheSame(as: other) && !one.includes(other))
  }

  @Test("a replay and a checkpoint hold the same reservations, which end when they would have")
  func survives() async throws {
    let made = try await alice.reservations.reserve(try files("a", "b/*", for: 60_000))
    try await swarm.saveCheckpoint()
    _ = try await alice.reservations.reserve(try files("c"))
    let again = try await bench.open()
    #expect(await again.fingerprint == swarm.fingerprint)
    #expect(try await again.reservations.list().reservations.map(\.token).first == made.token)
    bench.time.now += 60_000
    let bob = try await again.join(as: "bob")
    _ = try await bob.reservations.reserve(try files("b/x"))
  }

  @Test("the same reservation under its id is one")
  func repeats() async throws {
    let id = CommandID(high: 3, low: 3)
    let first = try await alice.reservations.reserve(try files("a"), id: id)
    #expect(try await alice.reservations.reserve(try files("a"), id: id) == first)
    #expect(try await swarm.reservations.list().reservations.count == 1)
  }

  @Test(
    "§9.8 of a reservation that is over, who repeats it under its id reads since when it was",
    arguments: [60_000, nil] as [Int64?])
  func repeatedLater(time: Int64?) async throws {
    let id = CommandID(high: 3, low: 3)
    let first = try await alice.reservations.reserve(try files("a", for: time), id: id)
    try await alice.reservations.release(first.token)
    bench.time.now += 90_000
    try await alice.state.increment("c")
    #expect(try await alice.reservations.reserve(try files("a", for: time), id: id) == first)
  }

  @Test("§9.9 who was declared failed while he waited gets no reservation, which nothing would end")
  func failedWhileWaiting() async throws {
    try await bob.presence.register(.init(heartbeatInterval: 1_000))
    let held = try await alice.reservations.reserve(try files("a"))
    let (bobs, wanted) = (bob.reservations, try files("a"))
    let waiting = Task { try await bobs.reserve(wanted, waiting: .seconds(600)) }
    try await eventually { await !swarm.machine.waitQueues[.reservations].isEmpty }
    bench.monotonic.now += 1_500
    await swarm.accuse(bob.agent)
    try await swarm.until(writing: false)
    #expect(await swarm.machine.core.roster[bob.agent]?.failure != nil)
    try await alice.reservations.release(held.token)
    #expect(await swarmError { _ = try await waiting.value } != nil)
    #expect(try await swarm.reservations.list(covering: "a").reservations.isEmpty)
    #expect(try await bobs.reserve(wanted).agent == bob.agent, "to call again is a sign of life")
  }

  @Test("§9.9 the same holds for who is declared failed just when it is his turn")
  func failedWhenWoken() async throws {
    try await bob.presence.register(.init(heartbeatInterval: 1_000))
    let held = try await alice.reservations.reserve(try files("a"))
    let (alices, bobs, wanted) = (alice.reservations, bob.reservations, try files("a"))
    let waiting = Task { try await bobs.reserve(wanted, waiting: .seconds(600)) }
    try await eventually { await !swarm.machine.waitQueues[.reservations].isEmpty }
    let gate = bench.journal.appendGate
    gate.close()
    let releasing = Task { try await alices.release(held.token) }
    await gate.untilHeld()
    bench.monotonic.now += 1_500
    await swarm.accuse(bob.agent)
    gate.letThrough()
    try await releasing.value
    try await eventually { await swarm.machine.queue.authors.contains(bob.agent) }
    gate.open()
    #expect(await swarmError { _ = try await waiting.value } != nil)
    try await swarm.until(writing: false)
    #expect(await swarm.machine.core.roster[bob.agent]?.failure != nil)
    #expect(try await swarm.reservations.list(covering: "a").reservations.isEmpty)
  }
}
