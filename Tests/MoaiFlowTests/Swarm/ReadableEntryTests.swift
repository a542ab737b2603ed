import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

@Suite(.patience) struct ReadableEntryTests {
  private func entry(creating key: String, depth: Int) throws -> Entry {
    let value = (0..<depth).reduce(StateValue(1)) { inner, _ in ["a": inner] }
    let patch = PatchWrite(type: .map, patch: DocumentPatch(from: nil, to: value))
    return Entry(
      author: try AgentID("ann"), id: CommandID(high: 1, low: UInt64(depth)), requestHash: 0,
      command: .state(.write([KeyWrite(key: try StateKey(key), patch, at: 0)])))
  }

  @Test("§10.4 an entry that cannot be decoded is refused, even if no planner has checked it")
  func unreadableEntry() async throws {
    let doc = try await DocumentBench(1)
    let result = await doc.swarm.submit(try entry(creating: "deep", depth: ValueLimits.stored.depth + 1))
    guard case .failure(.invalid) = result else { throw SwarmError.closed }
    #expect(try await doc.bench.entries().count == 1)
  }

  @Test("§4.16 an append cannot make a value deeper than the limit")
  func deepAppend() async throws {
    let doc = try await DocumentBench([:])
    let error = await swarmError { try await doc.ann.edit("doc", [.append(1, to: String(repeating: "/a", count: 64))]) }
    guard case .invalid? = error else { throw SwarmError.closed }
    try await doc.ann.edit("doc", [.append(1, to: String(repeating: "/a", count: 63))])
    #expect(try await doc.value?.depth == 64)
  }

  @Test("§10.4 a value that release 9dea53e0 stored one level too deep can be read and repaired")
  func storedTooDeep() async throws {
    var doc = try await DocumentBench(1)
    _ = try await doc.swarm.submit(try entry(creating: "deep", depth: 65)).get()
    try await doc.restart()
    let reading = try #require(try await doc.ann.read("deep"))
    #expect(reading.value.depth == 65)
    try await doc.ann.edit("deep", [.remove("/a/a")], base: reading.base)
    #expect(await JournalAudit(of: doc.bench.journal).problems.isEmpty)
    #expect(try await doc.swarm.value("deep") == ["a": [:]])
  }
}
