import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

@Suite(.patience) struct SettlementTests {
  private var doc: DocumentBench
  private let id: Revision

  /// Ann's write conflicts with Ben's in `a` and `b`, and also changes `c`.
  init() async throws {
    let doc = try await DocumentBench(["a": "-", "b": "-", "c": "-"])
    try await doc.ben.merge("doc", ["a": "ben", "b": "ben", "c": "-"], base: doc.first)
    let refused = try await refusedMerge {
      try await doc.ann.merge("doc", ["a": "ann", "b": "ann", "c": "ann"], base: doc.first)
    }
    id = try #require(refused.id)
    self.doc = doc
  }

  @Test(
    "§4.17 a kept write survives a restart and trimmed history, and is settled once",
    arguments: [
      (.prefer(.stored), ["a": "ben", "b": "ben", "c": "ann"]),
      (.prefer(.written), ["a": "ann", "b": "ann", "c": "ann"]),
      (.choose([.stored, .written]), ["a": "ben", "b": "ann", "c": "ann"]),
      (.discard, ["a": "ben", "b": "ben", "c": "-"]),
    ] as [(Settlement, StateValue)])
  mutating func settle(settlement: Settlement, expected: StateValue) async throws {
    try await doc.swarm.trimHistory()
    try await doc.restart()
    let kept = try #require(try await doc.cid.conflict(id))
    #expect(kept.writes.map(\.document?.content) == [.value(["a": "ann", "b": "ann", "c": "ann"])])
    let command = CommandID(high: 1, low: 1)
    let results = try await doc.cid.settle(id, settlement, id: command)
    #expect(try await doc.value == expected)
    #expect(try await doc.cid.settle(id, settlement, id: command) == results)
    let again = await swarmError { [doc, id] in try await doc.ann.settle(id, settlement) }
    #expect(again == .refused(.document(.unknownConflict(id))))
    #expect(try await doc.ann.conflicts().writes.isEmpty)
  }

  @Test("§4.17 a choice does not cover a change that came after the refusal")
  func changedAgain() async throws {
    try await doc.cid.edit("doc", [.set("/a", to: "cid", old: "ben")])
    let again = try await refusedMerge { try await doc.ann.settle(id, .prefer(.written)) }
    #expect(again.conflicts.map(\.description) == ["doc /a: cid changed it too", "doc /b: ben changed it too"])
    #expect(try await doc.ann.conflicts().writes.map(\.id) == [again.id])
    try await doc.ann.settle(try #require(again.id), .choose([.stored, .written]))
    #expect(try await doc.value == ["a": "cid", "b": "ann", "c": "ann"])
  }

  @Test("§4.17 a choice of the stored side holds if that side changes again")
  func yielding() async throws {
    try await doc.cid.edit("doc", [.set("/a", to: "cid", old: "ben")])
    try await doc.ann.settle(id, .prefer(.stored))
    #expect(try await doc.value == ["a": "cid", "b": "ben", "c": "ann"])
  }

  @Test("§4.17 a settled batch applies all its writes, and its author still needs the lease")
  func batchUnderLease() async throws {
    let tasks = try await doc.swarm.join(as: "ann").tasks
    _ = try await tasks.add(TaskSpecification(payload: 1))
    let token = try #require(try await tasks.claim().first).token
    let writes = [
      WriteRequest(try StateKey("n"), .operations([.increment(1)])),
      WriteRequest(try StateKey("doc"), document: DocumentWrite(.edits([.set("/a", to: "ann", old: "-")]))),
    ]
    let kept = try #require(try await refusedMerge { _ = try await tasks.write(writes, under: token) }.id)
    try await tasks.release(token)
    let error = await swarmError { try await doc.ann.settle(kept, .prefer(.written)) }
    #expect(error == .refused(.task(.leaseLost(token.task))))
    #expect(try await doc.cid.settle(kept, .prefer(.written)).count == 2)
    #expect(try await [doc.swarm.value("n"), doc.value?["a"]] == [1, "ann"])
  }

  @Test("§4.17 an agent's conflicts displace only its own, and a single mistaken edit is not kept")
  func limits() async throws {
    for number in 0...ConflictTable.limitPerAgent {
      _ = try await refusedMerge { try await doc.cid.edit("doc", [.set("/a", to: StateValue(number))]) }
    }
    #expect(try await refusedMerge { try await doc.ann.edit("doc", [.remove("/typo")]) }.id == nil)
    let page = try await doc.ann.conflicts(of: "doc")
    #expect(page.writes.count == 100 && page.writes.allSatisfy { $0.agent.description == "cid" })
    #expect(try await doc.ann.conflicts(before: page.next).writes.map(\.id) == [id])
  }

  @Test("§4.17 an agent's large writes displace only its own")
  func byteLimit() throws {
    var table = ConflictTable()
    let large = [UInt8](repeating: 0, count: ConflictTable.recordByteLimit)
    for id in 1...20 as ClosedRange<Revision> {
      let record = ConflictTable.Record(
        author: try AgentID(id == 1 ? "ben" : "cid"), time: 0, keys: [], conflicts: [], conflictCount: 1, request: large
      )
      table.insert(record, as: id)
    }
    #expect(table.order == [1] + Array(6...20))
  }

  @Test("§4.17 trimming keeps a write that would also create a key")
  func newKey() async throws {
    let writes = [
      WriteRequest(try StateKey("new"), document: DocumentWrite(.value(1))),
      WriteRequest(try StateKey("doc"), document: DocumentWrite(.edits([.set("/a", to: 9)]))),
    ]
    let kept = try #require(try await refusedMerge { _ = try await doc.cid.perform(writes) }.id)
    try await doc.swarm.trimHistory()
    #expect(try await doc.cid.conflict(kept) != nil)
  }

  @Test("§4.17 nothing of a deleted key is kept once the horizon has passed")
  func forgotten() async throws {
    try await doc.ben.delete("doc")
    try await doc.swarm.trimHistory()
    #expect(try await doc.ann.conflict(id) == nil)
  }
}
