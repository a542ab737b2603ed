import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Tools that wait for one thing, and hear of others (rule §5.8).
@Suite("MCP: who waits for one thing hears of others", .processes) struct MCPWaitingTests {
  private let hub: HubProcess

  init() throws {
    hub = try HubProcess()
    for agent in ["ann", "bob"] { #expect(try hub("PUT", "agents/\(agent)", "{}").status < 300) }
  }

  /// A call whose answer is still to be read.
  private func begin(_ tool: String, _ arguments: String, as agent: String) throws -> HubConnection {
    let params = #"{"name": "\#(tool)", "arguments": \#(arguments)}"#
    return try hub.address.ask(
      "POST", "/mcp?agent_id=\(agent)",
      #"{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": \#(params)}"#)
  }

  private func end(_ call: HubConnection) throws -> StateValue {
    let result = try HubAddress.parse(try call.readToEnd()).json()["result"]
    return try #require(result?["structuredContent"], "\(String(describing: result))")
  }

  private func call(_ tool: String, _ arguments: String, as agent: String) throws -> StateValue {
    try end(try begin(tool, arguments, as: agent))
  }

  @Test("§5.8 who waits for the answer to one question hears that another one has its answer")
  func otherAnswer() async throws {
    let first = try #require(try call("ask", #"{"question": "Red?"}"#, as: "ann")["id"]?.stringValue)
    let waiting = try begin("ask", #"{"question": "Blue?", "wait_ms": 50000}"#, as: "ann")
    try await eventually { try hub("GET", "questions?open=true").json()["questions"]?.arrayValue?.count == 2 }
    #expect(try hub("POST", "questions/\(first)/answer", #"{"agent_id": "kim", "answer": "yes"}"#).status < 300)
    let answer = try end(waiting)
    #expect(answer["state"] == "open" && answer["heard"] == ["answer"], "\(answer)")
  }

  @Test("§5.8 that something is free is told by the first call that waits, and not lost to one that has found a task")
  func freedBeforeTask() throws {
    let held = try call("reserve", #"{"files": ["b.txt"]}"#, as: "ann")
    let wanted = #"{"agent_id": "bob", "files": ["b.txt"]}"#
    #expect(try hub("POST", "reservations", wanted).code == "reserved")
    _ = try call("release", #"{"token": "\#(try #require(held["handle"]?.stringValue))"}"#, as: "ann")
    _ = try call("task_add", #"{"payload": 1}"#, as: "ann")
    let claimed = try call("task_claim", #"{"wait_ms": 50000}"#, as: "bob")
    #expect(claimed["tasks"]?.arrayValue?.count == 1 && claimed["heard"] == nil, "\(claimed)")
    #expect(try call("read_inbox", #"{"wait_ms": 5000}"#, as: "bob")["heard"] == ["reservation"])
  }
}
