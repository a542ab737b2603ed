import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What offline replicas remove of each other's writes, where the swarm gets the removal first (rule §5.6).
@Suite(.patience) struct EarlyRemovalTests {
  /// Alice has written, and Bob has met her.
  private func meeting() throws -> (alice: ScriptedReplica, bob: ScriptedReplica) {
    var (alice, bob) = (try ScriptedReplica("alice"), try ScriptedReplica("bob", id: 0xB))
    try alice.write("tags", .add("x"))
    try alice.write("tags", .add("y"))
    try alice.write("m", .put(field: "f", 1))
    try alice.write("note", .assign("hi"))
    try alice.write("n", .increment(5))
    bob.meet(alice)
    return (alice, bob)
  }

  @Test("§5.6 what was met and removed is gone, also when the swarm gets the removal before the write")
  func removalFirst() async throws {
    let swarm = try await SwarmBench().open()
    var (alice, bob) = try meeting()
    try bob.write("tags", .remove("x"))
    try bob.write("m", .removeField("f"))
    try bob.delete("note")
    try bob.delete("n")
    for replica in [bob, alice] { #expect(try await replica.upload(to: swarm).refused.isEmpty) }
    #expect(try await swarm.values() == [StateKey("tags"): ["y"]])
  }

  @Test("§4.8 a counter that was received from a peer and deleted is gone, also if the peer reconnects first")
  func counterFromPeer() async throws {
    let bench = try await SwarmBench()
    var swarm = try await bench.open()
    var (alice, bob) = try meeting()
    try bob.delete("n")
    try await alice.upload(to: swarm)
    // The checkpoint must remember whose increment it was.
    try await swarm.close()
    swarm = try await bench.open()
    try await bob.upload(to: swarm)
    #expect(try await swarm.state.read("n") == nil)
  }

  @Test("§4.8 a counter survives its deletion if the peer incremented it again after they had met")
  func counterIncrementedLater() async throws {
    let swarm = try await SwarmBench().open()
    var (alice, bob) = try meeting()
    try bob.delete("n")
    try alice.write("n", .increment(1))
    for replica in [alice, bob] { try await replica.upload(to: swarm) }
    #expect(try await swarm.state.read("n")?.value == 6)
  }

  @Test("§4.8 a replica's deletion removes its own writes from a key that another agent created meanwhile")
  func ownWritesInAnotherIncarnation() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let carol = try await swarm.join(as: "carol")
    try await carol.state.add("carol's", to: "tags")
    try await carol.state.set("note", to: "carol's")
    bench.time.now += 10
    var alice = try ScriptedReplica("alice")
    try alice.write("tags", .add("alice's"), at: bench.time.now)
    try alice.write("note", .assign("alice's"))
    for key in ["tags", "note"] { try alice.delete(key) }
    try await alice.upload(to: swarm)
    #expect(try await swarm.values() == [StateKey("tags"): ["carol's"], StateKey("note"): "carol's"])
  }

  @Test("§4.8 a replica's deletion spares a counter that another agent has incremented")
  func deletedWhileOthersCount() async throws {
    let swarm = try await SwarmBench().open()
    try await swarm.join(as: "bob").state.increment("c", by: 1)
    var alice = try ScriptedReplica("alice")
    try alice.write("c", .increment(5))
    try alice.delete("c")
    try await alice.upload(to: swarm)
    #expect(try await swarm.value("c") == 6)
  }

  @Test("§4.8 a map that a replica deleted, and that others have emptied meanwhile, is gone")
  func deletedAndEmptied() async throws {
    let swarm = try await SwarmBench().open()
    let dave = try await swarm.join(as: "dave")
    try await dave.state.put(1, field: "f", in: "m")
    var alice = try ScriptedReplica("alice")
    alice.cursor = try await swarm.status().cursor
    try alice.delete("m")
    try await dave.state.removeField("f", from: "m")
    try await alice.upload(to: swarm)
    #expect(try await swarm.value("m") == nil)
  }

