import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Copies that type into a text with the rule `text` (rule §3.13).
@Suite struct TypingTests {
  private var doc: DocumentBench
  private let ann: ScriptedCopy
  private let ben: ScriptedCopy

  init() async throws {
    doc = try await DocumentBench(["text": "limit 50 here", "list": []])
    let rules = try MergeRules(["/text": .text])
    try await doc.swarm.replaceSettings(SwarmSettings(policies: [KeyPolicy(pattern: GlobPattern("*"), merge: rules)]))
    ann = try await ScriptedCopy("ann", in: doc.swarm)
    ben = try await ScriptedCopy("ben", in: doc.swarm)
  }

  private var text: String? { get async throws { try await doc.value?["text"]?.stringValue } }
  private var kept: [KeptWrite] { get async throws { try await doc.ann.conflicts().writes } }

  private func settle() async throws {
    for copy in [ann, ben, ann] { try await copy.flush() }
    #expect(try await ann.value == doc.value && ben.value == ann.value)
  }

  @Test("§3.13 two runs at one place stay whole, although their letters are equal")
  func equalLetters() async throws {
    try ann.type("t", at: 0)
    try ben.type("t", at: 0)
    try await ann.send()
    try await ben.send()
    try await ann.receive()
    try await ben.receive()
    try ben.type("o ", at: 2)
    try ann.type("he ", at: 1)
    try await ben.send()
    try await settle()
    #expect(try await text == "the to limit 50 here")
  }

