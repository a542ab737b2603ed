import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

@Suite(.patience) struct TypedFormTests {
  private struct Bill: Codable, Equatable {
    var hours: [Varied.Role: Int] = [.api: 1]
    var cost: Decimal = 0.5
    var took = Duration.seconds(1)
    var seen: Set<UUID> = [Varied.id(1)]
    var parts: [Bill] = []
  }

  private func edited<Value: Codable & Sendable>(
    _ stored: StateValue, _ initial: Value, _ body: (inout Value) -> Void
  ) throws -> StateValue {
    let coder = DocumentCoder(initial: initial)
    return try coder.editing(coder.read(stored), body).edit.value
  }

  /// `Bill()` in the forms of `JSONEncoder`, as releases up to 0.8.0 could store it.
  private static let foundationBill: StateValue = [
    "hours": ["api", 1], "cost": 0.5, "took": [0, 1_000_000_000_000_000_000],
    "seen": ["AB000000-0000-0000-0000-000000000001"], "parts": [],
  ]

  @Test func aNewDocumentHasThePortableForms() throws {
    let id = StateValue(Varied.id(1).uuidString.lowercased())
    let portable: StateValue = ["hours": ["api": 1], "cost": "0.5", "took": "PT1S", "seen": [id], "parts": []]
    #expect(try edited([:], Bill()) { _ in } == portable)
  }

  @Test func aDocumentInFoundationsFormsKeepsThem() async throws {
    let doc = try await DocumentBench(Self.foundationBill)
    let bill = try await doc.ann.shared("doc", initial: Bill(hours: [:], cost: 0, took: .zero, seen: []))
    #expect(bill.value == Bill())
    let wanted = Bill(hours: [.ops: 2], cost: 1.25, took: .seconds(2), seen: [Varied.id(2)], parts: [Bill()])
    try bill.edit { $0 = wanted }
    try await bill.close()
    let expected: StateValue = [
      "hours": ["ops", 2], "cost": 1.25, "took": [0, 2_000_000_000_000_000_000],
      "seen": ["AB000000-0000-0000-0000-000000000002"], "parts": [Self.foundationBill],
    ]
    let stored = try #require(try await doc.value)
    #expect(stored == expected)
    #expect(try JSONDecoder().decode(Bill.self, from: Data(stored.description.utf8)) == wanted)
  }

  @Test func eachPartOfAMixedDocumentKeepsItsForm() throws {
    var stored = Self.foundationBill
    stored["cost"] = "0.12345678901234567890123"
    let new = try edited(stored, Bill()) { bill in
      bill.hours[.ops] = 2
      bill.cost += 1
      bill.took = .seconds(2)
    }
    let expected: StateValue = [
      "hours": ["api", 1, "ops", 2], "cost": "1.12345678901234567890123", "took": [0, 2_000_000_000_000_000_000],
      "seen": ["AB000000-0000-0000-0000-000000000001"], "parts": [],
    ]
    #expect(new == expected)
  }

