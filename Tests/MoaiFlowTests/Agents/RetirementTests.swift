import MoaiCRDT
import Testing

@testable import MoaiFlow

@Suite struct RetirementTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let boss: SwarmMember
  private let worker: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    boss = try await swarm.join(as: "boss")
    worker = try await swarm.join(as: "worker")
  }

  /// Advances both clocks in steps, so that the swarm does not take the time for an outage.
  private func pass(seconds: Int) async throws {
    for _ in 0..<seconds {
      bench.monotonic.now += 1_000
      bench.time.now += 1_000
      await swarm.superviseAgents(now: bench.time.now)
      try await swarm.until(writing: false)
    }
  }

  private func assignTask() async throws -> TaskID {
    var specification = TaskSpecification(payload: 1)
    specification.agent = worker.agent
    return try await boss.tasks.add(specification)
  }

  private func retire(afterMilliseconds limit: Int64) async throws {
    var limits = SwarmLimits()
    limits.retireAfterMilliseconds = limit
    _ = try await swarm.replaceSettings(SwarmSettings(limits: limits))
  }

  @Test(
    "§7.8 only an ephemeral agent's tasks become free when it leaves or fails", arguments: [false, true], [false, true])
  func assignedTasks(isEphemeral: Bool, fails: Bool) async throws {
    try await worker.presence.register(
      .init(heartbeatInterval: 1_000, metadata: isEphemeral ? AgentProfile.ephemeralMetadata : nil))
    let task = try await assignTask()
    if fails { try await pass(seconds: 5) } else { try await worker.presence.unregister() }
    #expect(try await boss.tasks.claim().map(\.task) == (isEphemeral ? [task] : []))
  }

  @Test("§7.8 an agent that stays failed is unregistered, and its tasks become free")
  func retirement() async throws {
    try await retire(afterMilliseconds: 60_000)
    try await worker.presence.register(.init(heartbeatInterval: 1_000))
    let task = try await assignTask()
    try await pass(seconds: 55)
    #expect(try await swarm.agents.status(of: "worker")?.standing.health == .failed)
    try await pass(seconds: 75)
    #expect(try await swarm.agents.status(of: "worker") == nil)
    #expect(try await boss.tasks.claim().map(\.task) == [task])
  }

  @Test("§7.8 a retirement entry has no effect on an agent that has returned")
  func returnedAgent() throws {
    var harness = CoreHarness()
    harness.apply(.agent(.register(worker.agent, .init())), by: "worker")
    harness.apply(.agent(.fail(worker.agent, incarnation: 1, lastSign: nil)), by: "journal")
    harness.now += 2 * 86_400_000
    harness.apply(.agent(.recover(worker.agent, incarnation: 1)), by: "journal")
    harness.apply(.agent(.unregister(worker.agent)), by: "journal")
    #expect(harness.core.roster[worker.agent] != nil)
  }

  @Test("§7.8 the mailbox of an agent that has left is discarded after seven days")
  func departedMailbox() throws {
    var harness = CoreHarness()
    harness.apply(.agent(.register(worker.agent, .init())), by: "worker")
    harness.apply(.message(.send([OutgoingMessage(to: .agent(worker.agent), 1)]), harness.core.epoch), by: "boss")
    harness.apply(.agent(.unregister(worker.agent)), by: "worker")
    #expect(harness.core.agentsDueForRetirement(at: harness.now + 6 * 86_400_000).isEmpty)
    harness.now += 7 * 86_400_000
    #expect(harness.core.agentsDueForRetirement(at: harness.now) == [worker.agent])
    harness.apply(.agent(.unregister(worker.agent)), by: "journal")
    #expect(harness.core.mail.boxes[worker.agent] == nil)
    #expect(harness.replayed().fingerprint == harness.core.fingerprint)
  }
}
