import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite(.patience) struct DeclaredIdentityTests {
  private struct Person: Codable, Identifiable, Equatable {
    var id: String
    var isAdmin = false
    var desk = 0
  }

  private struct Quota: Codable, Equatable {
    @Summed var left = 100
    @Summed var used = 0
  }

  private struct Team: Codable {
    var lead = Person(id: "ann")
    var onCall = ["db": Person(id: "ann")]
    var quotas: [String: Quota] = [:]
    @Summed var visits: [String: Int] = [:]
    var names: [String: String] = [:]
    @SharedText var text = ""
  }

  @Test("§3.15 an edit of an Identifiable record conflicts with its replacement, and merges with other edits")
  func records() async throws {
    #expect(try await race(Team(), { $0.lead = Person(id: "bob") }, { $0.lead.isAdmin = true }) == nil)
    #expect(try await race(Team(), { $0.lead.isAdmin = true }, { $0.lead = Person(id: "bob") }) == nil)
    #expect(
      try await race(Team(), { $0.onCall["db"]?.id = "bob" }, { $0.onCall["db"]?.isAdmin = true }) == nil)
    let merged = try await race(Team(), { $0.lead.desk = 2 }, { $0.lead.isAdmin = true })
    #expect(merged?.lead == Person(id: "ann", isAdmin: true, desk: 2))
  }

  @Test("§3.15 two agents cannot both take from a new entry's default")
  func defaults() async throws {
    let take: @Sendable (inout Team) -> Void = { $0.quotas["db", default: Quota()].left -= 1 }
    #expect(try await race(Team(), take, take) == nil)
    let use: @Sendable (inout Team) -> Void = { $0.quotas["db", default: Quota(left: 0)].used += 1 }
    #expect(try await race(Team(), use, use)?.quotas["db"] == Quota(left: 0, used: 2))
  }

  @Test(
    "§3.13 two replacements in one word, number or grapheme conflict",
    arguments: [
      ["это кот", "это кит", "это код"], ["to 🇩🇪", "to 🇩🇰", "to 🇪🇪"], ["1.5 mg", "2.5 mg", "1.9 mg"],
      ["größe", "gräße", "grösse"], ["👩🏻‍🚀", "👨🏻‍🚀", "👩🏻‍🚒"], ["किताब", "मिताब", "किताल"],
    ])
  func words(texts: [String]) async throws {
    #expect(try await race(Team(text: texts[0]), { $0.text = texts[1] }, { $0.text = texts[2] }) == nil)
  }

  @Test("§3.13 replacements in other words, and in a script without spaces, merge")
  func otherWords() async throws {
    for texts in [["это кот", "эта кот", "это кит", "эта кит"], ["雨が降る", "雪が降る", "雨が止む", "雪が止む"]] {
      let merged = try await race(Team(text: texts[0]), { $0.text = texts[1] }, { $0.text = texts[2] })
      #expect(merged?.text == texts[3])
    }
  }

  @Test("§3.13 a removal is shared only with a replacement that drops those characters")
  func sharedRemovals() async throws {
    let start = Team(text: "colour and size")
    let remove: @Sendable (inout Team) -> Void = { $0.text = "color and size" }
    #expect(try await race(start, { $0.text = "Colours and size" }, remove) == nil)
    #expect(try await race(start, { $0.text = "Colors and size" }, remove)?.text == "Colors and size")
  }

  @Test("keys that Swift treats as equal lose nothing")
  func equalKeys() async throws {
    let state = try await SwarmBench().open().join(as: "ann").state
    let team = try await state.shared("doc", initial: Team())
    func twins(_ first: StateValue, _ second: StateValue) throws -> StateValue {
      .object(try StateObject([StateObject.Field("caf\u{E9}", first), StateObject.Field("cafe\u{301}", second)]))
    }
    try await state.put(twins(1, 2), field: "visits", in: "doc")
    try await state.put(twins("a", "b"), field: "names", in: "doc")
    try await team.flush()
    #expect(team.value.visits == ["café": 3])
    for key in ["other", "café"] {
      try team.edit {
        $0.visits[key, default: 0] += 1
        $0.names["other"] = key
      }
      try await team.flush()
      let stored = try await state.read("doc")?.value
      #expect(stored?["names"]?.objectValue?.count == 3)
      #expect(
        stored?["visits"]?.objectValue?.fields.reduce(0) { $0 + ($1.value.intValue ?? 0) } == (key == "other" ? 4 : 5))
    }
    #expect(team.value.visits == ["café": 4, "other": 1])
  }

  private struct Plan: Codable {
    enum CodingKeys: String, CodingKey {
      case window, steps
      case totalCost = "total_cost"
      case notes = "body"
    }

    @Indivisible var window = [1, 10]
    @Summed var totalCost = 0
    @SharedText var notes = "one two"
    var steps: [Plan] = []

    func encode(to encoder: any Encoder) throws {
      var fields = encoder.container(keyedBy: CodingKeys.self)
      try fields.encode(window, forKey: .window)
      try fields.encode(totalCost, forKey: .totalCost)
      try fields.encode(notes, forKey: .notes)
      try fields.encode(steps, forKey: .steps)
    }
  }

  @Test("§3.14 a handwritten encoding keeps its rules, and its items still need no ID")
  func handwritten() async throws {
    let start = Plan(steps: [Plan()])
    #expect(try await race(start, { $0.window[0] = 8 }, { $0.window[1] = 3 }) == nil)
    #expect(try await race(start, { $0.totalCost += 1 }, { $0.totalCost += 2 })?.totalCost == 3)
    #expect(try await race(start, { $0.notes = "1 two" }, { $0.notes = "one 2" })?.notes == "1 2")
  }
}
