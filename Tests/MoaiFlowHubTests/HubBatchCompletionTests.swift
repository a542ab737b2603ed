import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

@Suite("completing several tasks in one request", .processes, .serialized)
struct HubBatchCompletionTests {
  let hub: HubProcess

  init() throws { hub = try HubProcess() }

  /// Adds and claims tasks as the agent `w`, and returns their lease tokens.
  private func leases(_ count: Int) throws -> [String] {
    let tasks = (0..<count).map { #"{"payload": \#($0)}"# }.joined(separator: ",")
    #expect(try hub("POST", "tasks/plan", #"{"agent_id": "w", "tasks": [\#(tasks)]}"#).status == 201)
    let claimed = try hub("POST", "tasks/claim", #"{"agent_id": "w", "count": \#(count), "lease_ms": 600000}"#).json()
    let tokens = claimed["tasks"]?.arrayValue?.compactMap { $0["lease"]?["token"]?.stringValue } ?? []
    try #require(tokens.count == count)
    return tokens
  }

  private func task(of token: String) -> String { String(token.prefix { $0 != "." }) }

  private func body(_ items: [String], by agent: String = "w") -> String {
    #"{"agent_id": "\#(agent)", "completions": [\#(items.joined(separator: ","))]}"#
  }

  private func complete(_ items: [String], by agent: String = "w") throws -> [StateValue] {
    let response = try hub("POST", "tasks/complete", body(items, by: agent))
    #expect(response.status == 200, "\(response.body)")
    return try response.json()["results"]?.arrayValue ?? []
  }

  private func counting(_ token: String) -> String {
    #"{"token": "\#(token)", "result": 1, "writes": [{"state_key": "n", "ops": [{"op": "increment", "by": 1}]}]}"#
  }

  private func revision() throws -> Int64? { try hub("GET", "/v1/swarms/default").json()["revision"]?.intValue }

  @Test("§9.3 §9.4 a rejected completion changes nothing, and does not affect the others")
  func independent() throws {
    try hub("PUT", "agents/boss", "{}")
    let tokens = try leases(6)
    try hub("POST", "tasks/\(task(of: tokens[1]))/cancel", #"{"agent_id": "boss"}"#)
    let results = try complete([
      counting(tokens[0]), counting(tokens[1]),
      #"{"token": "\#(tokens[2])", "writes": [{"state_key": "n", "value": 7, "if_revision": 0}]}"#,
      #"{"token": "\#(tokens[3])", "result": "\#(String(repeating: "x", count: 1_100_000))"}"#,
      #"{"token": "\#(tokens[4])", "result": {"ok": true}, "messages": [{"to": "boss", "body": "done"}]}"#,
      counting(tokens[5]),
    ])
    #expect(results.map { $0["id"]?.stringValue } == tokens.map(task))
    #expect(results.map { $0["error"]?["status"]?.intValue } == [nil, 409, 412, 422, nil, nil])
    #expect(results[1]["error"]?["code"] == "lease_lost")
    #expect(results[5]["keys"]?.arrayValue?.first?["state_key"] == "n")
    let states = try tokens.map { try hub("GET", "tasks/\(task(of: $0))").json()["state"]?.stringValue }
    #expect(states == ["completed", "cancelled", "leased", "leased", "completed", "completed"])
    #expect(try hub("GET", "tasks/\(task(of: tokens[4]))").json()["result"] == ["ok": true])
    #expect(try hub("GET", "state/n").json()["value"] == 2)
    #expect(try hub("GET", "agents/boss/inbox").json()["messages"]?.arrayValue?.map { $0["body"] } == ["done"])
  }

  @Test("§9.3 a retry returns the first results, through either route and after a crash")
  func retries() throws {
    let tokens = try leases(3)
    let first = try complete([tokens[0], tokens[1], tokens[0]].map(counting))
    #expect(first[0]["state"] == "completed" && first[2] == first[0], "a duplicate in one request applies once")
    let single = { (token: String) in
      try hub("POST", "tasks/\(task(of: token))/complete", #"{"agent_id": "w", "# + counting(token).dropFirst()).json()
    }
    let third = try single(tokens[2])
    try hub.killAndRestart()
    let before = try revision()
    #expect(try complete(tokens.map(counting)) == [first[0], first[1], third])
    #expect(try single(tokens[1]) == first[1])
    #expect(try complete([#"{"token": "\#(tokens[0])", "result": 2}"#])[0]["error"]?["code"] == "wrong_state")
    #expect(try revision() == before)
    #expect(try hub("GET", "state/n").json()["value"] == 3)
  }

  @Test("§9.3 only the holder can use a token")
  func otherAgent() throws {
    #expect(try complete(try leases(1).map(counting), by: "thief")[0]["error"]?["code"] == "lease_lost")
  }

  @Test("a malformed request names the field and completes nothing")
  func malformed() throws {
    let good = counting(try leases(1)[0])
    let before = try revision()
    let cases: [([String], String)] = [
      ([], "/completions"), (Array(repeating: good, count: 1_001), "/completions"), ([good, "1"], "/completions/1"),
      ([good, "{}"], "/completions/1/token"), ([good, #"{"token": "x"}"#], "/completions/1/token"),
      ([good, String(good.dropLast()) + #", "results": 1}"#], "/completions/1/results"),
    ]
    for (items, field) in cases {
      let response = try hub("POST", "tasks/complete", body(items))
      #expect(response.status == 422 && response.field == field, "\(response.body)")
    }
    #expect(try revision() == before)
  }

  @Test("a thousand completions get consecutive revisions, with an idempotency key too")
  func largest() throws {
    let request = body(try leases(1_000).map(counting))
    let first = try hub("POST", "tasks/complete", request, headers: ["Idempotency-Key": "k"]).json()
    let revisions = first["results"]?.arrayValue?.compactMap { $0["revision"]?.intValue } ?? []
    let start = try #require(revisions.first)
    #expect(revisions == Array(start..<start + 1_000))
    #expect(try hub("POST", "tasks/complete", request, headers: ["Idempotency-Key": "k"]).json() == first)
    #expect(try hub("GET", "state/n").json()["value"] == 1_000)
  }
}
