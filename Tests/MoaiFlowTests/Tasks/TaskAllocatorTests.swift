import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Tasks of an embedded swarm: claims, leases, fencing (rules §4.5, §9.1 to §9.5).
@Suite struct TaskAllocatorTests {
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

  private func refusal(_ work: () async throws -> Void) async -> TaskRefusal? {
    guard case .refused(.task(let refusal))? = await swarmError(work) else { return nil }
    return refusal
  }

  private func state(_ task: TaskID) async throws -> TaskState? { try await swarm.tasks.status(of: task)?.record.state }

  @Test("§9.2 what only one agent may have stands in one order with what anybody may have", arguments: 0..<20)
  func assignedOrder(seed: Int) throws {
    var random = SplitMix64(seed: UInt64(seed))
    let agents = try (0..<4).map { try AgentID("worker-\($0)") }
    var queue = ReadyQueue()
    let order = ClaimOrder(agingMilliseconds: seed.isMultiple(of: 2) ? nil : 60_000)
    let files = [[], [try FilePattern("a.py")], [try FilePattern("b.py")]]
    var waiting: [(key: Int64, task: TaskID, agent: AgentID?, files: [FilePattern])] = []
    for number in 1...300 {
      if random.below(3) > 0 {
        var specification = TaskSpecification(payload: 0, priority: TaskPriority.allCases[random.below(5)])
        if random.below(2) == 0 { specification.agent = agents[random.below(4)] }
        specification.files = files[random.below(3)]
        var record = TaskRecord(specification, by: agents[0], at: 1, 0)
        record.readyAt = Int64(random.below(300_000))
        let task = TaskID(epoch: Epoch(1), revision: Revision(number))
        queue.insert(task, record)
        let step = order.agingMilliseconds ?? 1 << 40
        waiting.append(
          ((record.readyAt ?? 0) + specification.priority.rank * step, task, specification.agent, specification.files))
      } else {
        let agent = agents[random.below(4)]
        let reserved = files[1 + random.below(2)]
        let own = waiting.indices.filter { waiting[$0].agent ?? agent == agent && waiting[$0].files != reserved }
        let first = own.min { (waiting[$0].key, waiting[$0].task) < (waiting[$1].key, waiting[$1].task) }
        let expected = first.map { waiting.remove(at: $0).task }
        var skipped: [ReadyQueue.Front] = []
        var front = queue.first(for: Claimant([ReadyQueue.name(of: agent)]), in: order) { _, _, _ in true }
        while let blocked = front, blocked.files == reserved {
          queue.skip(blocked)
          skipped.append(blocked)
          front = queue.first(for: Claimant([ReadyQueue.name(of: agent)]), in: order) { _, _, _ in true }
        }
        #expect(front?.task == expected)
        // One step for each assignee and priority, however many tasks wait for the file.
        #expect(Set(skipped.map(\.task)).count <= 2 * TaskPriority.allCases.count)
        if let front { queue.remove(front) }
        queue.restore(skipped)
      }
    }
  }

  @Test("§9.2 an agent gets what it can do, within its capacity; who has not registered gets what needs nothing")
  func ability() async throws {
    try await bob.presence.register(.init(capabilities: ["swift"], capacity: .some(2)))
    for needs in [["python"], ["swift"], [], ["swift"], ["python", "swift"]] {
      try await alice.tasks.add(TaskSpecification(payload: .int(Int64(needs.count)), requiredCapabilities: needs))
    }
    let bobs = try await bob.tasks.claim(5)
    #expect(bobs.count == 2 && bobs.map(\.payload) == [1, 0])
    #expect(try await bob.tasks.claim(5).isEmpty, "it holds as much as it may")
    try await bob.tasks.complete(bobs[0].token)
    #expect(try await bob.tasks.claim(5).count == 1)
    #expect(try await alice.tasks.claim(5).isEmpty)
  }

