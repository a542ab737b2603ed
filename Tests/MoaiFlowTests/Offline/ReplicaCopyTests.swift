import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Offline replicas whose files were copied, or set back to an old copy (rule §5.6).
@Suite(.patience) struct ReplicaCopyTests {
  @Test("§5.6 a copied folder is noticed: the second copy goes on under a new id, and no write is lost or doubled")
  func forks() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    try await alice.increment("c", by: 1)
    try await alice.exchange(with: swarm)
    try await alice.increment("c", by: 10)
    let copy = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    try await alice.increment("c", by: 100)
    try await copy.increment("c", by: 1_000)
    try await copy.increment("c", by: 10_000)
    try await alice.exchange(with: swarm)
    let report = try await copy.exchange(with: swarm)
    #expect(report.renumberings.map(\.reason) == [.forked])
    #expect(try await swarm.value("c") == 11_111, "the write that both copies have counts once")
    try await alice.exchange(with: swarm)
    #expect(try await alice.value("c") == 11_111)
    #expect(try await copy.value("c") == 11_111)
    #expect(await alice.id != copy.id)
  }

  @Test("§5.6 copies that meet are told what to do, and meet when they have done it")
  func copiesMeet() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    let copy = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    try await alice.increment("c", by: 1)
    try await copy.increment("c", by: 10)
    let error = await #expect(throws: ReplicaError.self) { try await alice.exchange(with: copy) }
    #expect(error?.description.contains("sync both copies with the swarm") == true)
    for replica in [alice, copy] { try await replica.exchange(with: swarm) }
    try await alice.exchange(with: copy)
    for replica in [alice, copy] { #expect(try await replica.value("c") == 11) }
  }

  @Test("§5.6 an old copy of the folder that comes back sends nothing again")
  func oldCopy() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    for _ in 0..<3 { try await alice.increment("c", by: 1) }
    let old = InMemoryReplicaStore(copying: store)
    for _ in 0..<3 { try await alice.increment("c", by: 1) }
    try await alice.exchange(with: swarm)
    let restored = try await bench.replica("alice", in: old)
    let report = try await restored.exchange(with: swarm)
    #expect(report.sent == 0)
    #expect(try await swarm.value("c") == 6)
    try await restored.increment("c", by: 1)
    try await restored.exchange(with: swarm)
    #expect(try await swarm.value("c") == 7)
    #expect(try await restored.value("c") == 7)
  }

  @Test("§5.6 an old copy from before a new id was taken numbers the same writes alike: they count once")
  func oldCopyOfAFork() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    let fork = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    try await fork.increment("c", by: 1)
    try await fork.exchange(with: swarm)
    try await alice.increment("c", by: 10)
    let old = InMemoryReplicaStore(copying: store)
    #expect(try await alice.exchange(with: swarm).renumberings.map(\.reason) == [.forked])
    let again = try await bench.replica("alice", in: old)
    try await again.exchange(with: swarm)
    try await alice.exchange(with: swarm)
    #expect(try await swarm.value("c") == 11)
    #expect(try await alice.value("c") == 11)
  }

  @Test("§5.6 what is numbered anew has still seen what the replica wrote before: a removal removes it")
  func seenAcrossIDs() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    try await alice.add("x", to: "s")
    let copy = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    try await alice.add("y", to: "s")
    try await alice.exchange(with: swarm)
    try await copy.remove("x", from: "s")
    #expect(try await copy.exchange(with: swarm).renumberings.map(\.reason) == [.forked])
    #expect(try await swarm.value("s") == ["y"])
    #expect(try await copy.value("s") == ["y"])
  }

  @Test("§4.3 a copy does not claim to have seen what the other one wrote under the id that both had")
  func unseenAcrossCopies() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    try await alice.add("first", to: "other")
    try await alice.exchange(with: swarm)
    let copy = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    try await alice.put(1, field: "f", in: "m")
    try await alice.exchange(with: swarm)
    try await copy.add("a", to: "other")
    try await copy.add("b", to: "other")
    let broken = LossyConnection(swarm)
    await #expect(throws: ReplicaError.self) { try await copy.exchange(with: broken) }
    try await copy.removeField("f", from: "m")
    try await copy.put(2, field: "g", in: "m")
    try await copy.exchange(with: swarm)
    #expect(try await swarm.value("m") == ["f": 1, "g": 2])
  }

  @Test(
    "§5.6 what two copies have counts once, also where a restore has forgotten why one took a new id (seed 32812)",
    arguments: [false, true])
  func copiesOfARestoredSwarm(isNewIDFirst: Bool) async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    let other = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    try await other.increment("c", by: 100)
    try await other.exchange(with: swarm)
    try await alice.increment("c", by: 1)
    let copies = InMemoryReplicaStore(copying: store)
    #expect(try await alice.exchange(with: swarm).renumberings.map(\.reason) == [.forked])
    try await alice.increment("c", by: 1_000)
    // What the writes were called is stored with them.
    let again = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    let copy = try await bench.replica("alice", in: copies)
    try await copy.increment("c", by: 10)
    let restored = try await SwarmBench(epoch: 0xF).open()
    for replica in isNewIDFirst ? [again, copy] : [copy, again] { try await replica.exchange(with: restored) }
    #expect(try await restored.value("c") == 1_011)
    for replica in [copy, again] {
      try await replica.exchange(with: restored)
      #expect(try await replica.value("c") == 1_011)
    }
  }

  @Test("§5.6 what a copy gave up with the id that both had is not gone where the other one goes on under it")
  func givenUpByACopy() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    try await alice.add("a", to: "s")
    try await alice.exchange(with: swarm)
    let copy = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    try await alice.add("sent", to: "s")
    try await alice.exchange(with: swarm)
    try await alice.add("unsent", to: "s")
    for element in ["b", "c"] as [StateValue] { try await copy.add(element, to: "s") }
    let cut = InterruptedConnection(swarm: swarm) { () throws(SwarmError) in throw .busy }
    await #expect(throws: ReplicaError.swarm(.busy)) { try await copy.exchange(with: cut) }
    #expect(await copy.id != alice.id)
    try await copy.exchange(with: alice)
    #expect(try await alice.value("s") == ["a", "b", "c", "sent", "unsent"])
    for replica in [copy, alice, copy] { try await replica.exchange(with: swarm) }
    for replica in [copy, alice] { #expect(try await replica.value("s") == ["a", "b", "c", "sent", "unsent"]) }
  }
}
