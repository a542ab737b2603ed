import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiMerge

@Suite struct TextPatchTests {
  private static let pieces = [
    "a", "word ", "é", "è", "🐝", "\n", "\r\n", "\"", "\u{1}", "\t", String(repeating: "long ", count: 40),
  ]

  private func text(_ random: inout SplitMix64, count: Int) -> [String] {
    (0..<count).map { _ in Self.pieces[random.below(Self.pieces.count)] }
  }

  private func edited(_ pieces: [String], _ random: inout SplitMix64) -> [String] {
    var pieces = pieces
    for _ in 0...random.below(3) {
      let start = random.below(pieces.count + 1)
      pieces.replaceSubrange(
        start..<min(pieces.count, start + random.below(3)), with: text(&random, count: random.below(3)))
    }
    return pieces
  }

  @Test("§4.14 every form of a text's patch leads to the same text, and back", arguments: sample(0..<400))
  func forms(seed: Int) throws {
    var random = SplitMix64(seed: UInt64(seed))
    let pieces = text(&random, count: seed % 10 == 0 ? 1_000 : random.below(20))
    let old: StateValue = ["list": [["text": StateValue(pieces.joined())]]]
    let new: StateValue = ["list": [["text": StateValue(edited(pieces, &random).joined())]]]
    let patch = DocumentPatch(from: old, to: new)
    let compact = patch.compacted(on: old)
    var writer = ByteWriter()
    compact.encode(into: &writer)
    var reader = ByteReader(writer.bytes)
    #expect(try DocumentPatch(from: &reader) == compact)
    #expect(try compact.applied(to: old) == new && compact.reversed.applied(to: new) == old)
    #expect(compact.inWholeLines(on: old) == patch)
    for isTyped in [false, true] {
      let steps = try #require(patch.textSteps(on: old) { _ in isTyped })
      #expect(try steps.applied(to: old) == new && steps.inWholeLines(on: old).applied(to: old) == new)
    }
    var measured = new
    measured.measure()
    #expect(measured.encodedSize == JSONWriter.bytes(new).count && measured.depth == 3)
    measured["more"] = 1
    #expect(measured.encodedSize == JSONWriter.bytes(measured).count)
  }

  @Test("§5.9 a run has the effect of its steps", arguments: sample(0..<400))
  func runs(seed: Int) throws {
    var random = SplitMix64(seed: UInt64(seed))
    let first = text(&random, count: random.below(4))
    let second = edited(first, &random)
    let texts = [first, second, edited(second, &random)].map { UTF8String($0.joined()) }
    let splices = [TextSplice(from: texts[0], to: texts[1]), TextSplice(from: texts[1], to: texts[2])]
    let touches =
      splices[1].offset <= splices[0].offset + splices[0].new.count && splices[1].range.upperBound >= splices[0].offset
    #expect(splices[0].followed(by: splices[1]).flatMap { [$0].applied(to: texts[0]) } == (touches ? texts[2] : nil))
  }

  @Test(
    "§3.13 a typed text merges by characters",
    arguments: [
      ("Ask", "Done\nAsk", "Ask Kim", "Done\nAsk Kim"), ("helo", "Helo", "hello", "Hello"), ("", "a", "a", "aa"),
      ("a b c", "a c", "a", "a"), ("teh cat", "the cat", "the cat!", "the cat!"), ("30", "60", "90", nil),
      ("30", "60", "35", nil), ("x 30 y", "x  y", "x 35 y", nil), ("日本語", "日本の語", "日本語だ", "日本の語だ"),
      ("one two three", "1 two 3", "one 2 three", "1 2 3"),
    ] as [(String, String, String, String?)])
  func characters(base: String, stored: String, written: String, expected: String?) throws {
    var merger = Merger(sameChange: .standard) { _ in nil }
    merger.rules = try MergeRules(["": .text])
    merger.countsRepeats = true
    #expect(merger.outcome(StateValue(base), StateValue(stored), StateValue(written)).value?.stringValue == expected)
  }
}