  @Test("a claim that finds nothing costs no entry")
  func emptyClaims() async throws {
    for _ in 0..<5 { #expect(try await bob.tasks.claim().isEmpty) }
    #expect(try await bench.entries().isEmpty)
  }

  @Test("§9.8 nor does one that finds only tasks whose files others have; what is behind them can be claimed")
  func reservedFiles() async throws {
    let files = [try FilePattern("a")]
    for member in [alice, bob] { try await member.presence.register() }
    let held = try await alice.reservations.reserve(ReservationRequest(files: files))
    var specification = TaskSpecification(payload: 1)
    specification.files = files
    let task = try await alice.tasks.add(specification)
    let count = try await bench.entries().count
    for _ in 0..<3 { #expect(try await bob.tasks.claim().isEmpty) }
    #expect(try await bench.entries().count == count)
    try await alice.tasks.add(TaskSpecification(payload: 2))
    #expect(try await bob.tasks.claim().map(\.payload) == [2])
    try await alice.reservations.release(held.token)
    #expect(try await bob.tasks.claim().map(\.task) == [task])
  }

  @Test("§9.3 a stale token is refused everywhere, without an entry; its holder's late writes change nothing")
  func fencing() async throws {
    let task = try await alice.tasks.add(TaskSpecification(payload: "p"))
    let stale = try #require(try await alice.tasks.claim(lease: .seconds(1)).first)
    try await alice.tasks.write([WriteRequest(StateKey("out"), .operations([.assign("alice")]))], under: stale.token)
    // She stalls for longer than her lease.
    bench.time.now += 1_500
    let new = try #require(try await bob.tasks.claim().first)
    #expect(new.task == task && new.attempt == 2 && new.token != stale.token)
    try await bob.tasks.write([WriteRequest(StateKey("out"), .operations([.assign("bob")]))], under: new.token)
    let entries = try await bench.entries().count
    let late = [WriteRequest(try StateKey("out"), .operations([.assign("late")]))]
    #expect(await refusal { try await alice.tasks.write(late, under: stale.token) } == .leaseLost(task))
    #expect(await refusal { try await alice.tasks.complete(stale.token, writes: late) } == .leaseLost(task))
    #expect(await refusal { try await alice.tasks.renew(stale.token) } == .leaseLost(task))
    #expect(await refusal { try await alice.tasks.fail(stale.token, reason: "x") } == .leaseLost(task))
    #expect(await refusal { try await alice.tasks.release(stale.token) } == .leaseLost(task))
    // The holder's token in other hands is worth nothing either.
    #expect(await refusal { try await alice.tasks.complete(new.token) } == .leaseLost(task))
    #expect(await refusal { try await alice.tasks.write(late, under: new.token) } == .leaseLost(task))
    #expect(try await bench.entries().count == entries)
    #expect(try await swarm.value("out") == "bob")
    let foreign = LeaseToken(task: task, epoch: Epoch(1), revision: new.token.revision)
    #expect(await refusal { try await bob.tasks.renew(foreign) } == .leaseLost(task), "of another epoch")
  }

  @Test("§9.4 complete with writes is one entry: all of it or nothing")
  func completeWithWrites() async throws {
    try await alice.tasks.add(TaskSpecification(payload: "p"))
    try await alice.state.set("locked", to: "x", type: .register)
    let lease = try #require(try await bob.tasks.claim().first)
    let writes = [
      WriteRequest(try StateKey("sum"), .operations([.increment(5)])),
      WriteRequest(try StateKey("locked"), .operations([.add(1)])),
    ]
    let error = await swarmError { try await bob.tasks.complete(lease.token, result: 1, writes: writes) }
    guard case .refused(.state(.typeMismatch))? = error else {
      return #expect(Bool(false), "\(String(describing: error))")
    }
    #expect(try await swarm.value("sum") == nil)
    #expect(try await state(lease.task) == .leased)
    let keys = try await bob.tasks.complete(lease.token, result: ["ok": true], writes: [writes[0]])
    #expect(keys.map(\.changed) == [true])
    let status = try #require(try await swarm.tasks.status(of: lease.task))
    #expect(status.record.state == .completed && status.record.result == ["ok": true])
    #expect(status.record.end?.revision == keys[0].revision, "one entry")
    // The same again, under another id: the first answer, and nothing done.
    let entries = try await bench.entries().count
    _ = try await bob.tasks.complete(lease.token, result: ["ok": true], writes: [writes[0]])
    #expect(try await bench.entries().count == entries)
    #expect(try await swarm.value("sum") == 5)
    // Its author takes it back as any other write.
    let report = try await bob.state.rewind(RewindRequest(.agent(bob.agent, since: .revision(0))))
    #expect(report.changes.map(\.key.description) == ["sum"])
    #expect(try await swarm.state.history(of: "sum").changes.last?.agent == bob.agent)
  }

  @Test("§9.4 a completion with many writes that is repeated under its id is told what each of them did")
  func repeatsManyWrites() async throws {
    try await alice.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await bob.tasks.claim().first)
    let writes = try (0..<50).map { WriteRequest(try StateKey("k\($0)"), .operations([.assign(1)])) }
    let id = CommandID(high: 7, low: 7)
    let keys = try await bob.tasks.complete(lease.token, writes: writes, id: id)
    #expect(keys.count == 50)
    #expect(try await bob.tasks.complete(lease.token, writes: writes, id: id) == keys)
    #expect(
      try await (try await bench.open()).join(as: "bob").tasks.complete(lease.token, writes: writes, id: id) == keys)
  }

