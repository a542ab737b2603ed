import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct FollowerSettlementTests {
  private var site: OfflineBench
  private var field: ScriptedCopy { site.field }

  init() async throws { site = try await OfflineBench() }

  private var keptIDs: [Revision] { get async throws { try await site.kept.map(\.id).reversed() } }

  /// Refuses the item `x`, two edits of it, and an unrelated title.
  private func refuseItem() async throws {
    try field.edit { $0.addItem("x", by: "field") }
    try field.edit { $0.changeItem("x") { $0["photos"] = ["roof"] } }
    try field.edit { $0["title"] = "mine" }
    try field.edit { $0.changeItem("x") { $0["rating"] = 4 } }
    try await site.office {
      $0.addItem("x", by: "office")
      $0["title"] = "theirs"
    }
    try await site.back()
  }

  @Test(
    "§5.15 one entry settles an edit with its followers, and leaves other refusals",
    arguments: [Settlement.discard, .prefer(.stored), .prefer(.written)])
  mutating func chain(settlement: Settlement) async throws {
    try await refuseItem()
    try await site.restart()
    let ids = try await keptIDs
    let before = await site.doc.swarm.machine.core.revision
    let id = CommandID(high: 9, low: 9)
    for _ in 1...2 { try await site.doc.ann.settle(ids[0], settlement, withFollowers: true, id: id) }
    #expect(await site.doc.swarm.machine.core.revision == before + 1)
    var mine = OfflineBench.item("x", by: "field")
    mine["photos"] = ["roof"]
    mine["rating"] = 4
    let expected = settlement == .prefer(.written) ? mine : OfflineBench.item("x", by: "office")
    try await site.restart()
    #expect(try await site.value.item("x") == expected)
    #expect(try await site.value["title"] == "theirs")
    #expect(try await keptIDs == [ids[2]])
    #expect(await JournalAudit(of: site.doc.bench.journal).problems == [])
  }

  @Test("§5.15 a follower's own followers are the later edits with its cause")
  func middle() async throws {
    try await refuseItem()
    let ids = try await keptIDs
    try await site.doc.ann.settle(ids[1], .discard, withFollowers: true)
    #expect(try await keptIDs == [ids[0], ids[2]])
  }

  @Test("§5.15 the changes that did not conflict keep their later edits", arguments: MergeConflict.Side.allCases)
  func otherChanges(side: MergeConflict.Side) async throws {
    try field.edit {
      $0["title"] = "mine"
      $0["owner"]?["rating"] = 1
      $0.add(-80, to: "budget")
    }
    try field.edit { $0["owner"]?["rating"] = 2 }
    try field.edit { $0.add(80, to: "budget") }
    try await site.office { $0["title"] = "theirs" }
    try await site.back()
    #expect(try await keptIDs.count == 3)
    try await site.doc.ann.settle(keptIDs[0], .prefer(side), withFollowers: true)
    let value = try await site.value
    #expect(value["title"] == (side == .written ? "mine" : "theirs"))
    #expect(value["budget"] == 100 && value["owner"]?["rating"] == 2)
    #expect(try await keptIDs.isEmpty)
  }

  @Test(
    "§5.15 a new conflict of any edit applies nothing, and the chain can be settled again", arguments: [false, true])
  func newConflict(isInFollower: Bool) async throws {
    try field.edit { $0.addItem("x", by: "field") }
    try field.edit {
      $0.changeItem("x") { $0["rating"] = 4 }
      $0["title"] = "mine"
    }
    try await site.office { $0.addItem("x", by: "office") }
    try await site.back()
    try await site.office { if isInFollower { $0["title"] = "later" } else { $0.changeItem("x") { $0["rating"] = 1 } } }
    let before = try await site.value
    let first = try await keptIDs[0]
    let error = await swarmError { try await site.doc.ann.settle(first, .prefer(.written), withFollowers: true) }
    guard case .refused(.document(.conflict(let refused)))? = error, let next = refused.id else {
      Issue.record("\(String(describing: error))")
      return
    }
    #expect(try await site.value == before)
    #expect((next == first) == isInFollower)
    try await site.doc.ann.settle(next, .prefer(.written), withFollowers: true)
    #expect(try await site.value.item("x")?["rating"] == 4)
    #expect(try await site.value["title"] == "mine")
    #expect(try await keptIDs.isEmpty)
  }

  @Test("§5.15 the edits of a deleted document are one chain", arguments: [Settlement.discard, .prefer(.written)])
  func deletedDocument(settlement: Settlement) async throws {
    for number in 1...3 { try field.edit { $0["owner"]?["rating"] = StateValue(number) } }
    try await site.recreate(["title": "school"])
    try await site.back()
    try await site.doc.ann.settle(keptIDs[0], settlement, withFollowers: true)
    #expect(try await site.value["owner"]?["rating"] == (settlement == .discard ? .none : 3))
    #expect(try await keptIDs.isEmpty)
  }

  @Test("§5.15 a side for each conflict cannot cover followers")
  func choices() async throws {
    try await refuseItem()
    let first = try await keptIDs[0]
    let field = await invalidField { try await site.doc.ann.settle(first, .choose([.stored]), withFollowers: true) }
    #expect(field == "/with_followers")
  }
}
