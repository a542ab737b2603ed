import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

/// Who waits for what another has, and who is told that it is free.
extension ReservationTests {
  @Test("§9.10 who waits gets it in the order in which they came, and costs no entry meanwhile")
  func queue() async throws {
    let carol = try await swarm.join(as: "carol")
    try await carol.presence.register(.init(heartbeatInterval: 600_000))
    let wanted = try files("a")
    let first = try await alice.reservations.reserve(wanted)
    let before = try await bench.entries().count
    let (bobs, carols) = (bob.reservations, carol.reservations)
    let second = Task { try await bobs.reserve(wanted, waiting: .seconds(600)) }
    try await eventually { await swarm.machine.waitQueues[.reservations].count >= 1 }
    let third = Task { try await carols.reserve(wanted, waiting: .seconds(600)) }
    try await eventually { await swarm.machine.waitQueues[.reservations].count >= 2 }
    #expect(try await bench.entries().count == before)
    try await alice.reservations.release(first.token)
    let bobsToken = try await second.value.token
    // Who comes now is behind her who waits.
    #expect(await refusal { _ = try await alice.reservations.reserve(wanted) } != nil)
    try await bob.reservations.release(bobsToken)
    #expect(try await third.value.agent == carol.agent)
    #expect(await swarm.machine.reservationQueue.waiting.isEmpty)
  }

  @Test("§5.8 that something is free which an agent wanted is told once, and again if it has wanted it in vain since")
  func freedWishes() async throws {
    var told: Cursor?
    for _ in 0..<2 {
      let held = try await alice.reservations.reserve(try files("a"))
      #expect(await refusal { _ = try await bob.reservations.reserve(try files("a")) } != nil)
      try await alice.reservations.release(held.token)
      // Also to who goes on from now: it happened while nobody waited.
      let now = try await swarm.status().cursor
      let concerns = try await bob.presence.concerns(since: told == nil ? nil : now)
      #expect(concerns.kinds == [.reservation])
      told = concerns.cursor
      // What else is given back does not concern it.
      try await alice.reservations.release(try await alice.reservations.reserve(try files("b")).token)
      #expect(try await bob.presence.concerns(since: told).kinds == [])
    }
  }

  @Test("§5.8 who has what it wanted is not told that it is free, whatever it wanted it for and whatever came with it")
  func fulfilledWishes() async throws {
    for wanted in [try files("src/a"), try files("src/a", "b"), try files("src")] {
      let held = try await alice.reservations.reserve(try files("src/a"))
      #expect(await refusal { _ = try await bob.reservations.reserve(try files("src/a")) } != nil)
      try await alice.reservations.release(held.token)
      var request = wanted
      request.purpose = "the parser, again"
      let made = try await bob.reservations.reserve(request)
      #expect(try await bob.presence.concerns().kinds == [], "\(wanted.files)")
      try await bob.reservations.release(made.token)
      #expect(try await bob.presence.concerns().kinds == [], "\(wanted.files), given back")
    }
    // A task brings its files with it.
    let held = try await alice.reservations.reserve(try files("c"))
    #expect(await refusal { _ = try await bob.reservations.reserve(try files("c")) } != nil)
    try await alice.reservations.release(held.token)
    var task = TaskSpecification(payload: 1)
    task.files = [try FilePattern("c")]
    try await bob.tasks.add(task)
    #expect(try await bob.tasks.claim().count == 1)
    #expect(try await bob.presence.concerns().kinds.contains(.reservation) == false)
  }

  @Test(
    "§5.8 what an agent wanted counts for as long as others have it, an hour at most, and two minutes once it is free")
  func forgottenWishes() async throws {
    let wanted = try files("a")
    var held = try await alice.reservations.reserve(wanted)
    #expect(await refusal { _ = try await bob.reservations.reserve(wanted) } != nil)
    bench.monotonic.now += 1_800_000
    try await alice.reservations.release(held.token)
    for _ in 0..<2 {
      #expect(try await bob.presence.concerns().kinds == [.reservation])
      bench.monotonic.now += 60_000
    }
    bench.monotonic.now += 1
    #expect(try await bob.presence.concerns().kinds == [])
    held = try await alice.reservations.reserve(wanted)
    #expect(await refusal { _ = try await bob.reservations.reserve(wanted) } != nil)
    bench.monotonic.now += 3_600_001
    try await alice.reservations.release(held.token)
    #expect(try await bob.presence.concerns().kinds == [])
  }

