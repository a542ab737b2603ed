import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Rewinds of what a swarm did before it was restored, moved or imported.
@Suite(.patience) struct RestoredRewindTests {
  let bench: SwarmBench
  let swarm: Swarm
  let alice: SwarmMember
  let bob: SwarmMember
  let carol: SwarmMember
  let rewind: RewindRequest

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    alice = try await swarm.join(as: "alice")
    bob = try await swarm.join(as: "bob")
    carol = try await swarm.join(as: "carol")
    rewind = RewindRequest(.agent(alice.agent, since: .revision(0)))
  }

  @Test("§4.3 §6.2 what a replica removed before a restore stays removed in a rewind after it")
  func removalsBeforeARestore() async throws {
    var replica = try ScriptedReplica("dave")
    try await bob.state.add("x", to: "s")
    replica.cursor = try await swarm.status().cursor
    try replica.write("s", .remove("x"))
    try await replica.upload(to: swarm)
    try await alice.state.add("bad", to: "s")
    let time = bench.time
    let copy = InMemoryStore(now: { time.now }, newEpoch: { Epoch(0xF) })
    try await copy.delete(.default)
    _ = try await copy.copy(.default, from: bench.memory)
    let restored = try await Swarm.open(in: copy)
    #expect(try await restored.value("s") == ["bad"])
    try await restored.join(as: "carol").state.rewind(rewind)
    #expect(try await restored.value("s") == [])
  }

  @Test("§6.2 §10.1 what was rewound stays so in a restored swarm; one that an earlier version restored stays as it is")
  func rewoundBeforeARestore() async throws {
    for agent in [bob, alice] {
      try await agent.state.set("r", to: .string(agent.agent.name))
      try await agent.state.put(.string(agent.agent.name), field: "f", in: "m")
    }
    try await alice.state.add("bad", to: "s")
    try await carol.state.rewind(rewind)
    func values(_ swarm: Swarm) async throws -> [StateValue?] {
      var values: [StateValue?] = []
      for key in ["r", "m", "s"] { values.append(try await swarm.value(key)) }
      return values
    }
    #expect(try await values(swarm) == ["bob", ["f": "bob"], nil])
    var store: any JournalStore = bench.memory
    let time = bench.time
    for epoch in 1...2 {
      let copy = InMemoryStore(now: { time.now }, newEpoch: { Epoch(UInt64(epoch) << 8) })
      try await copy.delete(.default)
      _ = try await copy.copy(.default, from: store)
      #expect(try await values(try await Swarm.open(in: copy)) == values(swarm))
      store = copy
    }
    let old = InMemoryStore(now: { time.now }, newEpoch: { Epoch(0xF) })
    try await old.delete(.default)
    _ = try await old.restore(
      .default, checkpoint: nil, entries: Pages(try await bench.entries()), after: [PastEpoch(swarm.epoch, last: 99)])
    #expect(try await swarm.value("r") != Swarm.open(in: old).value("r"))
  }
}
