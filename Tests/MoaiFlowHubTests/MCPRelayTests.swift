import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Tool calls as single requests to the hub.
@Suite("MCP: one request for each tool call", .processes) struct MCPRelayTests {
  private let hub: HubProcess

  init() throws { hub = try HubProcess() }

  private func message(_ tool: String, _ arguments: String) -> String {
    #"{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "\#(tool)", "arguments": \#(arguments)}}"#
  }

  @discardableResult
  private func call(_ tool: String, _ arguments: String, key: String? = nil) throws -> StateValue {
    let headers = key.map { ["Idempotency-Key": $0] } ?? [:]
    let response = try hub("POST", "/mcp?agent_id=ann", message(tool, arguments), headers: headers)
    return try #require(try response.json()["result"]?["structuredContent"], "\(response.body)")
  }

  /// The number of requests by route, without those that keep the server's agent alive.
  private func requestCounts() throws -> [String: Int] {
    var counts: [String: Int] = [:]
    for line in try hub("GET", "/metrics").body.split(separator: "\n") where line.hasPrefix("hb_requests") {
      guard let match = line.firstMatch(of: /http_route="([^"]*)".* (\d+)$/) else { continue }
      counts[String(match.1), default: 0] += Int(match.2) ?? 0
    }
    return counts
  }

  @Test("the stdio server sends one request for a claim that waits")
  func oneRequest() throws {
    let calls = [message("task_add", #"{"payload": 1}"#), message("task_claim", "{}"), message("state_list", "{}")]
    for line in calls + [message("task_claim", #"{"wait_ms": 100}"#)] {
      let output = try hub.moai.run(["mcp", "--agent", "ann", "--hub", hub.url], input: Array((line + "\n").utf8))
      #expect(output.status == 0)
    }
    let counts = try requestCounts()
    #expect(try #require(counts["/mcp"]) <= 4, "\(counts)")
    #expect(counts.keys.allSatisfy { !$0.contains(/tasks|state|notice|concerns/) }, "\(counts)")
    #expect(try hub("GET", "tasks").json()["tasks"]?.arrayValue?.map { $0["state"] } == ["leased"])
  }

  @Test("a retried write gets its first response, although the tool would now send another condition")
  func retriedWrite() throws {
    let base = try #require(try call("state_set", #"{"state_key": "k", "value": 1}"#)["revision"]?.intValue)
    for arguments in [#"{"state_key": "k", "value": 2, "base": \#(base)}"#, #"{"state_key": "m", "value": {"a": 1}}"#] {
      let first = try call("state_set", arguments, key: arguments)
      #expect(try call("state_set", arguments, key: arguments)["revision"] == first["revision"])
    }
  }

  @Test("a retried call takes no further task or message")
  func retriedTakes() throws {
    for number in 1...3 {
      try call("task_add", #"{"payload": \#(number)}"#)
      try call("send_message", #"{"to": "ann", "body": \#(number)}"#)
    }
    let token = try #require(try call("task_claim", "{}")["tasks"]?.arrayValue?.first?["lease"]?["handle"]?.stringValue)
    let completion = #"{"token": "\#(token)", "next": true, "writes": [{"state_key": "m", "value": {"a": 1}}]}"#
    let next = try call("task_complete", completion, key: "c")["next"]
    #expect(next?["tasks"]?.arrayValue?.count == 1)
    #expect(try call("task_complete", completion, key: "c")["next"] == next)
    let messages = try call("read_inbox", #"{"wait_ms": 1000}"#, key: "r")["messages"]
    #expect(messages?.arrayValue?.count == 3)
    #expect(try call("read_inbox", #"{"wait_ms": 1000}"#, key: "r")["messages"] == messages)
  }
}
