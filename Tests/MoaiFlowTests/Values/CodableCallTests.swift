import Foundation
import MoaiFlow
import Testing

/// Uses only the public API, as a program does.
@Suite(.patience) struct CodableCallTests {
  private struct Note: Codable, Hashable {
    var text = "hello"
    var due = Date(timeIntervalSince1970: 1_800_000_000)
  }

  private let swarm: Swarm
  private let ann: SwarmMember

  init() async throws {
    swarm = try await Swarm.open(in: InMemoryStore())
    ann = try await swarm.join(as: "ann")
  }

  @Test func plainWritesAndReadsTakeOwnTypes() async throws {
    try await ann.state.set("note", to: Note())
    try await ann.state.put(Note(), field: "first", in: "map")
    for text in ["a", "b"] { try await ann.state.add(Note(text: text), to: "set") }
    try await ann.state.remove(Note(text: "a"), from: "set")
    try await ann.memory.store(Note(), as: "note", in: "notes")
    #expect(try await swarm.state.read("note", as: Note.self) == Note())
    #expect(try await swarm.state.read("map", as: [String: Note].self) == ["first": Note()])
    #expect(try await swarm.state.read("set", as: Set<Note>.self) == [Note(text: "b")])
    #expect(try await swarm.memory.retrieve("note", from: "notes", as: Note.self) == Note())
    #expect(try await swarm.state.read("absent", as: Note.self) == nil)
    #expect(await invalidField { _ = try await swarm.state.read("note", as: [String: Int].self) } == "/due")
    #expect(await invalidField { try await ann.state.set("bad", to: [Double.nan]) } != nil)
  }

  @Test func transactionsTakeOwnTypes() async throws {
    let (amount, price, line) = (2, Decimal(25) / 100, "sold")
    try await ann.state.merge("shop", ["left": 3, "cash": "1", "log": ""], base: nil)
    func sell() async throws {
      try await ann.state.transact { tx in
        try await tx.set("note", to: Note())
        try tx.append(Note(), to: "orders")
        try tx.append(line, to: "shop", path: "/log")
        try tx.increment("shop", path: "/left", by: -amount, min: 0)
        try tx.increment("shop", path: "/cash", by: price, min: 0)
      }
    }
    try await sell()
    await #expect(throws: SwarmError.self) { try await sell() }
    #expect(try await swarm.state.read("shop")?.value == ["left": 1, "cash": "1.25", "log": "sold"])
    #expect(try await swarm.state.read("note", as: Note.self) == Note())
    #expect(try await swarm.state.read("orders", as: [Note].self) == [Note()])
  }

  @Test func boundsCanBeVariables() async throws {
    let (reserve, capacity, price, limit) = (1, 2, Decimal(25) / 100, Decimal(13) / 10)
    try await ann.state.merge("shop", ["left": 2, "seats": 1, "cash": "1"], base: nil)
    let changes: [(inout StateTransaction) throws -> Void] = [
      { try $0.increment("shop", path: "/left", by: -1, min: reserve) },
      { try $0.increment("shop", path: "/seats", max: capacity) },
      { try $0.increment("shop", path: "/cash", by: price, max: limit) },
    ]
    for change in changes {
      try await ann.state.transact { try change(&$0) }
      let error = await #expect(throws: SwarmError.self) { try await ann.state.transact { try change(&$0) } }
      guard case .refused(.document(.outOfBounds)) = error else { throw try #require(error) }
    }
    #expect(try await swarm.state.read("shop")?.value == ["left": 1, "seats": 2, "cash": "1.25"])
  }

  @Test func messagesProposalsAndHeldValuesTakeOwnTypes() async throws {
    let ben = try await swarm.join(as: "ben")
    try await ben.presence.register(capabilities: ["review"], interval: .seconds(90))
    #expect(try await swarm.agents.status(of: "ben")?.profile.heartbeatInterval == 90_000)
    try await ann.messages.send(to: "ben", Note())
    try await ann.messages.broadcast(Note(text: "all"))
    let bodies = try await ben.messages.receive().map { try $0.body.decoded(as: Note.self) }
    #expect(bodies == [Note(), Note(text: "all")])
    let proposal = try await ann.consensus.propose(Note(), electorate: ["ben"])
    #expect(try await swarm.proposals.status(of: proposal)?.record.specification.body.decoded() == Note())

    let notes = [Note()]
    try await swarm.coordinator.register("cid", holding: ["notes": notes])
    #expect(try await ann.state.synchronize("notes", timeout: .seconds(600)).result?.value.decoded() == notes)
  }

  @Test func aTimestampConvertsToAndFromADate() throws {
    let date = Date(timeIntervalSince1970: 1_800_000_000.123)
    #expect(Timestamp(date).milliseconds == 1_800_000_000_123)
    #expect(Timestamp(Timestamp(date).date) == Timestamp(date))
    #expect(try StateVersion(key: "k", value: 1, version: 1, date: date, agent: "a").timestamp == Timestamp(date))
    for seconds in [Double.nan, .infinity, -1e300] {
      #expect(throws: StateVersionError.self) {
        try StateVersion(key: "k", value: 1, version: 1, date: Date(timeIntervalSince1970: seconds), agent: "a")
      }
    }
  }

  @Test(
    arguments: [ResolutionStrategy.lww, .vector, .crdt],
    [[0.5, 1.5], [1, 2], [["é": 1], ["e\u{301}": 2]]] as [[StateValue]])
  func aResolvedVersionSurvivesCodable(strategy: ResolutionStrategy, values: [StateValue]) throws {
    let resolved = try resolve(strategy, [version(values[0], by: "a"), version(values[1], by: "b", at: 1)])
    #expect(try JSONDecoder().decode(StateVersion.self, from: JSONEncoder().encode(resolved)) == resolved)
  }

  @Test func aVersionIsCodedAsItsJSONAndValidated() throws {
    let own = try version(["a"], type: .set)
    #expect(try JSONParser().parse(Array(JSONEncoder().encode(own))) == own.json)
    #expect(throws: DecodingError.self) { try JSONDecoder().decode(StateVersion.self, from: Data("{}".utf8)) }
  }
}
