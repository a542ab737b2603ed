import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiMerge

@Suite struct TextCheckTests {
  /// A result that is wrong on purpose, and one that is right.
  struct Example: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let law: Violation.Law
    let format: DocumentFormat
    let versions: [String]
    let wrong: String
    let right: String?

    init(
      _ name: String, _ law: Violation.Law, _ format: DocumentFormat, _ versions: String..., wrong: String,
      right: String? = nil
    ) {
      testDescription = name
      self.law = law
      self.format = format
      self.versions = versions
      self.wrong = wrong
      self.right = right
    }
  }

  static let examples = [
    Example(
      "a lost insertion", .whole, .markdown, "- a\n", "- a\n- b\n", "- a\n- c\n", wrong: "- a\n- b\n",
      right: "- a\n- b\n- c\n"),
    Example(
      "woven insertions", .whole, .markdown, "- a\n", "- a\n- b\n- c\n", "- a\n- x\n- y\n",
      wrong: "- a\n- b\n- x\n- c\n- y\n", right: "- a\n- x\n- y\n- b\n- c\n"),
    Example(
      "a dropped first line", .whole, .markdown, "# L\n", "# L\n\nopen\ndisk\n\nend\n", "# L\n\nopen\nkey\n",
      wrong: "# L\n\nopen\ndisk\n\nend\nkey\n", right: "# L\n\nopen\ndisk\n\nend\n\nopen\nkey\n"),
    Example(
      "a line that no author wrote", .whole, .markdown, "- a\n", "- a\n- b\n", "- c\n- a\n",
      wrong: "- c\n- a\n- b\n- d\n"),
    Example(
      "an item under another heading", .place, .markdown, "# A\n- a\n", "# A\n- a\n# B\n", "# A\n- a\n- b\n",
      wrong: "# A\n- a\n# B\n- b\n", right: "# A\n- a\n- b\n# B\n"),
    Example(
      "a key in another table", .place, .toml, "[a]\n", "[a]\n[b]\n", "[a]\nx = 1\n", wrong: "[a]\n[b]\nx = 1\n",
      right: "[a]\nx = 1\n[b]\n"),
    Example(
      "an item away from its neighbours", .place, .markdown, "- a\n- b\n", "- z\n- a\n- b\n", "- a\n- n\n- b\n",
      wrong: "- z\n- a\n- b\n- n\n", right: "- z\n- a\n- n\n- b\n"),
    Example(
      "a lost reordering", .place, .markdown, "- a\n- b\n", "- b\n- a\n", "- a\n- b\n- c\n", wrong: "- a\n- b\n- c\n",
      right: "- b\n- a\n- c\n"),
    Example(
      "a tick on the wrong step", .identity, .markdown, "1. [ ] a\n2. [ ] b\n", "1. [ ] b\n2. [ ] a\n",
      "1. [x] a\n2. [ ] b\n", wrong: "1. [x] b\n2. [ ] a\n", right: "1. [ ] b\n2. [x] a\n"),
    Example(
      "a value under the wrong parent", .identity, .yaml, "a:\n  n: 1\nb:\n  n: 1\n", "b:\n  n: 1\na:\n  n: 1\n",
      "a:\n  n: 2\nb:\n  n: 1\n", wrong: "b:\n  n: 2\na:\n  n: 1\n", right: "b:\n  n: 1\na:\n  n: 2\n"),
    Example(
      "a removed item that returns", .identity, .markdown, "# A\n- x\n# B\n", "# A\n# B\n- x\n", "# A\n# B\n",
      wrong: "# A\n# B\n- x\n", right: "# A\n# B\n"),
    Example(
      "an item in two places", .identity, .markdown, "- x\n# A\n# B\n", "# A\n- x\n# B\n", "# A\n# B\n- x\n",
      wrong: "# A\n- x\n# B\n- x\n"),
    Example(
      "an edit that a removal loses", .identity, .yaml, "a: 1\nb: 1\n", "b: 1\n", "a: 2\nb: 1\n", wrong: "b: 1\n"),
    Example(
      "a blend that loses a word", .identity, .text, "cp the old file here\n", "mv the old file here\n",
      "cp the old file there\n", wrong: "mv the file there\n", right: "mv the old file there\n"),
    Example(
      "half of a removed paragraph", .identity, .markdown, "open\ndisk\n\nopen\nkey\n\nopen\nfan\n",
      "open\nkey\n\nopen\nfan\n", "open\ndisk\n\nopen\nfan\n", wrong: "open\n\nopen\nfan\n", right: "open\nfan\n"),
    Example(
      "a repeated key", .form, .yaml, "a: 1\n", "a: 1\nb: 1\n", "b: 1\na: 1\n", wrong: "b: 1\na: 1\nb: 1\n",
      right: "a: 1\nb: 1\n"),
    Example(
      "a repeated heading", .form, .markdown, "x\n", "x\n# A\n- a\n", "x\n# A\n- b\n",
      wrong: "x\n# A\n- a\n# A\n- b\n", right: "x\n# A\n- a\n- b\n"),
    Example(
      "keys with two indentations", .form, .yaml, "a:\n  b: 1\n", "a:\n    b: 1\n", "a:\n  b: 1\n  c: 1\n",
      wrong: "a:\n    b: 1\n  c: 1\n", right: "a:\n    b: 1\n    c: 1\n"),
  ]

  private static func verdict(on result: String, of versions: [String], _ format: DocumentFormat) -> TextCheck.Verdict {
    let table = LineTable(expectingBytes: 0)
    let reader = OutlineReader(table, format: format)
    let outlines = (versions + [result]).map { reader.outline(of: table.lines(of: Array($0.utf8))) }
    let options = TextOptions(format: format)
    return TextCheck.verdict(
      on: outlines[3], of: Sides(base: outlines[0], stored: outlines[1], written: outlines[2]),
      words: OutlineWords(table, base: outlines[0], budget: options.budget), options: options)
  }

  @Test("§3.12 the check refuses a wrong result by its law, and accepts the right one", arguments: examples)
  func wrongOnPurpose(_ example: Example) {
    let laws = Self.verdict(on: example.wrong, of: example.versions, example.format).violations.map(\.law)
    #expect(laws.contains(example.law), "\(laws)")
    guard let right = example.right else { return }
    #expect(Self.verdict(on: right, of: example.versions, example.format).violations.isEmpty)
  }

  @Test("§3.12 a result that only the surroundings of the changes were checked for also passes the whole check")
  func abridged() throws {
    let pieces = [
      "# A", "## B", "- a", "  - b", "", "text", "```", "1. x", "k:", "  j: 1", "- k: 1", "[t]", "[[u]]", "a = 1",
    ]
    var accepted = 0
    for seed in sample(1...600) {
      var random = SplitMix64(seed: UInt64(seed))
      let format = [DocumentFormat.markdown, .yaml, .toml, .code][seed % 4]
      let base = (0..<24).flatMap { number -> [String] in
        switch format {
        case .markdown: ["## S\(number)", "- item \(number)", "- same", "", "Text \(number).", ""]
        case .yaml: ["s\(number):", "  j: 1", "  list:", "  - k: 1", "    n: \(number)"]
        case .toml: ["[s\(number)]", "a = 1", "[[s\(number).u]]", "n = \(number)"]
        default: ["f\(number) {", "  same", "  call \(number)", "}"]
        }
      }
      let place = random.below(base.count - 12)
      let sides = (0..<2).map { _ in
        var lines = base
        let start = place + random.below(8)
        let taken = Array(lines[start..<start + random.below(4)])
        lines.removeSubrange(start..<start + taken.count)
        let added = random.below(2) == 0 ? taken : (0..<random.below(3)).map { _ in pieces[random.below(pieces.count)] }
        lines.insert(contentsOf: added, at: random.below(3) == 0 ? random.below(lines.count) : start)
        return lines
      }
      let versions = ([base] + sides).map { $0.joined(separator: "\n") + "\n" }
      let outcome = DocumentMerge().merge(
        base: StateValue(versions[0]), stored: StateValue(versions[1]), written: StateValue(versions[2]), format: format
      )
      guard let merged = outcome.value?.stringValue, Set(versions).count == 3 else { continue }
      let verdict = Self.verdict(on: merged, of: versions, format)
      let unlisted = verdict.guesses.filter { guess in
        !outcome.combined.contains { $0.line == guess.lines.lowerBound + 1 }
      }
      #expect(verdict.violations.isEmpty && unlisted.isEmpty, "seed \(seed)")
      accepted += 1
    }
    #expect(accepted > 20)
  }
}
