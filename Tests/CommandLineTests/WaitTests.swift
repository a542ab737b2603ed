import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// Waiting for whatever concerns an agent (rule §5.8).
@Suite("waiting for anything", .processes) struct WaitTests {
  private static let events: [(request: (path: String, body: String), kind: String)] = [
    (("messages", #"{"agent_id": "bob", "to": "ann", "body": "secret"}"#), "message"),
    (("tasks", #"{"agent_id": "bob", "payload": 1}"#), "task"),
    (("proposals", #"{"agent_id": "bob", "body": "large"}"#), "vote_wanted"),
    (("state/plan/ops", #"{"agent_id": "bob", "ops": [{"op": "increment", "by": 1}]}"#), "state"),
  ]

  @Test("§5.8 over HTTP: each kind ends the wait, is heard once, and nothing of what others wrote is in the answer")
  func hub() throws {
    let hub = try HubProcess()
    for agent in ["ann", "bob"] { #expect(try hub("PUT", "agents/\(agent)", "{}").status < 300) }
    let path = "agents/ann/concerns?key=plan"
    var since = try #require(try hub("GET", path).json()["cursor"]?.stringValue)
    for event in WaitTests.events {
      #expect(try hub("GET", "\(path)&since=\(since)").json()["kinds"] == [], "before \(event.kind)")
      let waiting = try hub.address.ask("GET", "\(path)&since=\(since)&wait_ms=60000")
      #expect(try hub("POST", event.request.path, event.request.body).status < 300, "\(event.kind)")
      let answer = try HubAddress.parse(try waiting.readToEnd())
      let found = try answer.json()
      let kinds = found["kinds"]?.arrayValue?.compactMap(\.stringValue) ?? []
      #expect(kinds.contains(event.kind), "\(event.kind): \(answer.body)")
      #expect(!answer.body.contains("secret"))
      since = try #require(found["cursor"]?.stringValue)
    }
    #expect(try hub("GET", "agents/eve/concerns").code == "unknown_agent")
    #expect(try hub("GET", "agents/ann/concerns?since=x").json()["field"] == "/since")
  }

  @Test("§5.8 the command ends when something comes, with a line for a model; if nothing comes it says no")
  func command() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    for agent in ["ann", "bob"] { try moai("agents", "register", agent).expectSuccess() }
    try moai("wait", "--for", "100ms", "--agent", "ann").expectFailure(1, "nothing needs the attention of ann")
    let waiting = try moai.start(["wait", "--for", "60s", "--agent", "ann"])
    try moai("send", "ann", "hello", "--agent", "bob").expectSuccess()
    #expect(try waiting.nextLine() == "Something concerns you in the swarm: a message. Call catch_up.")
    #expect(waiting.waitForEnd() == 0)
  }

  @Test("§5.8 a wait that goes on from the cursor of the last one hears of nothing twice")
  func nextWait() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    for agent in ["ann", "bob"] { try moai("agents", "register", agent).expectSuccess() }
    try moai("send", "ann", "hello", "--agent", "bob").expectSuccess()
    let first = try moai("wait", "--since", "", "--agent", "ann")
    let cursor = try #require(first.errors.split(separator: " ").last?.trimmingCharacters(in: .newlines))
    try moai("wait", "--since", cursor, "--for", "100ms", "--agent", "ann").expectFailure(
      1, "nothing needs the attention")
    try moai("send", "ann", "again", "--agent", "bob").expectSuccess()
    #expect(try moai("wait", "--since", cursor, "--json", "--agent", "ann").json()["kinds"] == ["message"])
    try moai("wait", "--since", "x", "--agent", "ann").expectFailure(
      2, "--since must be a cursor printed by 'moai-flow wait'")
  }

  @Test("§5.8 the line names the tools that show what has come")
  func tools() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    for agent in ["ann", "bob"] { try moai("agents", "register", agent).expectSuccess() }
    try moai("tasks", "add", "1", "--agent", "bob").expectSuccess()
    try moai("send", "ann", "hello", "--agent", "bob").expectSuccess()
    try moai("wait", "--agent", "ann").expectSuccess(
      "Something concerns you in the swarm: a task that you can claim, a message. Call catch_up, then task_claim.\n")
  }

  @Test("§5.8 without a hub the command ends for mail that was taken, and comes back because nobody acknowledged it")
  func mailThatComesBack() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    for agent in ["ann", "bob"] { try moai("agents", "register", agent).expectSuccess() }
    try moai("send", "ann", "hello", "--agent", "bob").expectSuccess()
    try moai("inbox", "--receive", "--hidden", "3s", "--agent", "ann").expectSuccess()
    try moai("wait", "--for", "60s", "--agent", "ann").expectSuccess(
      "Something concerns you in the swarm: a message. Call catch_up.\n")
  }

  @Test(
    "§5.8 without a hub the command ends for what time alone brings, too",
    arguments: [
      (["tasks", "add", "1", "--not-before", "2s", "--agent", "bob"], "a task that you can claim. Call task_claim"),
      (
        ["ask", "Now?", "--timeout", "2s", "--default", "no", "--agent", "ann"],
        "an answer to your question. Call catch_up"
      ),
    ])
  func passingTime(command: [String], news: String) throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    for agent in ["ann", "bob"] { try moai("agents", "register", agent).expectSuccess() }
    try moai.run(command).expectSuccess()
    let answer = try moai("wait", "--for", "60s", "--agent", "ann")
    answer.expectSuccess("Something concerns you in the swarm: \(news).\n")
  }
}
