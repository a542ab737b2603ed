import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What offline replicas remove or delete, while writes before that are on their way to the swarm or to others (rule §5.6).
@Suite(.patience) struct ReplicaRemovalTests {
  @Test("§5.6 what is deleted while an exchange is under way stays deleted, and goes along (seed 355)")
  func deletedMeanwhile() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let alice = try await bench.replica("alice")
    try await alice.increment("c", by: 5)
    try await alice.add("x", to: "s")
    let line = InterruptedConnection(swarm: swarm) {
      try? await alice.delete("c")
      try? await alice.remove("x", from: "s")
    }
    try await alice.exchange(with: line)
    #expect(try await alice.values == [StateKey("s"): []])
    #expect(try await alice.values == swarm.values())
  }

  @Test("§5.6 what is removed while changes are on their way stays removed, also for an agent that never stops writing")
  func removedInEveryRound() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let alice = try await bench.replica("alice")
    try await alice.add(0, to: "s")
    try await alice.increment("c", by: 5)
    let line = InterruptedConnection(swarm: swarm) {
      guard case .array(let shown)? = try? await alice.value("s"), case .int(let last)? = shown.last else { return }
      try? await alice.remove(.int(last), from: "s")
      try? await alice.add(.int(last + 1), to: "s")
      try? await alice.delete("c")
      try? await alice.increment("c", by: 5)
    }
    try await alice.exchange(with: line)
    #expect(await alice.unsentCount > 0)
    let shown = await alice.values
    #expect(shown[try StateKey("c")] == 5)
    guard case .array(let elements)? = shown[try StateKey("s")] else {
      Issue.record("the set is gone")
      return
    }
    #expect(elements.count == 1)
    try await alice.exchange(with: swarm)
    #expect(try await swarm.values() == shown)
  }

  @Test("§5.6 what is removed after a broken exchange stays removed when another replica has it from the swarm")
  func removedAfterABrokenExchange() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let alice = try await bench.replica("alice")
    let bob = try await bench.replica("bob")
    try await alice.perform([
      WriteRequest(try StateKey("c"), .operations([.increment(5)])),
      WriteRequest(try StateKey("m"), .operations([.put(field: "f", 1), .put(field: "g", 2)])),
      WriteRequest(try StateKey("s"), .operations([.add("x"), .add("y")])),
    ])
    await #expect(throws: ReplicaError.self) { try await alice.exchange(with: LossyConnection(swarm)) }
    try await alice.delete("c")
    try await alice.delete("m")
    try await alice.remove("x", from: "s")
    try await bob.exchange(with: swarm)
    try await alice.exchange(with: bob)
    for replica in [alice, bob] { #expect(try await replica.values == [StateKey("s"): ["y"]]) }
    try await alice.set("c", to: 10, type: .counter)
    for replica in [alice, bob] { try await replica.exchange(with: swarm) }
    #expect(try await swarm.values() == [StateKey("c"): 10, StateKey("s"): ["y"]])
    for replica in [alice, bob] { #expect(try await replica.values == swarm.values()) }
  }

  @Test("§5.6 a counter that was deleted after a broken exchange is shown if others have counted, since it will stay")
  func deletedWhileOthersCount() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    try await swarm.join(as: "bob").state.increment("c", by: 1)
    let alice = try await bench.replica("alice")
    let carol = try await bench.replica("carol")
    try await alice.increment("c", by: 5)
    await #expect(throws: ReplicaError.self) { try await alice.exchange(with: LossyConnection(swarm)) }
    try await alice.delete("c")
    try await carol.exchange(with: swarm)
    try await alice.exchange(with: carol)
    for replica in [alice, carol] { #expect(try await replica.value("c") == 6) }
    try await alice.set("c", to: 10, type: .counter)
    try await alice.exchange(with: swarm)
    #expect(try await swarm.value("c") == 10)
  }

  @Test("§5.6 an offline deletion does not hide what its agent had written elsewhere before, and it will spare")
  func deletedHereWrittenThere() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    try await swarm.join(as: "alice").state.add("y", to: "s")
    bench.time.now += 10
    let alice = try await bench.replica("alice")
    let carol = try await bench.replica("carol")
    try await alice.add("x", to: "s")
    try await alice.delete("s")
    try await carol.exchange(with: swarm)
    try await alice.exchange(with: carol)
    for replica in [alice, carol] { #expect(try await replica.value("s") == ["y"]) }
    try await alice.exchange(with: swarm)
    #expect(try await swarm.value("s") == ["y"])
  }

  @Test("§5.6 a removal of what another replica wrote hides it, also when the swarm has it first")
  func removedBeforeItWasSent() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let alice = try await bench.replica("alice")
    let bob = try await bench.replica("bob")
    let carol = try await bench.replica("carol")
    try await alice.add("x", to: "s")
    try await bob.exchange(with: alice)
    try await bob.remove("x", from: "s")
    for replica in [alice, carol] { try await replica.exchange(with: swarm) }
    try await bob.exchange(with: carol)
    for replica in [bob, carol] { #expect(try await replica.value("s") == []) }
    try await bob.exchange(with: swarm)
    #expect(try await swarm.value("s") == [])
  }

  @Test("§5.6 a key that was deleted here, and that others have emptied meanwhile, is not shown (seed 83926)")
  func deletedAndEmptied() async throws {
    let bench = try await ReplicaBench()
    let swarm = try await bench.swarmBench.open()
    let dave = try await swarm.join(as: "dave")
    try await dave.state.put(1, field: "f", in: "m")
    let alice = try await bench.replica("alice")
    let bob = try await bench.replica("bob")
    try await alice.exchange(with: swarm)
    try await alice.delete("m")
    try await dave.state.removeField("f", from: "m")
    try await bob.exchange(with: swarm)
    try await alice.exchange(with: bob)
    #expect(try await alice.value("m") == nil)
    try await alice.exchange(with: swarm)
    #expect(try await swarm.value("m") == nil)
  }

  @Test("§5.6 what one of two replicas removed that meet is gone at both, also what the other has still to send")
  func removedBeforeTheOtherSentIt() async throws {
    let bench = try await ReplicaBench()
    let store = InMemoryReplicaStore()
    let alice = try await bench.replica("alice", in: store)
    let bob = try await bench.replica("bob")
    try await alice.set("tags", to: ["x", "y"], type: .set)
    try await alice.set("m", to: ["f": 1, "g": 2], type: .map)
    try await alice.set("note", to: "hi")
    try await alice.increment("n", by: 5)
    try await alice.exchange(with: bob)
    try await bob.remove("x", from: "tags")
    try await bob.set("m", to: ["g": 2], replacing: true)
    for key in ["note", "n"] { try await bob.delete(key) }
    try await alice.exchange(with: bob)
    let left: [StateKey: StateValue] = try [StateKey("m"): ["g": 2], StateKey("tags"): ["y"]]
    let reopened = try await bench.replica("alice", in: InMemoryReplicaStore(copying: store))
    for replica in [alice, bob, reopened] { #expect(await replica.values == left) }
    let swarm = try await bench.swarmBench.open()
    for replica in [alice, bob, alice] { try await replica.exchange(with: swarm) }
    #expect(try await alice.values == swarm.values())
    for (key, value) in left { #expect(try await alice.value(key.name.string) == value) }
    #expect(try await alice.value("note") == nil)
  }

  @Test(
    "§5.6 two of three replicas that meet show the same, whatever they have written and removed",
    arguments: sample(0..<80))
  func sameAfterEachMeeting(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    let bench = try await ReplicaBench()
    let names = ["alice", "bob", "carol"]
    let stores = names.map { _ in InMemoryReplicaStore() }
    var replicas: [Replica] = []
    for (name, store) in zip(names, stores) { replicas.append(try await bench.replica(name, in: store)) }
    for _ in 0..<60 {
      bench.time.now += Int64(random.below(50))
      let index = random.below(replicas.count)
      let replica = replicas[index]
      let element = StateValue.int(Int64(random.below(3)))
      let field = "f\(random.below(3))"
      switch random.below(12) {
      case 0: try await replica.increment("c", by: 1)
      case 1, 2: try await replica.add(element, to: "s")
      case 3: try await replica.remove(element, from: "s")
      case 4, 5: try await replica.put(element, field: field, in: "m")
      case 6: try await replica.removeField(field, from: "m")
      case 7: try await replica.set("m", to: ["f0": element], replacing: true, type: .map)
      case 8: try await replica.set("r", to: element)
      case 9: try await replica.delete(["c", "s", "m", "r"][random.below(4)])
      case 10: replicas[index] = try await bench.replica(names[index], in: stores[index])
      default:
        let other = replicas[(index + 1 + random.below(2)) % 3]
        try await replica.exchange(with: other)
        #expect(await replica.values == other.values)
      }
    }
  }
}
