import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct LiveCopyTests {
  private static let line = String(repeating: "wörd ", count: 2_000)

  private func policy(_ rules: [String: MergeRule] = [:], schema: StateValue? = nil) throws -> SwarmSettings {
    let schema = try schema.map { try KeySchema($0) }
    return SwarmSettings(policies: [KeyPolicy(pattern: GlobPattern("*"), merge: try MergeRules(rules), schema: schema)])
  }

  @Test("§4.14 an append to a long line costs its own length, and programs still see whole lines")
  func appendCost() async throws {
    var doc = try await DocumentBench(["text": StateValue("title\n" + Self.line)])
    let ann = try await ScriptedCopy("ann", in: doc.swarm)
    try await doc.ben.edit("doc", [.append("🐝", to: "/text")])
    try await ann.receive()
    #expect(try await doc.bench.entries().last?.payload.count ?? .max < 200)
    #expect(ann.updates.last?.patch.map(\.new) == ["🐝"])
    let whole = DocumentChange(
      path: DocumentPath(segments: ["text"]), index: nil, line: 2, old: StateValue(Self.line),
      new: StateValue(Self.line + "🐝"))
    try await doc.restart()
    #expect(try await doc.ann.history(of: "doc").changes.first?.patch == [whole])
    #expect(try await doc.ann.authors(of: "doc", at: "/text").map(\.agent.description) == ["setup", "ben"])
    let logged = try await doc.swarm.log(before: nil, matching: LogFilter(key: "doc"), limit: 1).entries.first?.json
    #expect(logged?["writes"]?.arrayValue?.first?["patch"] == [DocumentChange.form.json(of: whole)])
  }

  @Test("§5.9 one invalid item of a run of appends rejects no other")
  func invalidItem() async throws {
    let doc = try await DocumentBench(["list": []])
    try await doc.swarm.replaceSettings(try policy(schema: ["properties": ["list": ["items": ["type": "integer"]]]]))
    let ann = try await ScriptedCopy("ann", in: doc.swarm)
    for item in [1, 2, 3, "four", 5, 6] as [StateValue] { try ann.edit { $0["list"]?.arrayValue?.append(item) } }
    try await ann.flush()
    #expect(try await doc.value == ["list": [1, 2, 3, 5, 6]])
    #expect(Set(ann.updates.compactMap(\.rejection).map { $0.first...$0.last }) == [4...4])
  }

  @Test("§5.9 a run counts once when it is sent again with more edits")
  func repeatedRun() async throws {
    let doc = try await DocumentBench(["list": []])
    let ann = try await ScriptedCopy("ann", in: doc.swarm)
    for item in 1...2 { try ann.edit { $0["list"]?.arrayValue?.append(StateValue(item)) } }
    let next = ann.state.nextRequest(at: 0)
    let first = try #require(next)
    _ = try await doc.swarm.run(.edit(ann.state.id, first, by: ann.agent, via: nil))
    _ = ann.state.fail(with: .unreachable("no response"))
    for item in 3...4 { try ann.edit { $0["list"]?.arrayValue?.append(StateValue(item)) } }
    try await ann.send()
    _ = try await doc.swarm.run(.edit(ann.state.id, first, by: ann.agent, via: nil))
    try await ann.flush()
    #expect(try await doc.value == ["list": [1, 2, 3, 4]])
  }

  @Test("§5.9 a rejection does not spread through fields with the rules sum and last")
  func ruledFields() async throws {
    let doc = try await DocumentBench(["lead": .null, "list": [], "tokens": 0, "updated": 0])
    try await doc.swarm.replaceSettings(try policy(["/tokens": .sum, "/updated": .last]))
    let ben = try await ScriptedCopy("ben", in: doc.swarm)
    try ben.edit { $0 = ["lead": "ben", "list": [], "tokens": 1, "updated": 1] }
    try ben.edit { $0 = ["lead": "ben", "list": ["x"], "tokens": 3, "updated": 2] }
    try await doc.ann.edit("doc", [.set("/lead", to: "ann", old: .null)])
    try await ben.flush()
    #expect(try await doc.value == ["lead": "ann", "list": ["x"], "tokens": 2, "updated": 2])
  }

  @Test("§5.9 a read-only copy follows the key, and writes no entry")
  func readOnly() async throws {
    let doc = try await DocumentBench(["n": 1])
    let entries = try await doc.bench.entries().count
    let copy = try await doc.ann.readOnlyCopy(of: "doc")
    #expect(try await doc.bench.entries().count == entries)
    try await doc.ben.edit("doc", [.increment("/n")])
    try await eventually { try await copy.value == ["n": 2] }
    await #expect(throws: SwarmError.self) { try await copy.edit { $0["n"] = 3 } }
    try await copy.close()
    #expect(try await doc.bench.entries().count == entries + 1)
  }

  @Test("§5.9 each edit's handle has its own outcome")
  func handles() async throws {
    let doc = try await DocumentBench(["a": 1, "b": 1])
    try await doc.swarm.replaceSettings(try policy(schema: ["properties": ["a": ["maximum": 5]]]))
    let copy = try await doc.ann.copy(of: "doc")
    let invalid = try await copy.submit { $0["a"] = 6 }
    let valid = try await copy.submit { $0["b"] = 2 }
    try await valid.outcome()
    try await copy.submit { _ in }.outcome()
    await #expect(throws: SwarmError.self) { try await invalid.outcome() }
  }

  @Test("§5.9 a copy refuses the edit that passes the size limit, and follows a new limit")
  func sizeLimit() async throws {
    let doc = try await DocumentBench(["text": ""])
    let ann = try await ScriptedCopy("ann", in: doc.swarm)
    try await doc.swarm.replaceSettings(SwarmSettings(limits: SwarmLimits(valueBytes: 21)))
    try await ann.receive()
    for _ in 0..<10 { try ann.edit { $0["text"]?.stringValue? += "x" } }
    #expect(throws: SwarmError.self) { try ann.edit { $0["text"]?.stringValue? += "x" } }
    try await ann.flush()
    #expect(try await doc.value?.encodedSize == 21 && ann.rejection == nil)
  }
}

extension LogFilter {
  fileprivate init(key: String) {
    self.init()
    self.key = try? StateKey(key)
  }
}
