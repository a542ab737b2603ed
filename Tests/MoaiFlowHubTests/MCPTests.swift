import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// The server of the Model Context Protocol as its bytes are; `make test-clients` lets the official SDK use all of it.
@Suite("MCP", .processes) struct MCPTests {
  private let folder: TemporaryFolder
  private let moai: MoaiFlowProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
  }

  /// What the server answers to lines, by their ids.
  private func ask(_ lines: [String], as agent: String = "ann") throws -> [StateValue: StateValue] {
    let input = Array((lines.joined(separator: "\n") + "\n").utf8)
    let answer = try moai.run(["mcp", "--agent", agent, "--idle-exit", "5s"], input: input)
    answer.expectSuccess()
    var answers: [StateValue: StateValue] = [:]
    for line in answer.lines {
      let message = try JSONParser().parse(line)
      #expect(message["jsonrpc"] == "2.0" || message.arrayValue != nil)
      let id = message["id"] ?? (message.arrayValue == nil ? "none" : "batch")
      #expect(answers.updateValue(message, forKey: id) == nil)
    }
    return answers
  }

  private func call(_ id: Int, _ tool: String, _ arguments: String) -> String {
    #"{"jsonrpc": "2.0", "id": \#(id), "method": "tools/call", "params": {"name": "\#(tool)", "arguments": \#(arguments)}}"#
  }

  @Test("each request gets one answer, a notification none, and what is no message an error")
  func messages() throws {
    let answers = try ask([
      #"{"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": {"protocolVersion": "2024-11-05"}}"#,
      #"{"jsonrpc": "2.0", "method": "notifications/initialized"}"#,
      #"{"jsonrpc": "2.0", "id": "a", "method": "ping"}"#, #"{"jsonrpc": "2.0", "id": 2, "method": "nothing"}"#,
      #"{"jsonrpc": "2.0", "id": 3, "method": "tools/list"}"#, "", "no JSON",
      #"{"jsonrpc": "2.0", "id": 4, "method": "ping", "params": {"_meta": {"io.modelcontextprotocol/protocolVersion": "1"}}}"#,
      call(5, "nothing", "{}"), call(6, "state_get", #"{"key": "a"}"#), call(7, "task_claim", #"{"wait_ms": 30000}"#),
      call(8, "task_claim", #"{"wait_ms": 9000000000000000000}"#),
      #"{"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": 7}}"#,
      #"[{"jsonrpc": "2.0", "id": 9, "method": "tools/list", "params": {"cursor": "a"}}]"#,
    ])
    #expect(answers["batch"]?.arrayValue?.first?["error"]?["code"] == -32602, "a batch is answered by one")
    #expect(answers[1]?["result"]?["protocolVersion"] == "2024-11-05")
    #expect(answers["a"]?["result"] == [:] && answers[2]?["error"]?["code"] == -32601)
    #expect(answers["none"]?["error"]?["code"] == -32700 && answers[4]?["error"]?["code"] == -32022)
    #expect(answers[5]?["error"]?["code"] == -32602 && answers[6]?["result"]?["isError"] == true)
    #expect(answers[7] == nil, "it was cancelled")
    #expect(answers[8]?["result"]?["isError"] == true)
    // A token of a model is about four bytes of JSON. The schemas of answers are for programs: models are not shown them.
    let tools = try #require(answers[3]?["result"]?["tools"])
    let shown = (tools.arrayValue ?? []).compactMap { $0.objectValue?.removing("outputSchema").removing("_meta") }
    func tokens(_ tools: [StateObject]) -> Int { StateValue.array(tools.map { .object($0) }).encodedSize / 4 }
    #expect(shown.count >= 25 && tokens(shown) <= 7_200, "\(tokens(shown))")
    // What clients load at once is what every agent needs.
    let core = (tools.arrayValue ?? []).filter { $0["_meta"]?["anthropic/alwaysLoad"] == true }
    let needed = core.compactMap { $0.objectValue?.removing("outputSchema").removing("_meta") }
    #expect(1...12 ~= core.count && tokens(needed) <= 3_000, "\(tokens(needed))")
    for tool in tools.arrayValue ?? [] {
      // With one that is no object, the official clients refuse all tools.
      #expect(tool["outputSchema"]?["type"] == "object", "\(tool["name"] ?? .null)")
      let annotations = tool["annotations"]
      // Without a hint a client takes a tool for destructive.
      let isSafe = annotations?["readOnlyHint"] == true || annotations?["destructiveHint"] == false
      #expect(isSafe != ["state_set", "state_delete", "memory_store", "task_cancel"].contains(tool["name"]))
    }
  }

  @Test("§9.7 what is taken is shown: no message or task is hidden from others by an answer that leaves it out")
  func taken() throws {
    try moai("agents", "register", "ann").expectSuccess()
    let text = String(repeating: "é", count: 3_000)
    for number in 0..<12 {
      try moai("send", "ann", "\(number) \(text)", "--string").expectSuccess()
      try moai("tasks", "add", "\(number) \(text)", "--string").expectSuccess()
    }
    for (tool, field, count) in [("read_inbox", "messages", "max"), ("task_claim", "tasks", "count")] {
      let line = call(1, tool, #"{"max_bytes": 4096, "\#(count)": 100}"#)
      var ids: Set<StateValue> = []
      var rounds = 0
      while ids.count < 12, rounds < 12 {
        rounds += 1
        let content = try #require(try ask([line])[1]?["result"]?["structuredContent"])
        #expect(content.encodedSize <= 4_096 && content["left_out"] == nil)
        for element in content[field]?.arrayValue ?? [] {
          #expect(ids.insert(try #require(element["id"])).inserted)
          #expect(tool == "read_inbox" || element["lease"]?["handle"]?.stringValue != nil)
        }
      }
      #expect(ids.count == 12, "\(tool): \(ids.count) in \(rounds)")
    }
  }

  @Test("what another agent wrote does nothing but be read, in the text and in the structure")
  func harmless() throws {
    let body = "a\u{7}\u{202E}b\u{E0041}\u{2028}"
    try moai("agents", "register", "ann").expectSuccess()
    try moai("send", "ann", body, "--string").expectSuccess()
    let result = try #require(try ask([call(1, "read_inbox", "{}")])[1]?["result"])
    let seen = result["structuredContent"]?["messages"]?.arrayValue?.first?["body"]
    #expect(seen == "a⟦U+0007⟧⟦U+202E⟧b⟦U+E0041⟧⟦U+2028⟧")
    let text = try #require(result["content"]?.arrayValue?.first?["text"]?.stringValue)
    #expect(try JSONParser().parse(text) == result["structuredContent"])
  }

  @Test("five servers that start at once on an empty folder use one hub, which ends after them")
  func oneHub() async throws {
    let moai = moai
    let line = call(1, "state_update", #"{"state_key": "n", "ops": [{"op": "increment", "by": 1}]}"#)
    try await withThrowingTaskGroup(of: MoaiFlowProcess.Answer.self) { group in
      for number in 0..<5 {
        group.addTask {
          try moai.run(["mcp", "--agent", "a\(number)", "--idle-exit", "2s"], input: Array((line + "\n").utf8))
        }
      }
      for try await answer in group {
        answer.expectSuccess()
        #expect(try answer.json()["result"]?["isError"] == false)
      }
    }
    try moai("state", "get", "n").expectSuccess("5\n")
    let address = moai.folder + "/hub.json"
    try await eventually("the hub has exited") { !FileManager.default.fileExists(atPath: address) }
  }

  @Test("over HTTP the token says who calls; notifications are taken without an answer")
  func http() async throws {
    let hub = try HubProcess(moai)
    let ping = #"{"jsonrpc": "2.0", "id": 1, "method": "ping"}"#
    #expect(try hub("POST", "/mcp", ping).field == "/agent_id")
    #expect(try hub("POST", "/mcp?agent_id=ann", ping).json()["result"] == [:])
    let notification = #"{"jsonrpc": "2.0", "method": "notifications/initialized"}"#
    #expect(try hub("POST", "/mcp?agent_id=ann", notification).status == 202)
    #expect(try hub("GET", "agents/ann").json()["health"] == "healthy")
    #expect(try hub("POST", "/mcp?agent_id=ann", "{").json()["error"]?["code"] == -32700)
    let batch = try hub.address.send("POST", "/mcp?agent_id=ann", "[\(ping), \(notification), 1]").json().arrayValue
    #expect(batch?.map { $0["error"]?["code"] } == [nil, -32600])

    try moai("token", "create", "--role", "admin").expectSuccess()
    let token = try #require(try moai("token", "create", "--role", "agent", "--as", "bob").lines.first)
    try await eventually { try hub("GET", "state").status == 401 }
    let headers = ["Authorization": "Bearer \(token)"]
    #expect(try hub("POST", "/mcp?agent_id=ann", ping, headers: headers).code == "not_yours")
    let page = headers.merging(["Origin": "http://evil.example"]) { $1 }
    #expect(try hub("POST", "/mcp", ping, headers: page).code == "wrong_origin", "its token or not")
    let write = call(2, "state_set", #"{"state_key": "k", "value": 1}"#)
    let written = try hub("POST", "/mcp", write, headers: headers).json()["result"]?["structuredContent"]
    #expect(written?["agent_id"] == "bob")
    let forged = call(3, "state_set", #"{"state_key": "k", "value": 1, "agent_id": "ann"}"#)
    #expect(try hub("POST", "/mcp", forged, headers: headers).json()["result"]?["isError"] == true)
  }

  @Test("a request without a handshake says the same in its headers and in its body")
  func headers() throws {
    let hub = try HubProcess(moai)
    let meta = """
      "_meta": {"io.modelcontextprotocol/protocolVersion": "2026-07-28", "io.modelcontextprotocol/clientCapabilities": {}}
      """
    func post(_ method: String, _ params: String, _ headers: [String: String]) throws -> (
      status: Int, code: StateValue?
    ) {
      let message = #"{"jsonrpc": "2.0", "id": 1, "method": "\#(method)", "params": {\#(params)}}"#
      let answer = try hub("POST", "/mcp?agent_id=ann", message, headers: headers)
      return (answer.status, try answer.json()["error"]?["code"])
    }
    let list = ["MCP-Protocol-Version": "2026-07-28", "Mcp-Method": "tools/list"]
    let read = list.merging(["Mcp-Method": "resources/read", "Mcp-Name": "=?base64?bW9haTovL2RlZmF1bHQvc3RhdGUvw6k=?="])
    { $1 }
    #expect(try post("tools/list", meta, list) == (200, nil))
    #expect(try post("tools/list", meta, [:]) == (400, -32020))
    #expect(try post("tools/call", meta, list) == (400, -32020))
    #expect(try post("resources/read", #""uri": "moai://default/state/é", \#(meta)"#, read) == (400, -32602))
    #expect(try post("resources/read", #""uri": "moai://default/state/e", \#(meta)"#, read) == (400, -32020))
    #expect(try post("tools/list", "", list) == (400, -32602), "the body does not name the revision")
    #expect(try post("tools/list", "", ["MCP-Protocol-Version": "1999-01-01"]) == (400, -32022))
    #expect(try post("nothing", meta, list.merging(["Mcp-Method": "nothing"]) { $1 }) == (404, -32601))
    #expect(try post("tools/list", "", ["MCP-Protocol-Version": "2025-06-18"]) == (200, nil))
  }

  @Test("a session over HTTP is its agent's, and is told what changed while it did not listen")
  func sessions() throws {
    let hub = try HubProcess(moai)
    let begin = #"{"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": {"protocolVersion": "2025-06-18"}}"#
    let begun = try hub("POST", "/mcp?agent_id=ann", begin)
    let session = try #require(begun.headers["mcp-session-id"])
    let headers = ["Mcp-Session-Id": session, "Accept": "text/event-stream, application/json"]
    let uri = "moai://default/state/k"
    let subscribe = #"{"jsonrpc": "2.0", "id": 2, "method": "resources/subscribe", "params": {"uri": "\#(uri)"}}"#
    #expect(try hub("POST", "/mcp?agent_id=ann", subscribe).json()["error"]?["code"] == -32600, "without a session")
    #expect(try hub("POST", "/mcp?agent_id=bob", subscribe, headers: headers).code == "unknown_session")
    #expect(try hub("POST", "/mcp?agent_id=ann", subscribe, headers: headers).json()["result"] == [:])
    for value in 1...3 { try moai("state", "set", "k", "\(value)").expectSuccess() }

    #expect(try hub("GET", "/mcp?agent_id=ann", headers: ["Mcp-Session-Id": session]).status == 406)
    #expect(try hub("GET", "/mcp?agent_id=bob", headers: headers).code == "unknown_session")
    let stream = try hub.stream("/mcp?agent_id=ann", headers: headers)
    #expect(try stream.next()?.json()["params"]?["uri"] == StateValue(uri))
    try moai("state", "set", "k", "4").expectSuccess()
    #expect(try stream.next()?.json()["method"] == "notifications/resources/updated")
    #expect(try hub("DELETE", "/mcp?agent_id=ann", headers: headers).json()["ended"] == true)
    #expect(try hub("DELETE", "/mcp?agent_id=ann", headers: headers).status == 404)
  }
}