  /// Has somebody wait for it, and returns once he does.
  private func wait(for wanted: ReservationRequest) async throws -> Task<Reservation, any Error> {
    let carol = try await swarm.join(as: "carol")
    try await carol.presence.register(.init(heartbeatInterval: 600_000))
    let waiting = Task { try await carol.reservations.reserve(wanted, waiting: .seconds(600)) }
    try await eventually { await !swarm.machine.waitQueues[.reservations].isEmpty }
    return waiting
  }

  @Test("§9.10 what somebody waits for is free for others when he gives up, and they are told then")
  func awaitedWishes() async throws {
    let held = try await alice.reservations.reserve(try files("a"))
    _ = try await alice.reservations.reserve(try files("b"))
    #expect(await refusal { _ = try await bob.reservations.reserve(try files("a")) } != nil)
    let waiting = try await wait(for: try files("a", "b"))
    try await alice.reservations.release(held.token)
    #expect(try await bob.presence.concerns().kinds == [])
    let woken = Mutex(false)
    await swarm.waitForAnything(as: bob.agent) { woken.withLock { $0 = true } }
    waiting.cancel()
    #expect(await swarmError { _ = try await waiting.value } != nil)
    #expect(woken.withLock { $0 })
    #expect(try await bob.presence.concerns().kinds == [.reservation])
  }

  @Test("§9.10 who waits for what an agent has keeps nothing else from it")
  func mutualWishes() async throws {
    let held = try await alice.reservations.reserve(try files("a"))
    _ = try await bob.reservations.reserve(try files("b"))
    #expect(await refusal { _ = try await bob.reservations.reserve(try files("a")) } != nil)
    let waiting = try await wait(for: try files("a", "b"))
    try await alice.reservations.release(held.token)
    #expect(try await bob.presence.concerns().kinds == [.reservation])
    waiting.cancel()
  }

  @Test("§9.10 who was told that something is free, and was too late, is told when it is free again")
  func retakenWishes() async throws {
    var held = try await alice.reservations.reserve(try files("a"))
    #expect(await refusal { _ = try await bob.reservations.reserve(try files("a")) } != nil)
    try await alice.reservations.release(held.token)
    let told = try await bob.presence.concerns()
    #expect(told.kinds == [.reservation])
    held = try await alice.reservations.reserve(try files("a"))
    bench.monotonic.now += ReservationQueue.memory + 1
    try await alice.reservations.release(held.token)
    let again = try await bob.presence.concerns(since: told.cursor)
    #expect(again.kinds == [.reservation])
    var task = TaskSpecification(payload: 1)
    task.files = [try FilePattern("a")]
    try await alice.tasks.add(task)
    let lease = try #require(try await alice.tasks.claim().first)
    bench.monotonic.now += ReservationQueue.memory + 1
    try await alice.tasks.complete(lease.token)
    #expect(try await bob.presence.concerns(since: again.cursor).kinds.contains(.reservation))
  }

  @Test("§9.10 who did not take what was free is not told of it again two minutes later")
  func untakenWishes() async throws {
    let held = try await alice.reservations.reserve(try files("a"))
    #expect(await refusal { _ = try await bob.reservations.reserve(try files("a")) } != nil)
    try await alice.reservations.release(held.token)
    let told = try await bob.presence.concerns()
    #expect(told.kinds == [.reservation])
    bench.monotonic.now += ReservationQueue.memory + 1
    try await alice.reservations.release(try await alice.reservations.reserve(try files("a")).token)
    #expect(try await bob.presence.concerns(since: told.cursor).kinds == [])
  }

  @Test("§9.10 being told that something is free gives nobody a place back that he has lost")
  func toldLate() throws {
    var queue = ReservationQueue()
    let wanted = try files("a")
    let place = queue.enter(wanted, of: bob.agent, at: 0)
    queue.pause(place, at: 0)
    let later = ReservationQueue.memory + 1
    #expect(queue.lastFreed(for: bob.agent, among: [], at: 1, later) == .max)
    #expect(queue.enter(wanted, of: bob.agent, at: later) != place)
  }

