import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiMerge

@Suite struct WideObjectTests {
  private func digest(of value: StateValue) -> UInt64 {
    var hash = StableHash()
    value.digest(into: &hash)
    return hash.finalize()
  }

  @Test("a patched object has the size, depth and digest of a fresh one", arguments: sample(0..<40))
  func measures(seed: Int) throws {
    var random = SplitMix64(seed: UInt64(seed))
    let samples: [StateValue?] = [.none, .none, 1, "a\n\"é", 2.5, [], [[1]], ["a": ["b": [1]]], ["a": 1]]
    var plain: StateValue = ["wide": [:], "other": ["n": 1]]
    for number in 0..<70 { plain["wide"]?["f\(number)"] = "text" }
    var measured = plain
    measured.measure()
    for _ in 0..<30 {
      let old = plain
      for _ in 0...random.below(5) { plain["wide"]?["f\(random.below(80))"] = samples[random.below(samples.count)] }
      measured = try #require(try DocumentPatch(from: old, to: plain).applied(to: measured))
      measured.measure(restoresDigests: random.below(4) == 0)
      #expect(measured == plain && measured.depth == plain.depth)
      #expect(measured.encodedSize == JSONWriter.bytes(plain).count && digest(of: [measured]) == digest(of: [plain]))
    }
  }

  @Test("an overflowing sum is not reported as the same change")
  func overflow() throws {
    let outcome = DocumentMerge().merge(
      base: ["n": 0], stored: ["n": .int(.max)], written: ["n": .int(.max)], rules: try MergeRules(["/n": .sum]))
    #expect(outcome.conflicts.first?.description.hasSuffix("the sum of both changes would overflow") == true)
  }
}
