import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Typing keeps its place while other agents rewrite, remove and append (rule §3.13).
@Suite struct ExactStepTests {
  private struct Authors {
    let doc: DocumentBench
    let ann: ScriptedCopy
    let ben: ScriptedCopy

    init(_ text: String, hasPolicy: Bool = true) async throws {
      doc = try await DocumentBench(["text": StateValue(text), "list": [["id": "m", "text": ""]]])
      let policy = KeyPolicy(pattern: GlobPattern("*"), merge: try MergeRules(["/text": .text]))
      if hasPolicy { try await doc.swarm.replaceSettings(SwarmSettings(policies: [policy])) }
      ann = try await ScriptedCopy("ann", in: doc.swarm)
      ben = try await ScriptedCopy("ben", in: doc.swarm)
    }

    /// Sends all edits, Ann's first, and returns the text.
    func settle() async throws -> String {
      for copy in [ann, ben, ann] { try await copy.flush() }
      let stored = try await doc.value
      #expect(ann.value == stored && ben.value == stored)
      return ann.text
    }

    var kept: [KeptWrite] { get async throws { try await doc.ann.conflicts().writes } }
  }

  @Test("§3.13 typing stays between two fixed typos", arguments: [true, false], [true, false])
  func typos(isOneSplice: Bool, isTypingFirst: Bool) async throws {
    let both = try await Authors("Fix teh intro. Pay 100. Fix teh end.")
    try both.ann.rewrite("Fix the intro. Pay 100. Fix the end.", asOneSplice: isOneSplice)
    try both.ben.type("0", at: 22)
    for copy in isTypingFirst ? [both.ben, both.ann] : [both.ann, both.ben] { try await copy.send() }
    #expect(try await both.settle() == "Fix the intro. Pay 1000. Fix the end.")
  }

  @Test("§3.13 typing in a line that an agent has moved is a conflict", arguments: [true, false])
  func movedLine(isTypingFirst: Bool) async throws {
    let both = try await Authors("one two\nthree\nfour\n")
    try both.ann.rewrite("three\nfour\none two\n")
    try both.ben.type("!", at: 3)
    if isTypingFirst { try await both.ben.send() }
    #expect(try await both.settle() == (isTypingFirst ? "one! two\nthree\nfour\n" : "three\nfour\none two\n"))
    #expect(try await both.kept.count == 1)
  }

  @Test("§3.13 typing in a sentence that an agent has moved is a conflict")
  func movedSentence() async throws {
    let both = try await Authors("We ship on Monday. The tests are green, and all docs have been read. Thanks.")
    try both.ann.rewrite("The tests are green, and all docs have been read. We ship on Monday. Thanks.")
    try both.ben.type(" it", at: 7)
    #expect(try await both.settle().hasPrefix("The tests"))
    #expect(try await both.kept.count == 1)
  }

  @Test("§3.13 each run of a request keeps its exact place")
  func laterRuns() async throws {
    let both = try await Authors("go to bed")
    try both.ann.type("t", at: 3)
    try await both.ann.send()
    try both.ben.type("!", at: 9)
    try both.ben.type("-", at: 0)
    try both.ben.type("T", at: 4, removing: "t")
    try await both.ben.send()
    #expect(try await both.settle() == "-go tTo bed!")
  }

  @Test("§3.13 a reconnect tells the copy's own key from an equal one")
  func reconnect() async throws {
    let both = try await Authors("a: \nb: x\nc: ")
    try both.ben.type("y", at: 8)
    try await both.ben.send()
    try await both.ann.receive()
    try both.ann.type("y", at: 8)
    try await both.ann.flush()
    try both.ben.type("z", at: 9)
    try await both.ben.connect(to: both.doc.swarm)
    #expect(try await both.settle() == "a: \nb: xyyz\nc: ")
  }

  @Test("§3.13 a shared Backspace counts once, and the typing after it stays", arguments: [true, false])
  func sharedRemoval(isInFlight: Bool) async throws {
    let both = try await Authors("Mondayy")
    for copy in [both.ann, both.ben] { try copy.type("", at: 6, removing: "y") }
    try await both.ann.flush()
    for (index, key) in "s, not today".enumerated() { try both.ben.type(String(key), at: 6 + index) }
    if isInFlight { try await both.ben.send() }
    #expect(try await both.settle() == "Mondays, not today")
  }

  @Test("§3.13 two authors who retype one digit never get both, in any order", arguments: 0..<128)
  func retypedDigit(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    let both = try await Authors("pay 50")
    for (copy, digit) in [(both.ann, "6"), (both.ben, "9")] {
      try copy.type("", at: 4, removing: "5")
      if random.below(2) == 0 { try await copy.send() }
      try copy.type(digit, at: 4)
    }
    for _ in 0..<6 { try await [both.ann, both.ben][random.below(2)].step(&random) }
    let text = try await both.settle()
    #expect(text == "pay 60" || text == "pay 90", "\(text) \(both.ann.events) \(both.ben.events)")
    #expect(try await both.kept.count == 1)
  }