  @Test("§9.10 an agent that says in other words what it wants something for has the same place")
  func reworded() throws {
    var queue = ReservationQueue()
    var request = ReservationRequest(names: ["port"], purpose: "fix bug")
    let place = queue.enter(request, of: alice.agent, at: 0)
    queue.pause(place, at: 0)
    request.purpose = "fixing the bug"
    #expect(queue.enter(request, of: alice.agent, at: ReservationQueue.memory) == place)
    queue.pause(place, at: ReservationQueue.memory)
    #expect(queue.enter(request, of: alice.agent, at: 2 * ReservationQueue.memory + 1) != place)
    // However many wishes there are, they are bounded.
    for number in 0..<(2 * ReservationQueue.wishLimit) {
      queue.pause(queue.enter(ReservationRequest(names: ["\(number)"]), of: bob.agent, at: 0), at: 0)
    }
    #expect(queue.wishes.count == ReservationQueue.wishLimit)
  }

  @Test(
    "§9.10 however many wait, and whoever of them gives up, the first that still waits is served", arguments: 1...30)
  func fairness(seed: UInt64) async throws {
    var dice = SplitMix64(seed: seed)
    let wanted = try files("a")
    var holder = try await alice.reservations.reserve(wanted).token
    var waiting: [(name: String, call: Task<Reservation, any Error>)] = []
    func count() async -> Int { await swarm.machine.waitQueues[.reservations].count }
    var holding = alice
    for number in 0..<12 {
      if !waiting.isEmpty, dice.below(3) == 0 {
        let gone = waiting.remove(at: dice.below(waiting.count))
        gone.call.cancel()
        try await eventually { await count() <= waiting.count }
      }
      let name = "agent-\(number)"
      let member = try await swarm.join(as: name)
      try await member.presence.register(.init(heartbeatInterval: 600_000))
      waiting.append((name, Task { try await member.reservations.reserve(wanted, waiting: .seconds(600)) }))
      try await eventually { await count() >= waiting.count }
    }
    while !waiting.isEmpty {
      try await holding.reservations.release(holder)
      let next = waiting.removeFirst()
      let made = try await next.call.value
      #expect(made.agent.description == next.name)
      (holder, holding) = (made.token, try await swarm.join(as: next.name))
    }
  }

  @Test("§9.10 whoever is waited for gets what is free, also if others stand between")
  func waitedFor() async throws {
    let carol = try await swarm.join(as: "carol")
    try await carol.presence.register(.init(heartbeatInterval: 600_000))
    let held = try await alice.reservations.reserve(try files("a"))
    let calls = [(bob.reservations, try files("a", "b")), (carol.reservations, try files("b", "c"))]
    var waiting: [Task<Reservation, any Error>] = []
    for (keeper, wanted) in calls {
      waiting.append(Task { try await keeper.reserve(wanted, waiting: .seconds(600)) })
      try await eventually { await swarm.machine.waitQueues[.reservations].count >= waiting.count }
    }
    // Bob waits for alice, and carol for bob.
    let more = try await alice.reservations.reserve(try files("b", "c"))
    for one in [held, more] { try await alice.reservations.release(one.token) }
    #expect(
      await refusal { _ = try await alice.reservations.reserve(try files("c")) } != nil, "now nobody waits for her")
    try await bob.reservations.release(try await waiting[0].value.token)
    #expect(try await waiting[1].value.agent == carol.agent)
  }

  @Test("§9.10 nobody stands behind a caller for whom there was no room to wait")
  func noRoom() async throws {
    let swarm = try await bench.open { $0.waitingReaders = 0 }
    let (alice, bob) = (try await swarm.join(as: "alice"), try await swarm.join(as: "bob"))
    let held = try await alice.reservations.reserve(try files("a"))
    #expect(await swarmError { _ = try await bob.reservations.reserve(files("a"), waiting: .seconds(600)) } == .busy)
    try await alice.reservations.release(held.token)
    _ = try await alice.reservations.reserve(try files("a"))
  }

  @Test("a caller that has gone leaves its place to the next")
  func abandoned() async throws {
    let wanted = try files("a")
    let first = try await alice.reservations.reserve(wanted)
    let bobs = bob.reservations
    let waiting = Task { try await bobs.reserve(wanted, waiting: .seconds(600)) }
    try await eventually { await !swarm.machine.waitQueues[.reservations].isEmpty }
    waiting.cancel()
    #expect(await swarmError { _ = try await waiting.value } != nil)
    try await alice.reservations.release(first.token)
    _ = try await alice.reservations.reserve(wanted)
  }
}
