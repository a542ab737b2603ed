import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

/// Whom entries wake of those that wait in a swarm.
@Suite struct WaitQueuesTests {
  @Test("callers are woken in the order in which they came, whoever has left between them")
  func order() {
    let woken = Mutex<[Int]>([])
    var (queues, random) = (WaitQueues(), SplitMix64(seed: 1))
    var (waiting, arrivals): ([Int], Int) = ([], 0)
    for _ in 0..<3_000 {
      if waiting.isEmpty || random.below(9) < 5 {
        let number = arrivals
        arrivals += 1
        let note: @Sendable () -> Bool = {
          woken.withLock { $0.append(number) }
          return true
        }
        waiting.append(queues.enter(.tasks, wake: note, end: { _ in }, isReady: { _, _ in true }))
      } else {
        queues.leave(waiting.remove(at: random.below(waiting.count)), from: .tasks)
      }
    }
    queues.leave(-1, from: .tasks)
    queues.wake(at: .tasks)
    #expect(woken.withLock { $0 } == waiting && queues.count == waiting.count && waiting.count > 100)
    for number in waiting { queues.leave(number, from: .tasks) }
    #expect(queues.count == 0 && !queues.dependsOnTime)
  }

  @Test("§5.8 who waits for anything is woken by what may be news to it, and not by leases, acknowledgements and ticks")
  func newsOnly() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let (alice, bob) = (try await swarm.join(as: "alice"), try await swarm.join(as: "bob"))
    for member in [alice, bob] { try await member.presence.register() }
    try await alice.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await alice.tasks.claim().first)
    try await alice.messages.send(to: "bob", "hello")

    let woken = Mutex<[AgentID]>([])
    for agent in [alice.agent, bob.agent] {
      await swarm.waitForAnything(as: agent) { woken.withLock { $0.append(agent) } }
    }
    func expectWoken(_ agents: [AgentID], by what: String, _ work: () async throws -> Void) async throws {
      woken.withLock { $0 = [] }
      try await work()
      #expect(woken.withLock { $0 } == agents, "\(what)")
    }
    try await expectWoken([], by: "a lease that is renewed") { _ = try await alice.tasks.renew(lease.token) }
    try await expectWoken([], by: "a key") { try await alice.state.increment("n") }
    try await expectWoken([], by: "a tick") { await swarm.letTimePass() }
    var mail: [Message] = []
    try await expectWoken([bob.agent], by: "mail that is taken") { mail = try await bob.messages.receive() }
    try await expectWoken([], by: "an acknowledgement") { _ = try await bob.messages.acknowledge(mail.map(\.id)) }
    let both = [alice.agent, bob.agent]
    try await expectWoken(both, by: "mail") { try await alice.messages.send(to: "bob", "again") }
    try await expectWoken(both, by: "a vote") { try await alice.consensus.propose(ProposalSpecification("?")) }
    try await expectWoken(both, by: "the end of a task") { try await alice.tasks.complete(lease.token) }
  }
}

extension Swarm {
  fileprivate func letTimePass() async { _ = await submit(step { $0.entry(.journal(.tick)) }) }

  /// Has somebody wait for whatever concerns an agent, who notes when he is woken and waits on.
  func waitForAnything(as agent: AgentID, _ note: @escaping @Sendable () -> Void) {
    _ = step { machine in
      machine.waitQueues.enter(
        .concerns(keys: false), for: agent,
        wake: {
          note()
          return true
        }, end: { _ in }, isReady: { _, _ in true })
    }
  }
}
