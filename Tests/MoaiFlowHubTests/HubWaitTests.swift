import Foundation
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Requests that wait, and what ends them before their time (rules §9.2, §9.7).
@Suite("requests that wait on a hub", .processes, .serialized)
struct HubWaitTests {
  let moai: MoaiFlowProcess
  let hub: HubProcess
  let admin: [String: String]

  init() throws {
    holder = try TemporaryFolder()
    moai = MoaiFlowProcess(holder)
    try moai("swarms", "create", "lab").expectSuccess()
    let secret = try #require(try moai("token", "create", "--role", "admin").lines.first)
    admin = ["Authorization": "Bearer \(secret)"]
    hub = try HubProcess(moai)
  }

  private let holder: TemporaryFolder

  /// The token of an agent, and its id.
  private func token(_ agent: String) throws -> (bearer: [String: String], id: String) {
    let made = try hub("POST", "/v1/tokens", #"{"role": "agent", "agent": "\#(agent)"}"#, headers: admin).json()
    let secret = try #require(made["token"]?.stringValue)
    return (["Authorization": "Bearer \(secret)"], try #require(made["id"]?.stringValue))
  }

  /// Waits until so many requests wait.
  private func waitForWaits(_ count: Int) async throws {
    try await eventually("\(count) requests wait") {
      try hub("GET", "/metrics", headers: admin).body.contains("moai_flow_waits \(count)\n")
    }
  }

  private static let waits = [
    ("tasks/claim", #"{"wait_ms": 60000}"#), ("agents/w/inbox/receive", #"{"wait_ms": 60000}"#),
  ]

  /// The same with an escape in the field's name.
  private static let escaped = waits.map { ($0.0, #"{"\u0077ait_ms": 60000}"#) }

  /// The same by the tools for language models.
  private static let tools = ["task_claim", "read_inbox"].map { tool in
    let call = #"{"name": "\#(tool)", "arguments": {"wait_ms": 50000}}"#
    return ("/mcp", #"{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": \#(call)}"#)
  }

  @Test(
    "§9.2 §9.7 whoever has left takes nothing: the task and the message go to who is there",
    arguments: [waits, escaped, tools])
  func departure(requests: [(String, String)]) async throws {
    let worker = try token("w")
    try hub("PUT", "agents/w", "{}", headers: worker.bearer)
    var gone = try requests.map { try hub.address.ask("POST", $0.0, $0.1, headers: worker.bearer) }
    try await waitForWaits(2)
    gone.removeAll()
    try await waitForWaits(0)
    #expect(try hub("POST", "tasks", #"{"payload": 1}"#, headers: worker.bearer).json()["state"] == "ready")
    try hub("POST", "messages", #"{"to": "w", "body": 1}"#, headers: worker.bearer)
    #expect(try hub("POST", "tasks/claim", "{}", headers: worker.bearer).json()["tasks"]?.arrayValue?.count == 1)
    let mail = try hub("POST", "agents/w/inbox/receive", "{}", headers: worker.bearer).json()["messages"]?.arrayValue
    #expect(mail?.map { $0["delivery"] } == [1])
  }

  @Test("a revoked token's waits end at once, and take nothing")
  func revocation() async throws {
    let worker = try token("w")
    try hub("PUT", "agents/w", "{}", headers: worker.bearer)
    let open = try HubWaitTests.waits.map { try hub.address.ask("POST", $0.0, $0.1, headers: worker.bearer) }
    let read = try hub.address.ask("GET", "state?at_least=99&wait_ms=60000", headers: worker.bearer)
    try await waitForWaits(3)
    #expect(try hub("DELETE", "/v1/tokens?id=\(worker.id)", headers: admin).status == 200)
    for connection in open + [read] {
      let answer = try HubAddress.parse(try connection.readToEnd())
      #expect(answer.status == 401 && answer.code == "unauthorized", "\(answer.body)")
      #expect(answer.body.contains("revoked or has expired"))
    }
    try await waitForWaits(0)
    let other = try token("other")
    #expect(try hub("POST", "tasks", #"{"payload": 1}"#, headers: other.bearer).json()["state"] == "ready")
  }

  @Test("waits on a swarm that is deleted end with 404; those on a hub that ends, without anything")
  func deletion() async throws {
    let claim = #"{"agent_id": "w", "wait_ms": 60000}"#
    let lab = try hub.address.ask("POST", "/v1/swarms/lab/tasks/claim", claim, headers: admin)
    let other = try hub.address.ask("POST", "tasks/claim", claim, headers: admin)
    let (path, call) = HubWaitTests.tools[0]
    let tool = try hub.address.ask("POST", "\(path)?agent_id=w", call, headers: admin)
    try await waitForWaits(3)
    #expect(try hub("DELETE", "/v1/swarms/lab", headers: admin).status == 200)
    #expect(try HubAddress.parse(try lab.readToEnd()).code == "unknown_swarm")
    try await waitForWaits(2)
    #expect(hub.terminate() == 0)
    #expect(try HubAddress.parse(try other.readToEnd()).json()["tasks"] == [])
    let answer = try HubAddress.parse(try tool.readToEnd()).json()
    #expect(answer["result"]?["structuredContent"]?["tasks"] == [])
  }
}
