import Testing

@testable import MoaiFlow

@Suite(.patience) struct SwarmCacheTests {
  @Test("a closed swarm's versions and patches are freed, although a handle remains")
  func closing() async throws {
    let doc = try await DocumentBench(["a"])
    try await doc.ben.edit("doc", [.append("b", to: "")])
    let place = DocumentCache.Place(key: try StateKey("doc"), revision: 1, kind: .stored)
    let cache = doc.swarm.documentCache
    #expect(cache.value(at: place) == ["a"])
    try await doc.swarm.close()
    #expect(cache.value(at: place) == nil && cache.link(of: place.key, at: 2) == nil)
  }

  @Test("§4.15 a swarm that a hub opens again knows which values its agents have read")
  func reopening() async throws {
    let bench = try await SwarmBench()
    let notes = ClosedSwarmNotes()
    let key = try StateKey("doc")
    let first = try await bench.open { $0.closedSwarmNotes = notes }
    first.shownValues.note(key, at: 1...1, to: .operator, on: .read)
    try await first.close()
    let second = try await bench.open { $0.closedSwarmNotes = notes }
    #expect(second.shownValues.contains(key, at: 1, to: .operator, on: .read))
  }

  @Test("a reader from before a trim cannot bring an erased version back")
  func lateReader() async throws {
    let doc = try await DocumentBench("secret")
    try await doc.ben.merge("doc", "public", base: doc.first)
    var machine = await doc.swarm.machine
    let early = doc.swarm.versions(of: machine.snapshot(of: try StateKey("doc")))
    machine.floor = 2
    machine.forgetTrimmedHistory()
    #expect(try await early.value(at: 1) == "secret")
    let late = doc.swarm.versions(of: machine.snapshot(of: early.snapshot.key))
    #expect(await swarmError { _ = try await late.value(at: 1) } != nil)
  }
}
