import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Claims that wait for a task, and whoever waits for its end (rules §9.2, §9.4).
@Suite struct TaskWaitingTests {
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

  @Test("claims that wait are woken by a task, a lease that ends, and room; who came first is first; none asks again")
  func waiting() async throws {
    let clock = ManualClock()
    let (alice, bob) = (alice.tasks, bob.tasks)
    let first = Task { try await bob.claim(waiting: .seconds(60), clock: clock) }
    await clock.untilSleeping(1)
    let second = Task { try await alice.claim(waiting: .seconds(60), clock: clock) }
    await clock.untilSleeping(2)
    #expect(try await bench.entries().isEmpty)
    try await self.alice.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await first.value.first)
    #expect(try await bench.entries().count == 2, "one was woken")
    try await bob.release(lease.token)
    #expect(try await second.value.first?.task == lease.task)
    let third = Task { try await bob.claim(waiting: .seconds(5), clock: clock) }
    try await eventually { await !swarm.machine.waitQueues[.tasks].isEmpty }
    await clock.untilSleeping(1)
    clock.advance(by: .seconds(5))
    #expect(try await third.value.isEmpty, "the time is over")
    #expect(await swarm.machine.waitQueues[.tasks].isEmpty)
  }

  @Test("§7.4 who was declared failed while he waited gets nothing until he has spoken; what he held goes to others")
  func failedWhileWaiting() async throws {
    try await alice.presence.register(.init(heartbeatInterval: 600_000))
    try await bob.presence.register(.init(heartbeatInterval: 1_000))
    let (bobs, mail) = (bob.tasks, bob.messages)
    let claiming = Task { try await bobs.claim(waiting: .seconds(60)) }
    let receiving = Task { try await mail.receive(waiting: .seconds(60)) }
    try await eventually { await !swarm.machine.waitQueues[.tasks].isEmpty }
    try await eventually { await !swarm.machine.waitQueues[.mail(bob.agent)].isEmpty }
    bench.monotonic.now += 1_500
    await swarm.accuse(bob.agent)
    try await swarm.until(writing: false)
    #expect(await swarm.machine.core.roster[bob.agent]?.failure != nil)
    let task = try await alice.tasks.add(TaskSpecification(payload: 1))
    try await alice.messages.send(to: "bob", "are you there?")
    #expect(try await swarm.tasks.status(of: task)?.record.state == .ready)
    #expect(try await bob.messages.peek().messages.map(\.delivery) == [0])
    _ = try await bob.presence.heartbeat()
    #expect(try await claiming.value.first?.task == task)
    #expect(try await receiving.value.map(\.body) == ["are you there?"])
  }

  @Test("§9.4 who waits gets a task whose lease runs out although nobody writes; also one that was claimed since")
  func waitingForExpiry() async throws {
    let clock = ManualClock()
    let (alice, bob) = (alice.tasks, bob.tasks)
    let waiting = Task { try await bob.claim(waiting: .seconds(60), clock: clock) }
    await clock.untilSleeping(1)
    try await eventually { await !swarm.machine.waitQueues[.tasks].isEmpty }
    let carol = try await swarm.join(as: "carol").tasks
    try await swarm.join(as: "carol").presence.register(.init(capabilities: ["x"]))
    try await alice.add(TaskSpecification(payload: 1, requiredCapabilities: ["x"]))
    #expect(try await carol.claim(lease: .seconds(5)).count == 1)
    try await self.bob.presence.register(.init(capabilities: ["x"]))
    await clock.untilSleeping(2)
    bench.time.now += 5_000
    clock.advance(by: .seconds(5))
    #expect(try await waiting.value.first?.attempt == 2)
    #expect(await !swarm.alarm.isSet)
  }

  @Test("§9.4 who waits for a task's end is told when its time is over although nobody writes")
  func waitingForDeadline() async throws {
    let clock = ManualClock()
    let swarm = try await bench.open { $0.clock = clock }
    let task = try await swarm.join(as: "alice").tasks.add(
      TaskSpecification(payload: 1, deadline: bench.time.now + 1_000))
    let waiting = Task { try await swarm.tasks.status(of: task, waiting: .seconds(60)) }
    try await eventually { await swarm.machine.waitQueues.count > 0 }
    try #require(await swarm.alarm.isSet)
    await clock.untilSleeping()
    bench.time.now += 1_000
    clock.advance(by: .seconds(1))
    #expect(try await waiting.value?.record.state == .dead)
  }

  @Test("§9.4 one entry lets time pass for who waits, however long the journal takes for it")
  func slowJournal() async throws {
    let clock = ManualClock()
    let swarm = try await bench.open { $0.clock = clock }
    let task = try await swarm.join(as: "alice").tasks.add(
      TaskSpecification(payload: 1, deadline: bench.time.now + 1_000))
    let waiting = Task { try await swarm.tasks.status(of: task, waiting: .seconds(60)) }
    try await eventually { await swarm.machine.waitQueues.count > 0 }
    await clock.untilSleeping()
    let gate = bench.journal.appendGate
    gate.close()
    bench.time.now += 1_000
    clock.advance(by: .seconds(1))
    try await eventually { gate.heldCount != 0 }
    #expect(await !swarm.alarm.isSet, "it would ring for what is being written")
    gate.open()
    #expect(try await waiting.value?.record.state == .dead)
    #expect(try await bench.entries().count == 2)
  }

  @Test("§9.13 who waits gets a task whose vote is approved when its time is over, although nobody writes")
  func waitingForApproval() async throws {
    let clock = ManualClock()
    for member in [alice, bob] { try await member.presence.register() }
    let rule = VotingRule.quorum(.simple, participation: try #require(Threshold(0, of: 1)))
    let vote = try await alice.consensus.propose(ProposalSpecification("merge?", rule: rule, timeout: .seconds(2)))
    try await alice.consensus.vote(.for, on: vote)
    var task = TaskSpecification(payload: 1)
    task.approval = vote
    try await alice.tasks.add(task)
    let tasks = bob.tasks
    let waiting = Task { try await tasks.claim(waiting: .seconds(60), clock: clock) }
    try await eventually { await !swarm.machine.waitQueues[.tasks].isEmpty }
    try #require(await swarm.alarm.isSet)
    await clock.untilSleeping(2)
    bench.time.now += 2_000
    clock.advance(by: .seconds(2))
    #expect(try await waiting.value.count == 1)
  }

  @Test("who waits for a task's end is told when it has ended, and a closing swarm sends everybody away")
  func waitingForEnd() async throws {
    let task = try await alice.tasks.add(TaskSpecification(payload: 1))
    let tasks = swarm.tasks
    let waiter = Task { try await tasks.status(of: task, waiting: .seconds(60)) }
    try await eventually { await swarm.machine.waitQueues.count > 0 }
    let lease = try #require(try await bob.tasks.claim().first)
    try await bob.tasks.complete(lease.token, result: 7)
    #expect(try await waiter.value?.record.result == 7)
    let bob = bob.tasks
    let claim = Task { try await bob.claim(waiting: .seconds(60)) }
    try await eventually { await !swarm.machine.waitQueues[.tasks].isEmpty }
    try await swarm.close()
    let error = await swarmError { _ = try await claim.value }
    #expect(error == .closed)
  }

  @Test("§9.2 who can do what is left is woken, though others were woken in his place")
  func wokenInPlaceOfAnother() async throws {
    let zoe = try await swarm.join(as: "zoe")
    try await zoe.presence.register(.init(capabilities: ["b"]))
    var claims: [Task<[Lease], any Error>] = []
    for (number, member) in [alice, bob, zoe].enumerated() {
      let tasks = member.tasks
      claims.append(Task { try await tasks.claim(waiting: .seconds(60)) })
      try await eventually { await swarm.machine.waitQueues[.tasks].count > number }
    }
    var plan = TaskPlan()
    plan.add(TaskSpecification(payload: "for anybody"))
    plan.add(TaskSpecification(payload: "for zoe", requiredCapabilities: ["b"]))
    let author = try await swarm.join(as: "author")
    _ = try await author.tasks.add(plan)
    #expect(try await claims[2].value.map(\.payload) == ["for zoe"])
    for claim in claims { claim.cancel() }
  }
}
