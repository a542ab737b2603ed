import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

@Suite("MCP, and what stands before a hub", .processes) struct MCPFrontTests {
  private static let calls = [
    ("catch_up", "{}"), ("agents_list", "{}"), ("task_add", #"{"payload": 1}"#), ("task_claim", "{}"),
    ("task_list", "{}"), ("task_list", #"{"task": "1"}"#), ("state_get", #"{"state_key": "k"}"#), ("state_list", "{}"),
    ("state_set", #"{"state_key": "k", "value": 1}"#),
    ("state_update", #"{"state_key": "k", "ops": [{"op": "increment", "by": 1}]}"#),
    ("state_delete", #"{"state_key": "k", "if_revision": 1}"#), ("state_changes", #"{"since": "0"}"#),
    ("state_explain", #"{"state_key": "k"}"#), ("state_sync", #"{"state_key": "k"}"#),
    ("resolve_conflict", #"{"strategy": "lww", "state_key": "k", "versions": []}"#),
    ("memory_store", #"{"namespace": "n", "key": "k", "value": 1}"#),
    ("memory_retrieve", #"{"namespace": "n", "key": "k"}"#), ("propose", #"{"body": "?"}"#),
    ("vote", #"{"proposal": "1", "vote": "for"}"#), ("proposals_list", "{}"),
    ("send_message", #"{"to": "bob", "body": 1}"#), ("read_inbox", "{}"),
    ("read_inbox", #"{"ack": ["87ed4784f2c9795d-12.0"]}"#),
  ]

  @Test("what another service answers is no tool's answer: the error names who answered, and where")
  func strangers() throws {
    let folder = try TemporaryFolder()
    let moai = MoaiFlowProcess(folder)
    // The program finds its hub; later requests go astray.
    let member = try HubProcess(moai)("PUT", "agents/ann", "{}").body
    let front = try PlayedServer { request, _ in
      let isHub = request.hasPrefix("PUT /v1/swarms/default/agents/ann ")
      return PlayedServer.answer(
        "200 OK", ["Server": "other"], type: "application/json", body: isHub ? member : #"{"status": "ok"}"#)
    }
    defer { withExtendedLifetime(front) {} }
    let lines = Self.calls.enumerated().map { number, call in
      #"{"jsonrpc": "2.0", "id": \#(number), "method": "tools/call", "params": {"name": "\#(call.0)", "arguments": \#(call.1)}}"#
    }
    let answers = try moai.run(
      ["mcp", "--hub", front.url, "--agent", "ann"], input: Array(lines.joined(separator: "\n").utf8))
    answers.expectSuccess()
    #expect(answers.lines.count == lines.count)
    let complaint = "the server at \(front.url) is not a hub: it returned 200 (other) with application/json"
    for line in answers.lines {
      let answer = try JSONParser().parse(line)
      let tool = Self.calls[Int(answer["id"]?.intValue ?? 0)].0
      let text = answer["result"]?["content"]?.arrayValue?.first?["text"]?.stringValue ?? line
      #expect(answer["result"]?["isError"] == true && text.contains(complaint), "\(tool): \(text)")
    }
  }
}
