import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite(.patience) struct UndoTests {
  /// A reply that the agent `bot` and the person `ann` type into.
  private struct Desk {
    let doc: DocumentBench
    let bot: ScriptedCopy
    let ann: ScriptedCopy

    init(_ text: String, writers: [GlobPattern]? = nil) async throws {
      doc = try await DocumentBench(["text": StateValue(text)])
      var policy = KeyPolicy(pattern: GlobPattern("*"), merge: try MergeRules(["/text": .text]))
      policy.writers = writers
      try await doc.swarm.replaceSettings(SwarmSettings(policies: [policy]))
      bot = try await ScriptedCopy("bot", in: doc.swarm)
      ann = try await ScriptedCopy("ann", in: doc.swarm)
    }

    var text: String? { get async throws { try await doc.value?["text"]?.stringValue } }

    func type(_ text: String, at offset: Int, by copy: ScriptedCopy) async throws {
      try await copy.flush()
      try copy.type(text, at: offset)
      try await copy.flush()
    }

    func rewrite(_ text: String, by copy: ScriptedCopy) async throws {
      try await copy.flush()
      try copy.rewrite(text, asOneSplice: true)
      try await copy.flush()
    }

    @discardableResult
    func undo() async throws -> RewindReport { try await doc.ann.undo(lastChangeBy: "bot", in: "doc") }
  }

  @Test("§6.8 an undo removes exactly the agent's characters, and a redo returns them")
  func randomInsertions() async throws {
    for seed in UInt64(0)..<40 {
      var random = SplitMix64(seed: seed)
      let desk = try await Desk("Hello, ")
      var characters = "Hello, ".map { (character: $0, isBots: false) }
      for step in 0..<10 {
        let isBots = step == 0 || Bool.random(using: &random)
        let word = ["We ", "are ", "sorry", "a", " the ", "the "].randomElement(using: &random) ?? ""
        let offset = Int.random(in: 0...characters.count, using: &random)
        try await desk.type(word, at: offset, by: isBots ? desk.bot : desk.ann)
        characters.insert(contentsOf: word.map { ($0, isBots) }, at: offset)
      }
      let undo = try await desk.undo()
      #expect(try await desk.text == String(characters.filter { !$0.isBots }.map(\.character)), "seed \(seed)")
      #expect(undo.conflicts.isEmpty)
      try await desk.doc.ann.redo(try #require(undo.revision), in: "doc")
      #expect(try await desk.text == String(characters.map(\.character)), "seed \(seed)")
      try await desk.undo()
      #expect(try await desk.text == String(characters.filter { !$0.isBots }.map(\.character)), "seed \(seed)")
    }
  }

  @Test(
    "§6.8 a replacement that a person has retyped, split or extended stays, with a conflict",
    arguments: [
      ("Pay in 65 long days.", nil), ("Pay in 60 very long days.", nil), ("Pay in 60 longer days.", nil),
      ("Pay in days.", nil), ("Please pay in 60 long days.", "Please pay in 30 days."),
      ("Pay in 60 long working days.", "Pay in 30 working days."),
    ] as [(String, String?)])
  func replacement(edited: String, undone: String?) async throws {
    let desk = try await Desk("Pay in 30 days.")
    try await desk.rewrite("Pay in 60 long days.", by: desk.bot)
    try await desk.rewrite(edited, by: desk.ann)
    let report = try await desk.undo()
    #expect(try await desk.text == undone ?? edited)
    #expect(report.conflicts.map(\.path.description) == (undone == nil ? ["/text"] : []))
  }

  @Test("§6.8 a pause of ten seconds ends a change, and each undo takes the change before")
  func pauses() async throws {
    let desk = try await Desk("")
    for (index, pause) in [0, 9_000, 10_500, 9_000].enumerated() {
      desk.doc.bench.time.now += Int64(pause)
      try await desk.type("\(index) ", at: 2 * index, by: desk.bot)
    }
    try await desk.undo()
    #expect(try await desk.text == "0 1 ")
    try await desk.undo()
    #expect(try await desk.text == "")
    #expect(try await desk.undo().revision == nil)
  }

  @Test("§6.8 an undo has a writer's rights, and only its author can redo it")
  func rights() async throws {
    let desk = try await Desk("", writers: [GlobPattern("bot"), GlobPattern("ann"), GlobPattern("cid")])
    try await desk.type("draft", at: 0, by: desk.bot)
    let refusal = await swarmError { try await desk.doc.ben.undo(lastChangeBy: "bot", in: "doc") }
    #expect(refusal == .refused(.state(.notAllowed(try StateKey("doc"), try AgentID("ben")))))
    let revision = try #require(try await desk.undo().revision)
    for (state, target) in [(desk.doc.cid, revision), (desk.doc.ann, revision - 1)] {
      #expect(await swarmError { try await state.redo(target, in: "doc") }?.description.contains("cannot redo") == true)
    }
    #expect(try await desk.text == "")
  }

  @Test("§6.8 an undo refuses a change of several keys, and one that is trimmed")
  func refusals() async throws {
    let desk = try await Desk("")
    try await desk.doc.ben.transact { tx in
      try tx.increment("from", by: -5)
      try tx.increment("to", by: 5)
    }
    #expect(await invalidField { try await desk.doc.ann.undo(lastChangeBy: "ben", in: "from") } == "/state_key")
    try await desk.type("We ", at: 0, by: desk.bot)
    _ = try await desk.doc.swarm.trimHistory()
    try await desk.type("are", at: 3, by: desk.bot)
    guard case .trimmed? = await swarmError({ try await desk.undo() }) else { throw SwarmError.busy }
    #expect(try await desk.text == "We are")
  }

  @Test("§6.8 a retried undo takes back one change")
  func retry() async throws {
    let doc = try await DocumentBench([:])
    for amount: Int64 in [1, 10] { try await doc.ben.increment("n*", by: amount) }
    try await doc.ben.increment("n2", by: 7)
    let id = CommandID.random()
    for _ in 0..<2 { try await doc.ann.undo(lastChangeBy: "ben", in: "n*", id: id) }
    #expect(try await doc.swarm.value("n*") == 1)
    #expect(try await doc.swarm.value("n2") == 7)
  }
}