  @Test("§5.6 what its writer wrote after they had met is not concerned, and neither is what others write")
  func laterWrites() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    var (alice, bob) = try meeting()
    try bob.write("tags", .remove("x"))
    try bob.delete("note")
    try await bob.upload(to: swarm)
    try await swarm.join(as: "carol").state.set("note", to: "carol's")
    bench.time.now += 10
    try alice.write("tags", .add("x"), at: bench.time.now)
    try alice.write("note", .assign("again"))
    try await alice.upload(to: swarm)
    #expect(try await swarm.value("tags") == ["x", "y"])
    #expect(try await swarm.value("note") == "again")
    #expect(try await swarm.value("n") == 5)
  }

  @Test("§6.2 a rewind of the removal brings back what came after it")
  func rewound() async throws {
    let swarm = try await SwarmBench().open()
    var (alice, bob) = try meeting()
    try await swarm.join(as: "carol").state.add("z", to: "tags")
    try bob.write("tags", .remove("x"))
    for replica in [bob, alice] { try await replica.upload(to: swarm) }
    #expect(try await swarm.value("tags") == ["y", "z"])
    let request = RewindRequest(.agent(try AgentID("bob"), since: .revision(0)))
    try await swarm.join(as: "carol").state.rewind(request)
    #expect(try await swarm.value("tags") == ["x", "y", "z"])
  }

  /// A swarm of the core alone, with the removal in it that concerns what is to come.
  private func swarm(_ removal: KeyWrite, rules: EntryRules = .current) throws -> (CoreHarness, ReplicaDelta) {
    var harness = CoreHarness()
    func delta(_ replica: UInt64, _ writes: [KeyWrite], seen: [(ReplicaID, UInt64)] = []) -> ReplicaDelta {
      ReplicaDelta(
        replica: ReplicaID(replica), first: 1, base: nil, seen: VectorClock(seen), previousHash: 0,
        timestamp: Timestamp(milliseconds: harness.now), writes: writes)
    }
    let late = delta(0xA, [KeyWrite(key: try StateKey("s"), content: .operations([.add("x"), .add("y")]))])
    let early = delta(0xB, [removal], seen: [(ReplicaID(0xA), late.last)])
    harness.apply(.replica(.delta(early)), by: "bob", rules: rules)
    return (harness, late)
  }

  @Test("§10.1 a swarm that is loaded or replayed knows what is gone, and forgets it once it has come")
  func stored() throws {
    var (harness, late) = try swarm(KeyWrite(key: StateKey("s"), content: .operations([.remove("x")])))
    func load() throws -> SwarmState {
      var loader = CheckpointLoader(epoch: harness.core.epoch)
      let checkpoint = harness.core.wholeCheckpoint()
      for one in checkpoint.upserted.sorted(by: { $0.position < $1.position }) { try loader.take(one) }
      return try loader.finish(CheckpointHeader(revision: checkpoint.revision, header: checkpoint.header))
    }
    #expect(harness.core.replicas.removed.count == 1)
    #expect(harness.replayed().fingerprint == harness.core.fingerprint)
    var loaded = CoreHarness(try load())
    for index in 0..<2 {
      if index == 0 {
        harness.apply(.replica(.delta(late)), by: "alice")
      } else {
        loaded.apply(.replica(.delta(late)), by: "alice")
      }
    }
    #expect(harness.value("s") == ["y"] && loaded.value("s") == ["y"])
    #expect(harness.core.replicas.removed.isEmpty && loaded.core.replicas.removed.isEmpty)
  }

  @Test("§10.1 removals that were stored before there was this rule do what they did then")
  func older() throws {
    var (harness, late) = try swarm(
      KeyWrite(key: StateKey("s"), content: .operations([.remove("x")])), rules: [])
    harness.apply(.replica(.delta(late)), by: "alice")
    #expect(harness.value("s") == ["x", "y"])
    #expect(harness.replayed().fingerprint == harness.core.fingerprint)
  }

  @Test("a closed replica's writes will not come, so nothing is kept of them")
  func closed() throws {
    var (harness, _) = try swarm(KeyWrite(key: StateKey("s"), content: .delete))
    #expect(harness.core.replicas.removed.count == 1)
    harness.apply(.replica(.close(ReplicaID(0xA))), by: "operator")
    #expect(harness.core.replicas.removed.isEmpty)
  }

  @Test("what is removed of a replica that stays away takes a bounded room")
  func bounded() throws {
    var removed = EarlyRemovals()
    let text = String(repeating: "x", count: 1 << 10)
    for number in 0..<2_000 {
      let write = KeyWrite(
        key: try StateKey("s"), content: .operations([.remove(.string(UTF8String("\(number)\(text)")))]))
      removed.note(write, upTo: 1)
    }
    #expect(900..<1_000 ~= removed.keys[try StateKey("s")]?.parts.count ?? 0)
  }
}