  @Test("§3.13 overlapping replacements are one conflict, which has the whole run")
  func replacements() async throws {
    try ann.type("6", at: 6, removing: "50")
    try ann.type("0", at: 7)
    try await ann.flush()
    try ben.type("9", at: 6, removing: "50")
    try await ben.send()
    for (index, key) in "0 or more".enumerated() { try ben.type(String(key), at: 7 + index) }
    try await settle()
    let writes = try await kept
    #expect(try await text == "limit 60 here" && writes.count == 1)
    #expect(writes.first?.conflicts.map(\.written) == ["90 or more"])
    try await doc.ben.settle(try #require(writes.first?.id), .prefer(.written))
    #expect(try await text == "limit 90 or more here")
  }

  @Test("§3.13 two authors who remove one digit and type another never get both")
  func backspaceAndRetype() async throws {
    for copy in [ann, ben] {
      try copy.type("", at: 6, removing: "5")
      try await copy.send()
    }
    try ann.type("6", at: 6)
    try ben.type("9", at: 6)
    try await ben.flush()
    try await settle()
    #expect(try await text == "limit 90 here" && ben.rejection == nil)
    #expect(try await kept.count == 1)
  }

  @Test("§3.13 a late Backspace does not remove a digit that another author has typed again", arguments: ["60", "500"])
  func lateBackspace(number: String) async throws {
    try ben.type("", at: 7, removing: "0")
    try ann.type("", at: 7, removing: "0")
    try await ann.flush()
    try ann.type(number, at: 6, removing: "5")
    try await ann.flush()
    try await ben.send()
    try await settle()
    #expect(try await text == "limit \(number) here")
  }

  @Test("§3.13 drafts that change different digits of a number conflict")
  func digits() async throws {
    try ann.edit { $0["text"] = "limit 60 here" }
    try await ann.flush()
    try await ben.receive()
    try ann.edit { $0["text"] = "limit 70 here" }
    try ben.edit { $0["text"] = "limit 65 here" }
    try await settle()
    #expect(try await text == "limit 70 here" && ben.rejection != nil)
  }

  @Test("§3.13 removals combine, and an insertion survives a removal around it")
  func removals() async throws {
    try ann.type("", at: 0, removing: "limit 50")
    try ben.type("", at: 5, removing: " 50 ")
    try ben.type("🐝", at: 2)
    try await settle()
    #expect(try await text == "🐝here" && ben.rejection == nil)
  }

  @Test("§3.13 typing elsewhere is not rejected with a conflict")
  func independentTyping() async throws {
    try ann.type("60", at: 6, removing: "50")
    try ben.type("90", at: 6, removing: "50")
    try ben.type("L", at: 0, removing: "l")
    try await settle()
    #expect(try await text == "Limit 60 here")
  }

  @Test("§5.9 a copy shows another agent's text while its own typing is pending")
  func preview() async throws {
    try ann.type("a ", at: 0)
    try await doc.cid.edit("doc", [.append(" and there", to: "/text"), .append(1, to: "/list")])
    try await ann.receive()
    #expect(ann.value == ["text": "a limit 50 here and there", "list": [1]])
  }

  @Test("§5.9 waiting tokens become one entry, and the history shows a run as one change")
  func runs() async throws {
    let before = try await doc.swarm.status().revision
    for burst in 0..<3 {
      for number in 0..<100 { try ann.edit { $0["text"]?.stringValue? += " \(burst).\(number)" } }
      try await ann.flush()
    }
    #expect(try await doc.swarm.status().revision == before + 3)
    var query = HistoryQuery(try StateKey("doc"))
    query.asPatches = true
    query.combinesRuns = true
    guard case .history(let page) = try await doc.swarm.answer(.history(query)) else { throw SwarmError.closed }
    #expect(page.changes.map(\.firstRevision) == [before + 1, nil])
    #expect(page.changes[0].patch.map(\.new) == [ann.value?["text"]])
  }

  @Test(
    "§5.9 waiting appends combine in any text, and replacements only in a typed one", arguments: ["text", "status"])
  func replacedValues(field: String) async throws {
    func entries(for values: [String]) async throws -> Revision {
      let before = try await doc.swarm.status().revision
      for value in values { try ann.edit { $0[field] = StateValue(value) } }
      try await ann.flush()
      return try await doc.swarm.status().revision - before
    }
    #expect(try await entries(for: ["new\n"]) == 1)
    #expect(try await entries(for: ["running\n", "failed\n", "done\n"]) == (field == "text" ? 1 : 3))
    #expect(try await entries(for: ["done\nin", "done\nin ti", "done\nin time"]) == 1)
  }

  @Test("§3.13 three typists lose no key, keep their runs and meet no conflict", arguments: sample(0..<24))
  func randomTyping(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    let copies = [ann, ben, try await ScriptedCopy("cid", in: doc.swarm)]
    let words = ["the theme", "té 🐝 thé", "to\ntot tt"]
    var rests = words.map { Array($0.unicodeScalars)[...] }
    var isInFlight = [false, false, false]
    for (copy, start) in zip(copies, ["A", "B", "C"]) { try copy.type(start, at: 6) }
    while rests.contains(where: { !$0.isEmpty }) {
      let index = random.below(3)
      let copy = copies[index]
      switch random.below(4) {
      case 0 where !isInFlight[index] && !copy.state.value.pending.isEmpty:
        try await copy.send()
        isInFlight[index] = true
      case 1:
        try await copy.receive()
        isInFlight[index] = false
      default:
        guard let key = rests[index].popFirst() else { continue }
        _ = copy.value
        try copy.type(String(key), at: try #require(copy.state.value.runEnd?.offset))
      }
    }
    for copy in copies + copies { try await copy.flush() }
    let result = try #require(try await text)
    for (start, word) in zip(["A", "B", "C"], words) { #expect(result.contains(start + word), "\(result)") }
    #expect(result.utf8.count == 16 + words.joined().utf8.count)
    #expect(copies.allSatisfy { $0.rejection == nil && $0.value?["text"]?.stringValue == result })
  }

  @Test("§3.13 copies agree after random edits", arguments: sample(0..<24))
  func randomEdits(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    let copies = [ann, ben, try await ScriptedCopy("dan", in: doc.swarm)]
    var isInFlight = [false, false, false]
    let keys = ["a", "é", "🐝", " ", "\n", "e\u{301}", ""]
    for _ in 0..<120 {
      let index = random.below(3)
      let copy = copies[index]
      switch random.below(5) {
      case 0 where !isInFlight[index] && !copy.state.value.pending.isEmpty:
        try await copy.send()
        isInFlight[index] = true
      case 1:
        try await copy.receive()
        isInFlight[index] = false
      case 2: try await doc.cid.edit("doc", [.append(StateValue(keys[random.below(6)]), to: "/text")])
      default:
        var scalars = Array((copy.value?["text"]?.stringValue ?? "").unicodeScalars)
        let start = random.below(scalars.count + 1)
        scalars.replaceSubrange(
          start..<min(scalars.count, start + random.below(3)), with: keys[random.below(7)].unicodeScalars)
        try copy.edit { $0["text"] = StateValue(String(String.UnicodeScalarView(scalars))) }
      }
    }
    for copy in copies + copies { try await copy.flush() }
    let stored = try await doc.value
    #expect(copies.allSatisfy { $0.value == stored })
  }
}
