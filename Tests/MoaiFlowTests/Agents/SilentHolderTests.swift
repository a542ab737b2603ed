import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What becomes of tasks whose holders are silent (rules §7.6, §7.7).
@Suite struct SilentHolderTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let cat: SwarmMember
  private let ann: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    cat = try await swarm.join(as: "cat")
    ann = try await swarm.join(as: "ann")
    for member in [cat, ann] { try await member.presence.register(.init(heartbeatInterval: 3_600_000)) }
    try await ann.tasks.add(TaskSpecification(payload: ["title": "report hours"]))
  }

  private func pass(_ seconds: Int64) async throws {
    for _ in 0..<seconds {
      bench.monotonic.now += 1_000
      bench.time.now += 1_000
      await swarm.superviseAgents(now: bench.time.now)
    }
    try await swarm.until(writing: false)
  }

  private func hasFailed(_ member: SwarmMember) async throws -> Bool {
    try await swarm.agents.status(of: "\(member.agent)")?.failure != nil
  }

  @Test("§7.6 a silent holder is asked when somebody finds nothing else to do; without an answer the task is another's")
  func asked() async throws {
    let stale = try #require(try await cat.tasks.claim(lease: .seconds(3_600)).first)
    try await pass(120)
    #expect(try await !hasFailed(cat), "nobody wants it")
    let (ann, before) = (ann.tasks, bench.monotonic.now)
    let waiting = Task { try await ann.claim(waiting: .seconds(600)) }
    try await eventually { await !swarm.machine.waitQueues[.tasks].isEmpty }
    try await pass(59)
    #expect(try await !hasFailed(cat), "it has a minute to answer")
    try await pass(3)
    let taken = try #require(try await waiting.value.first)
    #expect(taken.task == stale.task && bench.monotonic.now - before <= 62_000)
    let error = await swarmError { try await cat.tasks.complete(stale.token) }
    #expect(error == .refused(.task(.leaseLost(stale.task))))
  }

  @Test(
    "§7.6 a silent holder is asked, too, if others do not wait for a task, or wait for whatever comes",
    arguments: [true, false])
  func askedForThoseWhoDoNotWait(claims: Bool) async throws {
    let stale = try #require(try await cat.tasks.claim(lease: .seconds(3_600)).first)
    try await pass(100)
    if claims {
      #expect(try await ann.tasks.claim().isEmpty)
      try await pass(62)
    } else {
      let (presence, cursor) = (ann.presence, try await swarm.status().cursor)
      let waiting = Task { try await presence.concerns(since: cursor, waiting: .seconds(600)) }
      try await eventually { await !swarm.machine.waitQueues[.concerns(keys: false)].isEmpty }
      try await pass(62)
      #expect(try await waiting.value.kinds.contains(.task))
    }
    #expect(try await hasFailed(cat))
    #expect(try await ann.tasks.claim().first?.task == stale.task)
  }

  @Test("§7.6 nobody is asked for the sake of an agent that waits for an answer to go on with its own task")
  func waitingAtWork() async throws {
    try await ann.tasks.add(TaskSpecification(payload: 2))
    _ = try await cat.tasks.claim(lease: .seconds(3_600))
    _ = try await ann.tasks.claim(lease: .seconds(3_600))
    try await pass(100)
    let (presence, cursor) = (ann.presence, try await swarm.status().cursor)
    let waiting = Task { try await presence.concerns(since: cursor, waiting: .seconds(600)) }
    try await eventually { await !swarm.machine.waitQueues[.concerns(keys: false)].isEmpty }
    try await pass(100)
    #expect(try await !hasFailed(cat))
    waiting.cancel()
  }

  @Test("§7.6 any sign of life keeps what a holder has, and it is asked anew after another silence")
  func answers() async throws {
    let lease = try #require(try await cat.tasks.claim(lease: .seconds(3_600)).first)
    try await ann.tasks.add(TaskSpecification(payload: 2, dependencies: [lease.task]))
    try await pass(140)
    _ = try await cat.presence.heartbeat()
    try await pass(85)
    #expect(try await !hasFailed(cat))
    try await cat.tasks.complete(lease.token)
  }

  @Test("§7.6 who has announced that it is busy is not asked before that is over")
  func busy() async throws {
    _ = try await cat.tasks.claim(lease: .seconds(3_600))
    _ = try await cat.presence.heartbeat(Heartbeat(busyMilliseconds: 600_000))
    _ = try await ann.tasks.claim()
    try await pass(100)
    _ = try await ann.tasks.claim()
    try await pass(100)
    #expect(try await !hasFailed(cat))
  }

  @Test("§7.7 an agent whose client has left is waited for twenty seconds; one that comes back keeps everything")
  func leaves() async throws {
    let lease = try #require(try await cat.tasks.claim(lease: .seconds(3_600)).first)
    await swarm.connect(cat.agent)
    try await pass(60)
    await swarm.disconnect(cat.agent)
    try await pass(15)
    await swarm.connect(cat.agent)
    try await pass(60)
    #expect(try await !hasFailed(cat))
    await swarm.disconnect(cat.agent)
    try await pass(19)
    #expect(try await !hasFailed(cat))
    try await pass(2)
    #expect(try await hasFailed(cat))
    #expect(try await ann.tasks.claim().first?.task == lease.task)
    // It works on without such a connection.
    try await cat.state.increment("a")
    try await pass(60)
    #expect(try await !hasFailed(cat))
  }

  @Test("§7.3 §7.6 an agent that somebody vouches for is seen to be silent, and not declared failed for that")
  func vouched() async throws {
    try await cat.presence.register(.init(heartbeatInterval: 10_000))
    await swarm.vouch(for: cat.agent, milliseconds: 120_000)
    try await pass(31)
    #expect(try await swarm.agents.status(of: "cat")?.standing.health == .critical)
    try await pass(80)
    #expect(try await !hasFailed(cat))
    try await pass(12)
    #expect(try await hasFailed(cat))
  }

  @Test("who finds nothing to do is told why, and catching up names the silent and what they hold")
  func outlook() async throws {
    #expect(try await ann.tasks.outlook().ready == 1)
    let lease = try #require(try await cat.tasks.claim(lease: .seconds(3_600)).first)
    #expect(try await cat.tasks.outlook().description == "you hold the last task")
    for payload in 1...2 {
      try await ann.tasks.add(TaskSpecification(payload: .int(Int64(payload)), dependencies: [lease.task]))
    }
    try await pass(100)
    let outlook = try await ann.tasks.outlook()
    #expect(outlook.description == #"2 tasks wait for "report hours", which cat holds, silent for 1 min"#)
    let item = try #require(try await ann.presence.catchUp().items.first { $0.kind == .agent })
    #expect(item.content["change"] == "silent" && item.content["waiting_tasks"] == 2)
    #expect(item.content["holds"]?.arrayValue?.first?["title"] == "report hours")
    try await cat.tasks.complete(lease.token)
    for _ in 0..<2 { try await cat.tasks.complete(try #require(try await cat.tasks.claim().first).token) }
    #expect(try await ann.tasks.outlook().description == "all tasks have ended")
  }

  @Test("§5.5 many silent holders leave room for what is news, and catching up comes to its end")
  func roomForNews() async throws {
    for number in 0..<10 {
      let holder = try await swarm.join(as: "holder-\(number)")
      try await holder.presence.register(.init(heartbeatInterval: 3_600_000))
      for _ in 0..<8 {
        try await ann.tasks.add(
          TaskSpecification(payload: ["title": .string(UTF8String(String(repeating: "t", count: 100)))]))
      }
      _ = try await holder.tasks.claim(8, lease: .seconds(3_600))
    }
    try await pass(100)
    for number in 0..<20 {
      try await cat.state.set("k\(number)", to: .string(UTF8String(String(repeating: "v", count: 400))))
    }
    var page = try await ann.presence.catchUp(maxBytes: 4_096)
    var keys: Set<StateValue?> = []
    for _ in 0..<40 {
      #expect(page.items.contains { $0.content["change"] == "silent" })
      #expect(JSONWriter.bytes(page.json, style: .spaced).count <= 4_096)
      for item in page.items where item.kind == .state { keys.insert(item.content["state_key"]) }
      guard page.more else { break }
      page = try await ann.presence.catchUp(acknowledging: page.cursor, maxBytes: 4_096)
    }
    #expect(keys.count == 20 && !page.more)
  }

  @Test("an agent is told in numbers what waits for it")
  func notice() async throws {
    #expect(try await ann.presence.notice() == AgentNotice(messages: 0, votes: 0, tasks: 1))
    _ = try await cat.messages.send(to: "ann", "hello")
    _ = try await cat.consensus.propose(.init("large"))
    #expect(try await ann.presence.notice() == AgentNotice(messages: 1, votes: 1, tasks: 1))
    _ = try await ann.messages.receive()
    #expect(try await ann.presence.notice().messages == 0)
  }

  @Test("§7.6 a holder that does not get on, and says so all the time, keeps what it has")
  func stuck() async throws {
    try await cat.presence.register(.init(heartbeatInterval: 10_000))
    let lease = try #require(try await cat.tasks.claim(lease: .seconds(3_600)).first)
    let ann = ann.tasks
    let waiting = Task { try await ann.claim(waiting: .seconds(3_600)) }
    try await eventually { await !swarm.machine.waitQueues[.tasks].isEmpty }
    for _ in 0..<100 {
      try await pass(5)
      _ = try await cat.presence.heartbeat(Heartbeat(progress: "compiling"))
    }
    #expect(try await swarm.agents.status(of: "cat")?.standing.isStuck == true)
    #expect(try await !hasFailed(cat))
    try await cat.tasks.complete(lease.token)
    waiting.cancel()
  }
}
