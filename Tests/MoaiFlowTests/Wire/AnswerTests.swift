import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What a hub says is what an embedded swarm says: every answer survives the way through JSON.
@Suite("answers as JSON", .patience) struct AnswerTests {
  private static let bounded: SwarmSettings = {
    var settings = SwarmSettings()
    settings.policies = [
      KeyPolicy(pattern: GlobPattern("v/*"), strategy: .vector),
      KeyPolicy(pattern: GlobPattern("budget"), bounds: CounterBounds(minimum: 0, maximum: 100)),
      KeyPolicy(pattern: GlobPattern("locked"), writers: [GlobPattern("root-*")]),
    ]
    return settings
  }()

  /// Two agents write on, with bases that are behind, and take things back.
  private func write(_ swarm: Swarm, through connection: JSONConnection, seed: UInt64) async throws {
    var random = SplitMix64(seed: seed)
    try await swarm.replaceSettings(Self.bounded)
    let keys = ["s", "m", "r", "c", "v/r", "v/m", "budget", "locked", "ü/ \u{1F40E}"]
    for _ in 0..<120 {
      let agent = try AgentID(["alice", "bob", "root-1"][random.below(3)])
      let key = try StateKey(keys[random.below(keys.count)])
      let head = try await swarm.status().revision
      let base: RevisionReference? = random.below(3) == 0 ? .revision(Revision(random.below(Int(head) + 1))) : nil
      let value = Int64(random.below(7))
      let operation: StateOperation =
        switch key.description {
        case "s": random.below(3) > 0 ? .add(.int(value)) : .remove(.int(value))
        case "m", "v/m":
          random.below(4) > 0 ? .put(field: UTF8String("f\(value % 3)"), [.int(value), 1.5]) : .removeField("f1")
        case "c", "budget": .increment(value * 9 - 20)
        default: .assign(["x": .int(value)])
        }
      let content: WriteRequest.Content = random.below(12) == 0 ? .delete : .operations([operation])
      let condition: RevisionReference? = random.below(10) == 0 ? .revision(head) : nil
      let request = Request(
        author: agent, body: .write([WriteRequest(key, content, base: base, ifRevision: condition)]))
      do { _ = try await connection.perform(request) } catch .trimmed {}
      if random.below(25) == 0 {
        let target = RewindRequest(.agent(agent, since: .revision(head / 2)), isPartial: true)
        _ = try await connection.rewind(target, as: .operator, via: nil, id: nil, dryRun: random.below(2) == 0)
      }
    }
  }

  @Test(
    "§5.3 §5.6 §6.1 whatever a client may ask, with every kind of value, author and time",
    arguments: sample(UInt64(1)...12))
  func answers(seed: UInt64) async throws {
    let swarm = try await SwarmBench().open()
    let connection = JSONConnection(swarm: swarm)
    try await write(swarm, through: connection, seed: seed)
    let reader = StateReader(connection: connection, coordinator: swarm.coordinator)
    _ = try await connection.answer(.settings)
    _ = try await connection.answer(.status)
    for key in try await reader.keys(includingValues: true).keys {
      _ = try await reader.read(key.key.description)
      _ = try await connection.answer(.history(HistoryQuery(key.key)))
      _ = try await connection.answer(.explanation(ExplanationQuery(key.key)))
    }
    _ = try await reader.keys(limit: 2)
    let head = try await swarm.status().revision
    for since in stride(from: 0, through: head, by: 17) {
      for limit in [3, 1_000] {
        for withOrigins in [true, false] {
          var query = ChangesQuery(since: .after(.revision(since)), limit: limit, withOrigins: withOrigins)
          while case .changes(let page) = try await connection.answer(.changes(query)), let next = page.next {
            query.since = .page(next)
          }
        }
      }
    }
    _ = try await connection.answer(
      .changes(ChangesQuery(since: .after(.cursor(Cursor(epoch: Epoch(7), revision: 9))))))
  }

  @Test("§5.6 a replica's deltas, refusals and rights survive JSON")
  func replicas() async throws {
    let swarm = try await SwarmBench().open()
    let connection = JSONConnection(swarm: swarm)
    try await swarm.replaceSettings(Self.bounded)
    try await swarm.join(as: "root-1").state.increment("budget", by: 50)
    var (alice, bob) = (try ScriptedReplica("alice"), try ScriptedReplica("bob", id: 0xB))
    let reserve = ReplicaCommand.reserve(alice.id, try StateKey("budget"), CounterRight(down: 10, up: 2))
    _ = try await connection.perform(Request(author: alice.agent, body: .replica(reserve)))
    try bob.write("s", .add(1))
    alice.meet(bob)
    alice.cursor = try await swarm.status().cursor
    try alice.write("s", .add(2), .remove(1))
    try alice.write("m", .put(field: "f", [1, 0.1]), .removeField("g"))
    try alice.write("v/r", .assign(["n": 1]))
    try alice.write("budget", .increment(-1))
    try alice.delete("m")
    try alice.write("locked", .assign(1))
    try alice.write("late", .assign(1), at: ScriptedReplica.start + 3_600_000)
    let report = try await alice.upload(to: connection)
    #expect(report.sent == 5 && report.refused.map(\.refusal.code) == ["not_allowed", "clock_ahead"])
    #expect(report.rights.values.map(\.down) == [9])
    _ = try await connection.answer(.changes(ChangesQuery(since: .beginning, withOrigins: true)))
    for kept in report.refused { try await connection.resolveDelta(kept.delta.first, of: alice.id) }
    #expect(try await connection.replicas().flatMap(\.kept).isEmpty)
  }

  @Test("a refusal that no version knows is refused")
  func unknownRefusal() throws {
    #expect(throws: WireError.self) {
      try Refusal(answer: WireObject(answer: ["code": "of another century", "detail": "?", "state_key": "k"]))
    }
  }

  @Test("a delta that was changed on the way, or is none, is refused with the field")
  func brokenDelta() throws {
    let write = KeyWrite(key: try StateKey("s"), content: .operations([.add(1)]))
    let delta = ReplicaDelta(
      replica: ReplicaID(1), first: 1, base: nil, seen: VectorClock([]), previousHash: 0,
      timestamp: Timestamp(milliseconds: 5), writes: [write])
    #expect(try ReplicaDelta(json: delta.json, of: ReplicaID(1), at: .root) == delta)
    #expect(throws: WireError.self) { try ReplicaDelta(json: delta.json, of: ReplicaID(2), at: .root) }
    let object = try #require(delta.json.objectValue)
    for (name, value) in [
      ("n", 2), ("previous_hash", "x"), ("ops", [["state_key": "s", "ops": [], "base": 1]]), ("seen", ["x": 1]),
      ("extra", 1),
    ]
      as [(UTF8String, StateValue)]
    {
      let fields = object.fields.filter { $0.name != name } + [.init(name, value)]
      #expect(throws: WireError.self, "\(name)") {
        try ReplicaDelta(json: .object(try StateObject(fields)), at: .root)
      }
    }
  }
}
