import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What a client is told that repeats a write, because its answer was lost.
@Suite(.patience) struct LatestWritesTests {
  let id = CommandID(high: 3, low: 3)

  @Test(
    "a repeated write is told what it left, though others wrote since, and nobody reads the journal for it",
    arguments: [false, true])
  func repeatedWrite(isAfterAKill: Bool) async throws {
    let bench = try await SwarmBench()
    var swarm = try await bench.open()
    let first = try await swarm.join(as: "alice").state.apply(.increment(5), to: "c", id: id)
    #expect(first.value == 5)
    try await swarm.join(as: "bob").state.increment("c")
    if isAfterAKill { swarm = try await bench.open() }
    bench.journal.willFailReads(.failed("somebody reads the past"))
    #expect(try await swarm.join(as: "alice").state.apply(.increment(5), to: "c", id: id) == first)
    #expect(try await swarm.value("c") == 6)
  }

  @Test("where a repeated write left a large value, the journal is asked")
  func largeValue() async throws {
    let swarm = try await SwarmBench().open()
    let alice = try await swarm.join(as: "alice")
    let write = WriteRequest(try StateKey("r"), .value(StateValue(String(repeating: "x", count: 5_000))))
    let first = try await alice.state.apply(write, id: id)
    try await swarm.join(as: "bob").state.set("r", to: 1)
    #expect(try await alice.state.apply(write, id: id) == first)
  }

  @Test("§4.2 nothing is kept of a key with siblings: each may be as large as a value")
  func siblings() async throws {
    let swarm = try await SwarmBench().open()
    let (alice, bob) = (try await swarm.join(as: "alice"), try await swarm.join(as: "bob"))
    for member in [alice, bob] {
      let write = WriteRequest(
        try StateKey("r"), .value(StateValue(member.agent.description)), base: .revision(0), strategy: .vector)
      _ = try await member.state.apply(write)
    }
    #expect(try await swarm.state.read("r")?.siblings == ["alice"])
    let kept = await swarm.machine.latestWrites
    #expect(kept.answers(to: alice.agent, at: 1) != nil && kept.answers(to: bob.agent, at: 2) == nil)
  }

  @Test("busy agents push nothing of others out, and nothing is kept from before the horizon")
  func bounds() throws {
    let (alice, bob) = (try AgentID("alice"), try AgentID("bob"))
    let writes = LatestWrites()
    writes.note([.value(nil)], to: alice, at: 1)
    for revision in 2...1_000 { writes.note([.value(nil)], to: bob, at: Revision(revision)) }
    #expect(writes.answers(to: alice, at: 1) == [.value(nil)])
    #expect(writes.answers(to: bob, at: 2) == nil)
    writes.forget(upTo: 999)
    #expect(writes.answers(to: alice, at: 1) == nil)
    #expect(writes.answers(to: bob, at: 1_000) == [.value(nil)])
  }
}
