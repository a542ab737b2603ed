import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiMerge

/// `Tests/Hub/test_hub_markdown.py` compares the headings with those of markdown-it.
@Suite struct TextSectionsTests {
  @Test(
    "§4.16 replacing a section leaves the later ones",
    arguments: [
      ("# A\n1. ```sh\n   make\n   ```\n# B\n", "# A\nnew\n# B\n"),
      ("# A\nold\n # B\n", "# A\nnew\n # B\n"),
      ("# A\n<script>\n\n# no heading\n</script>\n# B\n", "# A\nnew\n# B\n"),
      ("# A\n<details>\n\nold\n\n</details>\n# B\n", "# A\nnew\n# B\n"),
      ("\u{FEFF}# A\nold\n# B\n", "\u{FEFF}# A\nnew\n# B\n"),
      ("# A\n***\nB\n=\n", "# A\nnew\n\nB\n=\n"),
      ("## A\n| a |\n|---|\n| b |\n---\n# B\n", "## A\nnew\n# B\n"),
      ("## A\n[a]: /b 'c'\n---\n# B\n", "## A\nnew\n# B\n"),
    ] as [(UTF8String, UTF8String)])
  func replacing(text: UTF8String, expected: UTF8String) throws {
    let sections = TextSections(text)
    #expect(sections.replacing(try sections.section(named: "A"), with: "new") == expected)
  }

  @Test("§4.16 a heading directly below an opening tag counts only if no other has its name")
  func headingsInTags() throws {
    let prompt = TextSections("<rules>\n## A\n- one\n## B\n</rules>\n", for: "A")
    #expect(
      prompt.appending("- two", to: try prompt.section(named: "A")) == "<rules>\n## A\n- one\n- two\n## B\n</rules>\n")
    #expect(try TextSections("<div>\n# A\n</div>\n\n# A\n", for: "A").section(named: "A").lines == 4..<5)
  }

  @Test("§4.16 an underlined heading of two lines replaces the section's heading")
  func wrappedHeading() throws {
    let sections = TextSections("# A\nold\n")
    #expect(sections.replacing(try sections.section(named: "A"), with: "one\ntwo\n===\n") == "one\ntwo\n===\n")
  }

  @Test("§4.16 an edit of a section keeps every other heading, or is refused")
  func otherHeadings() {
    let lines = ["# @", "## @", "  ## @", "@", "===", "---", "", "", "- @", "> @", "```", "<div>", "<!--", "-->"]
    var accepted = 0
    for seed in sample(1...2_000) {
      var random = SplitMix64(seed: UInt64(seed))
      func text(_ numbers: Range<Int>) -> UTF8String {
        UTF8String(numbers.map { lines[random.below(lines.count)].replacing("@", with: "t\($0)") + "\n" }.joined())
      }
      let whole = text(0..<9)
      let old = TextSections(seed.isMultiple(of: 3) ? whole.withoutLineBreak : whole)
      guard let section = old.sections.randomElement(using: &random),
        let target = old.sections.randomElement(using: &random)
      else { continue }
      let others = Set(old.sections.filter { !section.lines.contains($0.lines.lowerBound) }.map(\.heading))
      let new = text(9..<11)
      let results = [
        old.appending(new, to: section), old.replacing(section, with: new), old.removing(section),
        old.substituting(new, for: section), old.moving(section, to: target, after: seed.isMultiple(of: 2)),
      ]
      for case let result? in results {
        #expect(others.isSubset(of: TextSections(result).headings), "seed \(seed)")
        accepted += 1
      }
    }
    #expect(accepted > 500)
  }
}
