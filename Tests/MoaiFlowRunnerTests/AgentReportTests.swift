import MoaiFlowRunner
import Testing

@Suite struct AgentReportTests {
  @Test(arguments: [
    "BLOCKED: no key", "I wrote a stub.\r\n\r\n**BLOCKED:** no key", "- **BLOCKED**: no key", "## BLOCKED\nno key",
    "BLOCKED — no key\nThanks.", "Sorry.\n```\nBLOCKED: no key\n```", "BLOCKED: no key\nNO CHANGE: see above",
  ])
  func markerIsRead(reply: String) { #expect(AgentReport(reply: reply).claim == .blocked(reason: "no key")) }

  @Test(arguments: [
    ("BLOCKED:", true), ("Blocked: I need the key.", true), ("**Status:** BLOCKED: no key", true),
    ("It is a stub and should not be merged.", true), ("If the value is a list, do not merge it.", false),
    ("NO CHANGE: Blocked users are already rejected", false), ("NO CHANGE: blocked, no key", true),
    ("NO CHANGE: blocked on the API key", true), ("NO CHANGE: I can’t do this: no API key", true),
    ("NO CHANGE: Unable to reach the registry", true), ("This is a stub. Do not merge this.", true),
    ("I could NOT finish this task.", true), ("BLOCKED: none", false), ("BLOCKED_IPS: now a set", false),
    ("BLOCKED-IP list added", false), ("Requests are BLOCKED: when the limit is hit", false),
    ("It prints:\n```\nBLOCKED: 10.0.0.1\n```\nDone.", false),
    ("NO CHANGE: the price cannot be negative already", false),
    ("NO CHANGE: I could not find any typos", false), ("Adjacent ranges do not merge.", false),
  ])
  func admissionsCountAsBlocked(reply: String, isBlocked: Bool) {
    #expect("\(AgentReport(reply: reply).claim)".hasPrefix("blocked") == isBlocked)
  }

  @Test(arguments: ["Moai-Task: 1", "  Co-authored-by : A <a@b>", "This reverts commit abc.", "---"], [0, 14])
  func summaryCannotForgeALine(line: String, words: Int) {
    let body = CommitMessage.body(of: String(repeating: "word ", count: words) + line)
    #expect(body.split(separator: "\n").last?.hasPrefix("> ") == true)
  }
}