  @Test func anotherLanguagesSpellingsSurvive() throws {
    let ids = (1...9).reversed().map { StateValue(Varied.id($0).uuidString.lowercased()) }
    let twice = StateValue(Varied.id(9).uuidString)
    let stored: StateValue = ["hours": ["api": 1], "cost": "0.50", "took": "P1DT2.5S", "seen": .array(ids + [twice])]
    let new = try edited(stored, Bill()) { bill in
      #expect(bill.cost == 0.5 && bill.took == .seconds(86_402.5))
      bill.seen.remove(Varied.id(9))
      bill.hours[.ops] = 2
    }
    #expect(
      new == ["hours": ["api": 1, "ops": 2], "cost": "0.50", "took": "P1DT2.5S", "seen": .array(Array(ids[1...]))])
  }

  @Test func aMovedItemKeepsItsUnknownFields() throws {
    struct Item: Codable { var id: Int, done: Bool }
    let stored: StateValue = ["a": [], "b": [["id": 1, "done": false, "owner": "ben"]]]
    let new = try edited(stored, [String: [Item]]()) { $0 = ["a": [Item(id: 1, done: true)], "b": []] }
    #expect(new == ["a": [["id": 1, "done": true, "owner": "ben"]], "b": []])
  }

  @Test func aMissingFieldTakesItsDefault() throws {
    struct Item: DefaultValueProviding, Equatable {
      static let defaultValue = Item(id: 0)
      var id: Int
      var size = 3
    }
    struct Newer: Codable, Equatable {
      var cell = Varied.Cell(x: 1, y: 2)
      var owner: String? = "me"
      @Latest var mood: String? = "good"
      var items: [Item] = []
      var count = 7
    }
    let new = try edited(["cell": ["x": 5], "items": [["id": 1]]], Newer()) { value in
      #expect(value == Newer(cell: .init(x: 5, y: 2), owner: nil, mood: nil, items: [Item(id: 1)]))
      value.count += 1
    }
    #expect(new == ["cell": ["x": 5], "items": [["id": 1]], "count": 8])
  }

  @Test func openingNamesAFieldThatCannotHold() async throws {
    struct Box<Value: Codable & Sendable>: Codable { var part: Value }
    struct Twice: Codable { var maybe: Int?? }
    struct Anonymous: Codable { @Summed var count = 0 }
    struct Hidden: Codable { @Latest var inner = Anonymous() }
    struct Forgetful: Codable {
      var id = UUID()
      init() {}
      init(from decoder: any Decoder) {}
    }
    let state = try await DocumentBench([:]).ann
    func field(_ value: some Codable & Sendable) async -> String? {
      await invalidField { _ = try await state.shared("new", initial: Box(part: value)) }
    }
    struct Partial: Codable {
      var cached = 0
      enum CodingKeys: CodingKey {}
    }
    #expect(await field(["a": Partial(cached: 1)]) == "/part/a/cached")
    #expect(await field(Twice()) == "/part/maybe")
    #expect(await field([1, Double.nan]) == "/part/1")
    #expect(await field([Anonymous()]) == "/part")
    #expect(await field(Hidden()) == "/part/inner")
    #expect(await field([Forgetful()]) == "/part/0/id")
    #expect(try await state.read("new") == nil)
    let list = try await state.shared("list", initial: [Partial(), Partial()])
    #expect(await invalidField { try list.edit { $0[1].cached = 1 } } == "/1/cached")
  }

  @Test func aDecoderThatTriesSeveralTypesKeepsAString() throws {
    struct Either: Decodable {
      let isNumber: Bool
      init(from decoder: any Decoder) { isNumber = (try? UInt64(from: decoder)) != nil }
    }
    let digits = try StateValue(encoding: UInt64.max)
    #expect(try digits.decoded(as: UInt64.self) == .max && !digits.decoded(as: Either.self).isNumber)
  }

  @Test func stateValueIsCodable() throws {
    let value: StateValue = ["a": [1, 1.5, true, .null, "x", [:], .int(.max)]]
    #expect(try JSONDecoder().decode(StateValue.self, from: JSONEncoder().encode(value)) == value)
  }

  @Test(
    arguments: [
      ["status": ["done": [:], "open": [:]]], ["hours": ["api", "ops", 5, 0]], ["hours": [5]], ["range": [8, 1]],
      ["history": [["done": [:], "open": [:]]]], ["price": "many"],
    ] as [StateValue])
  func assigningAWholeValueRepairsADocument(damage: StateValue) async throws {
    var stored = damage
    stored["unknown"] = 1
    let doc = try await DocumentBench(StateValue(encoding: Varied()))
    let copy = try await doc.ann.shared("doc", initial: Varied())
    try await copy.untyped.edit { [stored] in $0 = stored }
    try await copy.flush()
    #expect(await invalidField { _ = try await doc.ben.shared("doc", initial: Varied()) } != nil)
    #expect(await invalidField { try copy.edit { $0.seen = $0.seen.union([UUID()]) } } != nil)
    try copy.edit { $0 = Varied(seen: [UUID()]) }
    try await copy.close()
    let repaired = try await doc.ben.shared("doc", initial: Varied()).value
    #expect(repaired == Varied(seen: repaired.seen) && repaired.seen.count == 1)
    #expect(try await doc.value?["unknown"] == 1)
  }
}