  @Test("§3.13 keys after a refusal join its conflict, until the author pauses")
  func refusedRun() async throws {
    let both = try await Authors("Wait 30 s")
    try both.ann.type("60", at: 5, removing: "30")
    try both.ben.type("9", at: 5, removing: "30")
    for key in "0 or so" {
      #expect(try await both.settle() == "Wait 60 s")
      try both.ben.type(String(key), at: 7)
    }
    _ = try await both.settle()
    let kept = try await both.kept
    #expect(kept.count == 1)
    try await both.doc.ben.settle(try #require(kept.first).id, .prefer(.written))
    #expect(try await both.settle() == "Wait 90 or so s")
    both.ben.state.advance(to: 2_000)
    try both.ben.type("0", at: 7)
    #expect(try await both.settle() == "Wait 900 or so s")
  }

  @Test("§3.13 two streams into one item each stay in one piece", arguments: sample(0..<256))
  func streams(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    let both = try await Authors("", hasPolicy: false)
    var sent = ["", ""]
    for number in 0..<100 {
      let index = random.below(2)
      let copy = [both.ann, both.ben][index]
      switch random.below(12) {
      case 0: try copy.edit { $0["list"]?.arrayValue?.insert(["id": StateValue(number)], at: 0) }
      case 11 where seed % 2 == 1: try copy.edit { $0["count\(index)"] = StateValue(number) }
      case 1..<6:
        let token = [" the", " to", "t", " \(index)"][random.below(4)]
        try copy.state.append(token, to: "/list/id=m/text", startsRun: false)
        sent[index] += token
      default: try await copy.step(&random)
      }
    }
    _ = try await both.settle()
    let text = both.ann.value?["list"]?.arrayValue?.last?["text"]?.stringValue
    #expect(text == sent[0] + sent[1] || text == sent[1] + sent[0], "\(sent) \(both.ann.events)")
  }

  @Test("§3.13 each typed character stays between its neighbours, or is reported", arguments: sample(0..<48))
  func identities(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    var scalars = (0x4E00..<0x9000).lazy.compactMap { Unicode.Scalar($0).map(Character.init) }.makeIterator()
    // Each character but white space occurs once, so it is its own identity.
    func fresh(_ count: Int) -> [Character] { (0..<count).compactMap { _ in scalars.next() } }
    let both = try await Authors((1...40).map { String(fresh(3)) + ($0 % 5 == 0 ? "\n" : " ") }.joined())
    var keys: [(edit: UInt64, text: [Character], index: Int)] = []
    var removed: Set<Character> = []
    for _ in 0..<100 {
      switch random.below(10) {
      case 0:
        var text = Array(both.ann.text)
        for _ in 0..<3 {
          let start = random.below(text.count - 3)
          let range = start..<start + random.below(4)
          removed.formUnion(text[range])
          text.replaceSubrange(range, with: fresh(random.below(3)))
        }
        try both.ann.rewrite(String(text), asOneSplice: seed % 3 == 0)
      case 1..<5:
        var text = Array(both.ben.text)
        let caret = keys.last.flatMap { text.firstIndex(of: $0.text[$0.index]) }
        let index = caret.flatMap { random.below(4) > 0 ? $0 + 1 : nil } ?? random.below(text.count + 1)
        text.insert(contentsOf: fresh(1), at: index)
        try both.ben.type(String(text[index]), at: String(text[..<index]).utf8.count)
        keys.append((both.ben.state.value.lastNumber, text, index))
      default: try await [both.ann, both.ben][random.below(2)].step(&random)
      }
    }
    let result = try await both.settle().filter { !$0.isWhitespace }
    let places = Dictionary(zip(result, 0...)) { first, _ in first }
    #expect(places.count == result.count)
    let rejections = both.ben.updates.compactMap(\.rejection)
    let accepted = keys.filter { key in !rejections.contains { $0.first...$0.last ~= key.edit } }
    #expect(accepted.count * 10 >= keys.count * 9)
    for (_, text, index) in accepted where !removed.contains(text[index]) {
      let place = try #require(places[text[index]])
      #expect(text[..<index].allSatisfy { places[$0] ?? .min < place })
      #expect(text[index...].allSatisfy { places[$0] ?? .max >= place })
    }
  }
}

extension ScriptedCopy {
  fileprivate var events: [StateValue] { updates.map { CopyEvent.update($0).json.data } }
  fileprivate var text: String { value?["text"]?.stringValue ?? "" }

  /// - Parameter asOneSplice: whether the edit reaches from the first difference to the last, as in 0.6.0.
  func rewrite(_ new: String, asOneSplice: Bool = false) throws {
    guard asOneSplice else { return try edit { $0["text"] = StateValue(new) } }
    let splice = TextSplice(from: UTF8String(text), to: UTF8String(new), takesWords: true)
    try type(splice.new.string, at: splice.offset, removing: splice.old.string)
  }

  /// Sends a request if it has one, reads the stream, or reconnects.
  func step(_ random: inout SplitMix64) async throws {
    var trial = state
    switch random.below(9) {
    case 0: try await connect(to: swarm)
    case 1..<5: if trial.nextRequest(at: 0) != nil { try await send() }
    default: try await receive()
    }
  }
}
