import MoaiFlow
import Testing

@Suite(.patience) struct ProposalResolutionTests {
  private func propose(
    _ body: StateValue, writing content: WriteRequest.Content? = nil, by agent: String, in swarm: Swarm,
    timeout: Duration = .milliseconds(1)
  ) async throws -> ProposalID {
    let member = try await swarm.join(as: agent)
    try await member.presence.register()
    let revision = try await swarm.state.read("key")?.revision ?? 0
    return try await member.consensus.propose(
      ProposalSpecification(body, timeout: timeout, about: .init("key", at: .revision(revision))),
      onApproval: content.map { [try WriteRequest("key", $0)] } ?? [])
  }

  @Test("§8.5 the bodies of timed-out proposals resolve as counters, with each author's newest")
  func bodies() async throws {
    let swarm = try await Swarm.open(in: InMemoryStore())
    let ids = [
      try await propose(7, by: "bob", in: swarm), try await propose(100, by: "bob", in: swarm),
      try await propose(150, by: "alice", in: swarm),
    ]
    #expect(try await swarm.proposals.resolve(ids + ids, as: .counter, waiting: .seconds(600)).value == 250)
    #expect(try await swarm.proposals.resolve(ids.reversed(), using: ConflictResolver(strategy: .lww)).value == 150)
  }

  /// The stored value, two proposed values and their resolution.
  private static let rows: [(CRDTType, [StateValue])] = [
    (.register, [10, 100, 150, 250]), (.counter, [10, 100, 150, 250]),
    (.set, [["a", "b"], ["a"], ["c"], ["a", "c"]]), (.map, [["a": 1], ["a": 1], ["b": 2], ["a": 1, "b": 2]]),
  ]

  @Test("§8.5 a proposal's value is the whole value that it would write", arguments: rows)
  func writes(type: CRDTType, values: [StateValue]) async throws {
    let swarm = try await Swarm.open(in: InMemoryStore())
    try await swarm.join(as: "alice").state.set("key", to: values[0], type: type)
    let ids = [
      try await propose("mine", writing: .value(values[1]), by: "alice", in: swarm),
      try await propose("mine", writing: .value(values[2]), by: "bob", in: swarm),
    ]
    #expect(try await swarm.proposals.resolve(ids, waiting: .seconds(600)).value == values[3])
    #expect(try await swarm.state.read("key")?.value == values[0])
  }

  @Test("§8.5 only timed-out proposals with a value resolve")
  func refusals() async throws {
    let swarm = try await Swarm.open(in: InMemoryStore())
    let decided = try await propose(1, by: "alice", in: swarm, timeout: .seconds(3600))
    await #expect(throws: SwarmError.self) { try await swarm.proposals.resolve([decided]) }
    try await swarm.join(as: "alice").consensus.vote(.against, on: decided)
    let partial = try await propose(1, writing: .operations([.increment(1)]), by: "alice", in: swarm)
    let text = try await propose("text", by: "alice", in: swarm)
    for ids in [[], [decided], [partial], [text]] {
      await #expect(throws: SwarmError.self) {
        try await swarm.proposals.resolve(ids, as: .counter, waiting: .seconds(600))
      }
    }
  }
}
