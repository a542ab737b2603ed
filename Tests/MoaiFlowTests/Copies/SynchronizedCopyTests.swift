import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Copies in an embedded swarm. Tests/Scenarios/test_copies.py covers lost messages and hub restarts.
@Suite struct SynchronizedCopyTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let ann: SwarmMember
  private let bob: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    ann = try await swarm.join(as: "ann")
    bob = try await swarm.join(as: "bob")
  }

  private func sync(_ key: String) async throws -> SyncReport {
    try await swarm.state.synchronize(key, timeout: .seconds(600), id: .random())
  }

  @Test("§5.9 each edit counts once, and all copies have the result when a sync returns")
  func fullSync() async throws {
    try await ann.state.increment("n", by: 100)
    var copies: [SynchronizedCopy<Int>] = []
    for member in [ann, ann, bob] { copies.append(try await member.state.copy(of: "n", as: Int.self)) }
    for copy in copies { try await copy.edit { $0 += 5 } }
    for _ in 1...3 {
      let report = try await sync("n")
      #expect(report.result?.value == 115 && report.responders.count == 2)
      for copy in copies { #expect(try await copy.value == 115) }
    }
  }

  @Test("§5.9 a copy never shows an edit twice, or loses it for a moment")
  func steadyValue() async throws {
    let copy = try await ann.state.copy(of: "n", as: Int.self)
    for count in 1...300 {
      try await copy.edit { $0 += 1 }
      await Task.yield()
      #expect(try await copy.value == count)
    }
    try await copy.close()
    #expect(try await swarm.state.read("n")?.value == 300)
    #expect(try await swarm.replicas().isEmpty)
    await #expect(throws: SwarmError.closed) { try await copy.edit { $0 += 1 } }
  }

  @Test func aCopyFollowsOnlyItsOwnKey() async throws {
    let copy = try await ann.state.copy(of: "tags", as: Set<StateValue>.self)
    try await copy.edit { $0 = ["a", "b"] }
    try await copy.edit { $0.remove("a") }
    try await bob.state.add("c", to: "tags")
    try await bob.state.increment("tags2")
    try await eventually { try await copy.value == ["b", "c"] }
    try await copy.flush()
    try await bob.state.delete("tags")
    try await eventually { try await copy.value.isEmpty }
  }

  @Test("§5.9 a copy does not replace its agent's session, and is not asked about other keys")
  func sessions() async throws {
    await ann.listen { _ in .state(SyncResponse(base: nil, .value("from the session"))) }
    let copies = try await [ann.state.copy(of: "n", as: Int.self), bob.state.copy(of: "n", as: Int.self)]
    let report = try await sync("other")
    #expect(report.asked == 1 && report.missing.isEmpty && report.result?.value == "from the session")
    for copy in copies { try await copy.close() }
  }

  @Test("§5.9 rejected edits are undone and reported once, however many there are")
  func rejection() async throws {
    let policy = KeyPolicy(pattern: GlobPattern("n"), type: .counter, bounds: CounterBounds(minimum: 0))
    try await swarm.replaceSettings(SwarmSettings(policies: [policy]))
    let copy = try await ann.state.copy(of: "n", as: Int.self)
    for _ in 1...300 { try await copy.edit { $0 -= 1 } }
    try await copy.edit { $0 += 2 }
    let error = await #expect(throws: RejectedEdits.self) { try await copy.flush() }
    #expect(error?.count == 300 && error?.operations == [.increment(-1)])
    #expect(try await copy.value == 2)
    try await copy.close()
  }

  @Test("§5.9 all copies of a process share one stream, which ends with the last of them")
  func oneStream() async throws {
    var copies: [SynchronizedCopy<Int>] = []
    for number in 0..<50 {
      copies.append(try await (number < 25 ? ann : bob).state.copy(of: "n\(number)", as: Int.self))
    }
    #expect(Set(await swarm.machine.core.copies.records.values.map(\.stream)).count == 1)
    for copy in copies { try await copy.close() }
    try await eventually { await swarm.machine.copyFeeds.isEmpty }
    #expect(try await ann.state.copy(of: "n0", as: Int.self).value == 0)
  }

  @Test("§5.9 a sync does not wait for the copies of an earlier process")
  func earlierProcess() async throws {
    let copy = try await ann.state.copy(of: "n", as: Int.self)
    try await swarm.close()
    let report = try await bench.open().state.synchronizeAll("n", timeout: .seconds(600), id: .random())
    #expect(report.copies.isEmpty)
    await #expect(throws: SwarmError.closed) { try await copy.flush() }
  }

  @Test func badInputChangesNothing() async throws {
    try await ann.state.set("note", to: "short")
    await #expect(throws: SwarmError.self) { try await ann.state.copy(of: "note", as: Int.self) }
    let copy = try await ann.state.copy(of: "note", as: StateValue.self)
    await #expect(throws: SwarmError.self) {
      try await copy.edit { $0 = StateValue(String(repeating: "x", count: SwarmLimits.maximumValueBytes)) }
    }
    #expect(try await copy.value == "short")
    try await swarm.close()
    try await eventually { await swarmError { _ = try await copy.value } == .closed }
  }
}
