import MoaiFlowRunner
import Testing

@Suite struct AgentTextTests {
  @Test(arguments: [
    ("Closes #3", "Closes ref #3"), ("This FIXES: a/b#3.", "This FIXES: ref a/b#3."),
    ("Resolved\nhttps://x.org/a/b/issues/3", "Resolved\nref https://x.org/a/b/issues/3"),
    ("Thanks @ann, (@bo)", "Thanks @ ann, (@ bo)"), ("[skip ci] [No CI]", "(skip ci) (No CI)"),
    ("See #3, a@b.org, `@Test` and x[i]", "See #3, a@b.org, `@Test` and x[i]"),
  ])
  func aCommitBodyTriggersNothing(summary: String, body: String) { #expect(CommitMessage.body(of: summary) == body) }

  @Test func wrappingLeavesNoSingleWordsInAParagraph() {
    let line = Array(repeating: "word", count: 15).joined(separator: " ")
    let lines = CommitMessage.body(of: "\(line)\n\(line)\n- item").split(separator: "\n")
    #expect(lines.map { $0.split(separator: " ").count } == [14, 14, 2, 2])
  }

  @Test(arguments: [
    ("Adds **bold** totals (see `a b`).", "Adds bold totals (see `a b`)."),
    ("Ask @ann, or see https://x.org.", "Ask `@ann`, or see `https://x.org`."),
    ("![a](b) <img src=x>", "`![a](b`) `<img` `src=x>`"), ("`a`@ann", "`` `a`@ann ``"),
    ("it failed (output in /a b/1-check.log)", "it failed"),
    ("Read /usr/bin/env, not /api/v1/users", "Read …/env, not /api/v1/users"),
  ])
  func aReportLineIsProseWithoutMarkup(text: String, markdown: String) { #expect(ReportText.line(text) == markdown) }
}