  @Test(
    "§9.4 an attempt that fails is made again, later if asked; out of attempts a task is dead, kept, and requeued by hand"
  )
  func failures() async throws {
    let task = try await alice.tasks.add(TaskSpecification(payload: "p", attempts: 2))
    let first = try #require(try await bob.tasks.claim().first)
    #expect(try await bob.tasks.fail(first.token, reason: "flaky", after: .seconds(5)) == .waiting)
    #expect(try await bob.tasks.claim().isEmpty)
    bench.time.now += 5_000
    let second = try #require(try await bob.tasks.claim().first)
    #expect(second.attempt == 2)
    #expect(try await bob.tasks.fail(second.token, reason: "broken") == .dead)
    let record = try #require(try await swarm.tasks.status(of: task)?.record)
    #expect(
      record.failures.map(\.reason) == ["flaky", "broken"] && record.failures.map(\.agent) == [bob.agent, bob.agent])
    #expect(try await swarm.tasks.list(in: .dead).tasks.map(\.id) == [task])
    #expect(try await alice.tasks.requeue(task) == .ready)
    #expect(try await bob.tasks.claim().first?.attempt == 1)
    #expect(await refusal { try await alice.tasks.requeue(task) } == .wrongState(task, .leased))
  }

  @Test(
    "§9.3 a repeated completion is told what the first one was, by whoever made it only; a repeated claim, its lease")
  func firstAnswers() async throws {
    try await alice.tasks.add(TaskSpecification(payload: 1))
    let id = CommandID(high: 5, low: 5)
    let lease = try #require(try await bob.tasks.claim(lease: .seconds(7), id: id).first)
    let write = WriteRequest(try StateKey("out"), .operations([.increment(1)]))
    let keys = try await bob.tasks.complete(lease.token, result: 1, writes: [write])
    #expect(keys.map(\.key.description) == ["out"])
    #expect(try await bob.tasks.complete(lease.token, result: 1, writes: [write]) == keys)
    let other = await refusal { try await bob.tasks.complete(lease.token, result: 2, writes: [write]) }
    #expect(other == .wrongState(lease.task, .completed), "nobody takes it for done")
    #expect(await refusal { try await bob.tasks.renew(lease.token) } == .wrongState(lease.task, .completed))
    #expect(await refusal { try await alice.tasks.complete(lease.token) } == .leaseLost(lease.task))
    #expect(try await bob.tasks.claim(lease: .seconds(7), id: id).first == lease)
    try await swarm.close()
    let again = try await bench.open().join(as: "bob").tasks
    #expect(try await again.complete(lease.token, result: 1, writes: [write]) == keys, "also after a restart")
  }

  @Test(
    "§9.1 a deadline that had passed when the task was made counts after a restart, too; one that was overruled does not"
  )
  func lateDeadlines() async throws {
    let late = try await alice.tasks.add(TaskSpecification(payload: 1, deadline: bench.time.now - 5))
    let overruled = try await alice.tasks.add(TaskSpecification(payload: 2, deadline: bench.time.now + 5))
    bench.time.now += 5
    try await alice.tasks.cancel(overruled)
    try await alice.tasks.requeue(overruled)
    let last = try await alice.tasks.add(TaskSpecification(payload: 3, deadline: bench.time.now))
    try await swarm.close()
    let swarm = try await bench.open()
    _ = try await swarm.join(as: "bob").tasks.add(TaskSpecification(payload: 4))
    var states: [TaskState?] = []
    for task in [late, overruled, last] { states.append(try await swarm.tasks.status(of: task)?.record.state) }
    #expect(states == [.dead, .ready, .dead])
  }

  @Test("§9.3 a release gives the task back, and does not count as an attempt")
  func release() async throws {
    try await alice.tasks.add(TaskSpecification(payload: "p", attempts: 1))
    for _ in 0..<3 {
      let lease = try #require(try await bob.tasks.claim().first)
      #expect(lease.attempt == 1)
      #expect(try await bob.tasks.release(lease.token) == .ready)
    }
  }

  @Test("§9.1 tasks wait for those before them; one that dies blocks them until it is requeued")
  func dependencies() async throws {
    let first = try await alice.tasks.add(TaskSpecification(payload: 1, attempts: 1))
    let second = try await alice.tasks.add(TaskSpecification(payload: 2, dependencies: [first]))
    let third = try await alice.tasks.add(TaskSpecification(payload: 3, dependencies: [first, second]))
    #expect(try await state(second) == .waiting)
    let lease = try #require(try await bob.tasks.claim(3).first)
    try await bob.tasks.fail(lease.token, reason: "no")
    #expect(try await state(second) == .blocked)
    #expect(try await state(third) == .blocked)
    try await alice.tasks.requeue(first)
    #expect(try await state(second) == .waiting)
    for expected in [1, 2, 3] as [StateValue] {
      let leases = try await bob.tasks.claim(3)
      #expect(leases.map(\.payload) == [expected])
      try await bob.tasks.complete(leases[0].token)
    }
    let nobody = TaskID(epoch: swarm.epoch, revision: 999)
    #expect(
      await refusal { try await alice.tasks.add(TaskSpecification(payload: 4, dependencies: [nobody])) }
        == .unknown(nobody))
  }

  @Test("§9.1 a task past its deadline is given up, whoever holds it; one that was cancelled is lost to its holder")
  func deadlines() async throws {
    let late = try await alice.tasks.add(TaskSpecification(payload: 1, deadline: bench.time.now + 1_000))
    let lease = try #require(try await bob.tasks.claim().first)
    bench.time.now += 1_000
    let other = try await alice.tasks.add(TaskSpecification(payload: 2))
    #expect(try await state(late) == .dead)
    #expect(await refusal { try await bob.tasks.complete(lease.token) } == .leaseLost(late))
    let held = try #require(try await bob.tasks.claim().first)
    try await alice.tasks.cancel(other)
    #expect(await refusal { try await bob.tasks.complete(held.token) } == .leaseLost(other))
    #expect(await refusal { try await alice.tasks.cancel(other) } == .wrongState(other, .cancelled))
  }

  @Test("§7.4 §9.4 what a failed agent holds goes to others at once, and its holder's token is worth nothing any more")
  func failedAgent() async throws {
    try await bob.presence.register(.init(heartbeatInterval: 1_000))
    try await alice.tasks.add(TaskSpecification(payload: "p"))
    let lease = try #require(try await bob.tasks.claim(lease: .seconds(600)).first)
    let news = try #require(await swarm.watchAgents())
    for _ in 0..<8 {
      bench.monotonic.now += 500
      await swarm.superviseAgents(now: bench.time.now)
    }
    try await swarm.until(writing: false)
    let new = try #require(try await alice.tasks.claim().first)
    #expect(new.task == lease.task && new.attempt == 2)
    #expect(await refusal { try await bob.tasks.complete(lease.token) } == .leaseLost(lease.task))
    guard case .elements(let told) = await news.take() else { return #expect(Bool(false)) }
    #expect(
      told.contains { news in
        if case .leaseLost(bob.agent, lease.task, _, _) = news { true } else { false }
      })
  }

  @Test("§1.2 §9.2 capabilities are the same if their bytes are")
  func capabilityBytes() async throws {
    try await bob.presence.register(.init(capabilities: ["caf\u{E9}"]))
    try await alice.tasks.add(TaskSpecification(payload: 1, requiredCapabilities: ["cafe\u{301}"]))
    #expect(try await bob.tasks.claim().isEmpty)
    try await alice.tasks.add(TaskSpecification(payload: 2, requiredCapabilities: ["caf\u{E9}"]))
    #expect(try await bob.tasks.claim(5).map(\.payload) == [2])
  }

  @Test("a claim repeated under its id gets the same leases, also after it had found nothing before")
  func claimedOnce() async throws {
    let id = CommandID(high: 5, low: 5)
    #expect(try await bob.tasks.claim(id: id).isEmpty)
    try await alice.tasks.add(TaskSpecification(payload: 1))
    try await alice.tasks.add(TaskSpecification(payload: 2))
    let leases = try await bob.tasks.claim(id: id)
    #expect(leases.count == 1)
    #expect(try await bob.tasks.claim(id: id) == leases)
    #expect(try await bench.entries().count == 3)
  }

  @Test(
    "§10.1 §9.3 a restored backup has the tasks, ends, writes and mail that were in it; tokens of before are worth nothing"
  )
  func restored() async throws {
    try await alice.presence.register()
    let first = try await alice.tasks.add(TaskSpecification(payload: 1))
    let second = try await alice.tasks.add(TaskSpecification(payload: 2, dependencies: [first]))
    let write = WriteRequest(try StateKey("out"), .operations([.increment(1)]))
    let lease = try #require(try await bob.tasks.claim().first)
    try await bob.tasks.complete(lease.token, writes: [write], messages: [.init(to: .agent(alice.agent), "done")])
    let held = try #require(try await bob.tasks.claim(lease: .seconds(30)).first)
    let entries = try await bench.entries()
    let copy = InMemoryStore(now: { [time = bench.time] in time.now }, newEpoch: { Epoch(0xF) })
    try await copy.delete(.default)
    _ = try await copy.restore(.default, checkpoint: nil, entries: Pages(entries))
    let restored = try await Swarm.open(.default, in: copy, createIfMissing: false)
    #expect(restored.epoch == Epoch(0xF))
    #expect(try await restored.tasks.status(of: first)?.record.state == .completed)
    #expect(try await restored.tasks.status(of: second)?.record.state == .leased)
    #expect(try await restored.state.read("out")?.value == 1)
    let mail = try await restored.join(as: "alice").messages.receive()
    #expect(mail.map(\.body) == ["done"])
    let bob = try await restored.join(as: "bob").tasks
    #expect(await refusal { try await bob.complete(held.token) } == .leaseLost(second))
    bench.time.now += 30_000
    let again = try #require(try await bob.claim().first)
    #expect(again.task == second && again.token.epoch == Epoch(0xF))
    try await bob.complete(again.token, writes: [write])
    #expect(try await restored.state.read("out")?.value == 2)
  }

  @Test("§10.1 a command that is sent again after a restore gets the answer that it got before it")
  func repeatedAfterRestore() async throws {
    func id(_ number: UInt64) -> CommandID { CommandID(high: 7, low: number) }
    let question = try await alice.questions.ask(Question("May I?")).id
    func answers(of swarm: Swarm) async throws -> [AnyHashable] {
      let (bob, kim) = (try await swarm.join(as: "bob"), try await swarm.join(as: "kim"))
      var plan = TaskPlan()
      for payload: StateValue in ["taken", "claimed"] { plan.add(TaskSpecification(payload: payload)) }
      let tasks = try await bob.tasks.add(plan, id: id(1))
      return [
        tasks, try await bob.tasks.claim(tasks[0], id: id(2)), try await bob.tasks.claim(id: id(3)),
        try await kim.questions.answer(question, "yes", id: id(4)),
      ]
    }
    let first = try await answers(of: swarm)
    let copy = InMemoryStore(now: { [time = bench.time] in time.now }, newEpoch: { Epoch(0xF) })
    try await copy.delete(.default)
    _ = try await copy.copy(.default, from: bench.memory)
    let restored = try await Swarm.open(in: copy)
    #expect(try await answers(of: restored) == first)
    let kim = try await restored.join(as: "kim")
    #expect(
      await swarmError { _ = try await kim.questions.answer(question, "no", id: id(4)) }
        == .refused(.idempotencyMismatch))
  }

  @Test("§9.2 agents of different speeds get their shares, and nothing starves")
  func fairness() async throws {
    let speeds = (0..<20).map { Int64(1 + $0 % 5) }
    for number in 0..<2_000 {
      _ = try await swarm.perform(
        Request(
          author: alice.agent,
          body: .task(
            .create(
              TaskSpecification(
                payload: .int(Int64(number)), priority: TaskPriority.allCases[number % 5])))))
    }
    var done = Array(repeating: 0, count: speeds.count)
    var free = Array(repeating: Int64(0), count: speeds.count)
    var left = 2_000
    let members = try await joinAll(speeds.count)
    while left > 0 {
      // Whoever is free next claims; a task takes as long as its agent is slow.
      let next = free.indices.min { (free[$0], $0) < (free[$1], $1) } ?? 0
      bench.time.now = max(bench.time.now, 1_700_000_000_000 + free[next])
      let lease = try #require(try await members[next].tasks.claim(lease: .seconds(3_600)).first)
      try await members[next].tasks.complete(lease.token)
      free[next] += 60 / speeds[next]
      done[next] += 1
      left -= 1
    }
    let total = speeds.reduce(0, +)
    for (index, count) in done.enumerated() {
      let share = 2_000 * Double(speeds[index]) / Double(total)
      #expect(abs(Double(count) - share) <= share / 10, "agent \(index) of speed \(speeds[index]) did \(count)")
    }
    #expect(try await swarm.tasks.list(in: .ready).tasks.isEmpty)
  }

  private func joinAll(_ count: Int) async throws -> [SwarmMember] {
    var members: [SwarmMember] = []
    for number in 0..<count { members.append(try await swarm.join(as: "worker-\(number)")) }
    return members
  }

  @Test("§9 all of it goes to JSON and back as between a client and a hub; what is out of bounds is named")
  func overJSON() async throws {
    let connection = JSONConnection(swarm: swarm)
    let tasks = TaskAllocator(connection: connection, agent: bob.agent)
    let reader = TaskReader(connection: connection)
    let first = try await tasks.add(
      TaskSpecification(
        payload: ["do": "it"], priority: .high, notBefore: bench.time.now - 5, deadline: bench.time.now + 60_000))
    let lease = try #require(try await tasks.claim().first)
    try await tasks.fail(lease.token, reason: "no", after: .seconds(1))
    _ = try await reader.status(of: first)
    try await tasks.cancel(first)
    #expect(try await reader.list(in: .cancelled).tasks.count == 1)
    #expect(LeaseToken(lease.token.description) == lease.token)
    for text in ["", ".", "x.y", lease.token.description + ".", "\(first)"] { #expect(LeaseToken(text) == nil) }
    for (specification, field) in [
      (TaskSpecification(payload: 1, attempts: 0), "/max_attempts"),
      (TaskSpecification(payload: 1, requiredCapabilities: [""]), "/required_capabilities/0"),
      (TaskSpecification(payload: 1, dependencies: Array(repeating: first, count: 65)), "/depends_on"),
    ] {
      let error = await swarmError { try await tasks.add(specification) }
      guard case .invalid(field, _)? = error else { return #expect(Bool(false), "\(String(describing: error))") }
    }
    let lost = await swarmError { _ = try await tasks.claim(0) }
    guard case .invalid("/count", _)? = lost else { return #expect(Bool(false)) }
    let short = await swarmError { _ = try await tasks.claim(lease: .milliseconds(1)) }
    guard case .invalid("/lease_ms", _)? = short else { return #expect(Bool(false)) }
  }

  @Test("§9.1 whoever takes a task is told its title and its files, and finds them again when it catches up")
  func titlesAndFiles() async throws {
    try await bob.presence.register()
    var specification = TaskSpecification(payload: 1)
    (specification.title, specification.files) = ("one", [try FilePattern("src/*.swift")])
    try await alice.tasks.add(specification)
    let tasks = TaskAllocator(connection: JSONConnection(swarm: swarm), agent: bob.agent)
    let lease = try #require(try await tasks.claim().first)
    #expect(lease.title == "one" && lease.files == specification.files)
    let item = try #require(try await bob.presence.catchUp().items.first)
    #expect(item.content["title"] == "one" && item.content["files"] == ["src/*.swift"])
  }

  @Test("§9.3 of two completions at once that say different things the second is refused, not taken for done")
  func completedTwiceAtOnce() async throws {
    let task = try await alice.tasks.add(TaskSpecification(payload: 1))
    let token = try #require(try await bob.tasks.claim().first).token
    let entries = (1...2).map { number in
      Entry(
        author: bob.agent, id: CommandID(high: 7, low: UInt64(number)), requestHash: UInt64(number),
        command: .task(.complete(token, result: .int(Int64(number)), writes: [], messages: []), swarm.epoch))
    }
    let outcomes = try await swarm.submit(entries).map { try $0.get().outcome.result }
    #expect(outcomes == [.task(.completed(task, [])), .refused(.task(.wrongState(task, .completed)))])
  }
}
