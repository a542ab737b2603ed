import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Questions to people, plans and changed tasks as users have them (rules §9.11 to §9.14).
@Suite("questions to people, and plans", .processes) struct QuestionCommandTests {
  @Test("§9.11 an agent waits over HTTP for what a person answers in a terminal")
  func answered() async throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let hub = try HubProcess(moai)
    let page = try moai("open", "--print").output
    #expect(page.hasPrefix("http://127.0.0.1:") && page.hasSuffix("/\n"))
    let ask = #"""
      {"agent_id": "ann", "question": "Delete\u001b[31m it?", "choices": ["yes", "no"], "wait_ms": 60000,
       "on_answer": {"yes": [{"state_key": "logs", "value": "gone"}]}}
      """#
    let waiting = try hub.address.ask("POST", "questions", ask)
    var line = ""
    try await eventually {
      line = try moai("questions").lines.first ?? ""
      return !line.isEmpty
    }
    #expect(!line.contains("\u{1B}"), "what an agent asks steers no terminal")
    let id = try #require(line.split(separator: "\t").first.map(String.init))
    try moai("answer", id, "perhaps", "--agent", "kim").expectFailure(1, "must be one of its choices")
    try moai("answer", id, "yes", "--agent", "ann").expectFailure(1, "only a person other than the asker can answer")
    try moai("answer", id, "Y", "--agent", "kim").expectSuccess("answered ann's question as kim\n")
    let answer = try HubAddress.parse(try waiting.readToEnd()).json()
    #expect(answer["answer"] == "yes" && answer["answered_by"] == "kim" && answer["applied"] == true)
    #expect(try hub("GET", "state/logs").json()["value"] == "gone")
    #expect(try hub("GET", "questions?open=true").json()["questions"] == [])
    #expect(try hub("POST", "questions", #"{"agent_id": "ann"}"#).json()["field"] == "/question")
    #expect(try hub("GET", "questions/x").status == 404)
  }

  @Test("the same without a hub: asked, answered under the login name, and read")
  func folder() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    try moai("state", "set", "a", "1").expectSuccess()
    let id = try #require(try moai("ask", "Which port?", "--role", "ops").lines.first)
    #expect(try moai("questions", "--role", "dev").lines.isEmpty)
    try moai("answer", id, "8080", "--agent", "kim").expectSuccess()
    #expect(try moai("questions", "--all", "--json").json()["questions"]?.arrayValue?.first?["answer"] == "8080")
    try moai("ask", "Now?", "--wait", "100ms").expectFailure(1, "is not answered yet")
  }

  @Test("§1.2 of two choices that only look alike each has its own writes over HTTP")
  func alike() throws {
    let hub = try HubProcess()
    let ask = #"""
      {"agent_id": "ann", "question": "Which?", "choices": ["\u00e9", "e\u0301"],
       "on_answer": {"\u00e9": [{"state_key": "k", "value": 1}], "e\u0301": [{"state_key": "k", "value": 2}]}}
      """#
    let id = try #require(try hub("POST", "questions", ask).json()["id"]?.stringValue)
    #expect(try hub("POST", "questions/\(id)/answer", #"{"agent_id": "kim", "answer": "\u00e9"}"#).status == 200)
    #expect(try hub("GET", "state/k").json()["value"] == 1)
  }

  @Test("§9.11 an agent waits at a hub for minutes; one that cannot wait any more reads which question it has asked")
  func patient() async throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let hub = try HubProcess(moai)
    func ask(errors: FileHandle = .nullDevice) async throws -> (asking: MoaiFlowProcess.Running, question: String) {
      let asking = try moai.start(["ask", "Now?", "--wait", "10m"], errors: errors)
      try await eventually {
        try #require(asking.process.isRunning, "it does not wait")
        return try hub("GET", "/metrics").body.contains("moai_flow_waits 1\n")
      }
      let open = try #require(try moai("questions").lines.first)
      return (asking, String(try #require(open.split(separator: "\t").first)))
    }
    let answered = try await ask()
    try moai("answer", answered.question, "yes", "--agent", "kim").expectSuccess()
    #expect(try answered.asking.nextLine() == "yes")
    #expect(answered.asking.waitForEnd() == 0)
    let errors = Pipe.forChild()
    let lost = try await ask(errors: errors.fileHandleForWriting)
    hub.stopAtOnce()
    #expect(lost.asking.waitForEnd() == 3)
    #expect(String(decoding: errors.fileHandleForReading.availableData, as: UTF8.self).contains(lost.question))
  }

  @Test("an answer that was waited for steers no terminal, and goes into a pipe as it stands")
  func harmless() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let ask = ["ask", "Now?", "--timeout", "1s", "--default", "\u{1B}[31mred", "--wait", "60s"]
    #expect(try moai.run(ask).output == "\u{1B}[31mred\n")
    #expect(try moai.screen(ask) == ["\\u001b[31mred"])
  }

  @Test("a person reads all of a question on a terminal, and what may be answered")
  func inFull() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let question = "May I delete the logs of all machines that nobody has used since the last release, in March?"
    let id = try #require(
      try moai("ask", question, "--choice", "yes", "--choice", "not yet", "--role", "ops").lines.first)
    #expect(
      try moai.screen("questions") == [
        "\(id.drop { $0 != "-" }.dropFirst()) alice asks ops",
        "  May I delete the logs of all machines that nobody has used since the last",
        "    release, in March?", "  - yes", "  - not yet",
      ])
    try moai("answer", id, "yes", "--agent", "kim").expectSuccess()
    #expect(try moai.screen("questions", "--all").last == "  answered: yes")
  }

  @Test("§9.13 §9.14 a plan names its tasks, on the command line and over HTTP; a field of a task is changed")
  func plans() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let plan = #"[{"payload": "test", "depends_on": ["p"]}, {"name": "p", "payload": "write"}]"#
    let ids = try moai("tasks", "plan", plan).lines.compactMap { $0.split(separator: "\t").first.map(String.init) }
    #expect(ids.count == 2)
    #expect(try moai("tasks", "show", ids[0], "--json").json()["depends_on"] == [StateValue(ids[1])])
    try moai("tasks", "plan", #"[{"payload": 1, "depends_on": ["q"]}]"#).expectFailure(2, "/0/depends_on/0")
    try moai("tasks", "change", ids[1], "--title", "first", "--priority", "high").expectSuccess("\(ids[1]) is ready\n")
    let hub = try HubProcess(moai)
    #expect(try hub("GET", "tasks/\(ids[1])").json()["title"] == "first")
    let changed = try hub("PATCH", "tasks/\(ids[1])", #"{"agent_id": "ann", "title": null, "files": ["src"]}"#)
    #expect(changed.status == 200, "\(changed)")
    let task = try changed.json()
    #expect(task["title"] == nil && task["priority"] == "high")
    #expect(try hub("PATCH", "tasks/\(ids[1])", #"{"agent_id": "ann", "colour": 1}"#).json()["field"] == "/colour")
    let made = try hub(
      "POST", "tasks/plan",
      #"{"agent_id": "ann", "tasks": [{"name": "a", "payload": 1}, {"payload": 2, "depends_on": ["a"]}]}"#)
    #expect(made.status == 201)
    #expect(try made.json()["tasks"]?.arrayValue?.first?["name"] == "a")
    let twice = #"{"agent_id": "ann", "tasks": [{"name": "a", "payload": 1}, {"name": "a", "payload": 1}]}"#
    #expect(try hub("POST", "tasks/plan", twice).json()["field"] == "/tasks/1/name")
  }
}
