import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import Testing

@testable import ProcessTestSupport

/// Tasks over HTTP and from clients (rules §4.5, §9.1 to §9.5).
@Suite("tasks on a hub", .processes, .serialized)
struct HubTaskTests {
  let clock: HubClock
  let hub: HubProcess

  init() throws {
    clock = try HubClock()
    hub = try clock.startHub()
  }

  @discardableResult
  private func add(_ body: String) throws -> String {
    let answer = try hub("POST", "tasks", body)
    #expect(answer.status == 201, "\(answer.body)")
    return try #require(try answer.json()["id"]?.stringValue)
  }

  private func claim(as agent: String, _ more: String = "") throws -> [StateValue] {
    try hub("POST", "tasks/claim", "{\"agent_id\": \"\(agent)\"\(more)}").json()["tasks"]?.arrayValue ?? []
  }

  private func token(_ task: StateValue?) throws -> String {
    try #require(task?["lease"]?["token"]?.stringValue)
  }

  @Test("§9.1 §9.2 §9.4 a task is added, listed, claimed and completed with a write and a message, in one entry")
  func whole() throws {
    try hub("PUT", "agents/boss", "{}")
    let id = try add(
      #"{"payload": {"do": "it"}, "priority": "high", "required_capabilities": ["swift"], "agent_id": "boss"}"#)
    #expect(try claim(as: "worker").isEmpty, "it cannot do that")
    try hub("PUT", "agents/worker", #"{"capabilities": ["swift"], "capacity": 1}"#)
    let urgent = try add(#"{"payload": 2, "priority": "critical", "agent_id": "boss"}"#)
    let taken = try claim(as: "worker", #", "count": 5, "lease_ms": 30000"#)
    #expect(taken.map { $0["id"]?.stringValue } == [urgent], "the most urgent one, and no more than its capacity")
    #expect(taken[0]["attempt"] == 1 && taken[0]["lease"]?["lease_ms"] == 30_000)
    let status = try hub("GET", "tasks/\(urgent)").json()
    #expect(status["state"] == "leased" && status["lease"]?["agent_id"] == "worker")
    let held = try hub("GET", "agents/worker").json()["leases"]?.arrayValue ?? []
    #expect(held.map { $0["id"]?.stringValue } == [urgent])
    #expect(held.map { $0["token"]?.stringValue } == [try token(taken[0])], "a new incarnation finds it there")
    let before = try hub("GET", "/v1/swarms/default").json()["revision"]?.intValue ?? 0
    let body = """
      {"agent_id": "worker", "token": "\(try token(taken[0]))", "result": {"ok": true}, \
      "writes": [{"state_key": "done", "ops": [{"op": "increment", "by": 1}]}], \
      "messages": [{"to": "boss", "body": "done"}]}
      """
    let done = try hub("POST", "tasks/\(urgent)/complete", body).json()
    #expect(done["state"] == "completed" && done["revision"]?.intValue == before + 1)
    #expect(done["keys"]?.arrayValue?.first?["state_key"] == "done")
    #expect(
      try hub("POST", "tasks/\(urgent)/complete", body).json()["revision"] == done["revision"], "the first answer")
    #expect(try hub("GET", "state/done").json()["value"] == 1)
    #expect(try hub("GET", "agents/boss/inbox").json()["messages"]?.arrayValue?.map { $0["body"] } == ["done"])
    #expect(try hub("GET", "tasks?state=completed").json()["tasks"]?.arrayValue?.count == 1)
    #expect(try hub("GET", "tasks?limit=1").json()["next"]?.stringValue == id)
    #expect(try claim(as: "worker").first?["id"]?.stringValue == id)
  }

  @Test("§4.5 §9.3 a stale token is refused everywhere with lease_lost, and so is another's")
  func fencing() throws {
    let id = try add(#"{"payload": 1, "agent_id": "boss"}"#)
    let stale = try token(try claim(as: "slow", #", "lease_ms": 600000"#).first)
    try clock.advance(by: .milliseconds(599_999))
    #expect(try claim(as: "quick").isEmpty)
    try clock.advance(by: .milliseconds(2))
    let new = try token(try claim(as: "quick", #", "wait_ms": 20000"#).first)
    let bodies = [
      ("POST", "tasks/\(id)/complete", #"{"agent_id": "slow", "token": "\#(stale)"}"#),
      ("POST", "tasks/\(id)/renew", #"{"agent_id": "slow", "token": "\#(stale)"}"#),
      ("POST", "tasks/\(id)/fail", #"{"agent_id": "slow", "token": "\#(stale)", "reason": "x"}"#),
      ("POST", "tasks/\(id)/release", #"{"agent_id": "slow", "token": "\#(stale)"}"#),
      ("PUT", "state/out", #"{"agent_id": "slow", "value": 1, "lease": "\#(stale)"}"#),
      ("POST", "state/out/ops", #"{"agent_id": "slow", "ops": [{"op": "assign", "value": 1}], "lease": "\#(stale)"}"#),
      ("POST", "batch", #"{"agent_id": "slow", "writes": [{"state_key": "out", "value": 1}], "lease": "\#(stale)"}"#),
      ("POST", "tasks/\(id)/complete", #"{"agent_id": "slow", "token": "\#(new)"}"#),
    ]
    for (method, path, body) in bodies {
      let answer = try hub(method, path, body)
      #expect(answer.status == 409 && answer.code == "lease_lost", "\(path): \(answer.body)")
    }
    #expect(try hub("GET", "state/out").status == 404)
    #expect(try hub("PUT", "state/out", #"{"agent_id": "quick", "value": 2, "lease": "\#(new)"}"#).status == 201)
    let renewed = try hub("POST", "tasks/\(id)/renew", #"{"agent_id": "quick", "token": "\#(new)", "lease_ms": 90000}"#)
    #expect(try renewed.json()["state"] == "leased" && renewed.json()["expires_at"] != nil)
    #expect(try hub("POST", "tasks/\(id)/complete", #"{"agent_id": "quick", "token": "\#(new)"}"#).status == 200)
    let failures = try hub("GET", "tasks/\(id)").json()["failures"]?.arrayValue
    #expect(failures?.map { $0["reason"] } == ["the lease expired"])
  }

  @Test("§9.4 attempts run out, a dead task is inspected, requeued, cancelled; what depends on it is blocked meanwhile")
  func dying() throws {
    let id = try add(#"{"payload": 1, "max_attempts": 1, "agent_id": "boss"}"#)
    let after = try add(#"{"payload": 2, "depends_on": ["\#(id)"], "agent_id": "boss"}"#)
    func fail() throws -> StateValue {
      let token = try token(try claim(as: "w").first)
      let body = #"{"agent_id": "w", "token": "\#(token)", "reason": "no\nway"}"#
      return try hub("POST", "tasks/\(id)/fail", body).json()
    }
    #expect(try fail()["state"] == "dead")
    #expect(try hub("GET", "tasks/\(after)").json()["state"] == "blocked")
    #expect(try hub("POST", "tasks/\(id)/requeue", #"{"agent_id": "boss"}"#).json()["state"] == "ready")
    #expect(try hub("GET", "tasks/\(after)").json()["state"] == "waiting")
    #expect(try fail()["state"] == "dead")
    #expect(try hub("POST", "tasks/\(id)/cancel", #"{"agent_id": "boss"}"#).json()["state"] == "cancelled")
    let again = try hub("POST", "tasks/\(id)/cancel", #"{"agent_id": "boss"}"#)
    #expect(again.status == 409 && again.code == "wrong_state")
    #expect(try hub("POST", "tasks/000000000000000e-9/cancel", #"{"agent_id": "boss"}"#).code == "unknown_task")
    #expect(try hub("GET", "tasks/nonsense").code == "unknown_task")
    let cyclic = try hub("POST", "tasks", #"{"payload": 1, "depends_on": ["000000000000000e-9"], "agent_id": "boss"}"#)
    #expect(cyclic.status == 404 && cyclic.code == "unknown_task")
  }

  @Test(
    "fields out of bounds are refused with the field, and nothing happens",
    arguments: [
      ("tasks", #"{"agent_id": "a"}"#, "/payload"), ("tasks", #"{"payload": 1}"#, "/agent_id"),
      ("tasks", #"{"payload": 1, "agent_id": "a", "priority": "urgent"}"#, "/priority"),
      ("tasks", #"{"payload": 1, "agent_id": "a", "not_before": "tomorrow"}"#, "/not_before"),
      ("tasks", #"{"payload": 1, "agent_id": "a", "max_attempts": 0}"#, "/max_attempts"),
      ("tasks", #"{"payload": 1, "agent_id": "a", "depends_on": ["x"]}"#, "/depends_on/0"),
      ("tasks", #"{"payload": 1, "agent_id": "a", "priorty": "high"}"#, "/priorty"),
      ("tasks/claim", #"{"agent_id": "a", "count": 0}"#, "/count"),
      ("tasks/claim", #"{"agent_id": "a", "lease_ms": 99}"#, "/lease_ms"),
      ("tasks/claim", #"{"agent_id": "a", "wait_ms": 60001}"#, "/wait_ms"),
      ("tasks/000000000000000e-1/complete", #"{"agent_id": "a"}"#, "/token"),
      ("tasks/000000000000000e-1/complete", #"{"agent_id": "a", "token": "x"}"#, "/token"),
      (
        "tasks/000000000000000e-1/complete", #"{"agent_id": "a", "token": "000000000000000e-2.000000000000000e-3"}"#,
        "/token"
      ),
    ])
  func refusals(path: String, body: String, field: String) throws {
    let answer = try hub("POST", path, body)
    #expect(answer.status == 422 && answer.field == field, "\(answer.body)")
    #expect(try hub("GET", "/v1/swarms/default").json()["revision"] == 0)
  }

  @Test("§9.5 a killed hub's leases go on after its restart; a claim repeated under its key gets what it got then")
  func killed() throws {
    let id = try add(#"{"payload": 1, "agent_id": "boss"}"#)
    let key = ["Idempotency-Key": "c1"]
    let body = #"{"agent_id": "w", "lease_ms": 5000}"#
    let first = try hub("POST", "tasks/claim", body, headers: key).json()
    hub.stopAtOnce()
    try clock.advance(by: .seconds(3_600))
    try hub.start()
    #expect(try hub("GET", "tasks/\(id)").json()["state"] == "leased")
    let again = try hub("POST", "tasks/claim", body, headers: key).json()
    #expect(try token(again["tasks"]?.arrayValue?.first) == token(first["tasks"]?.arrayValue?.first))
    let done = #"{"agent_id": "w", "token": "\#(try token(first["tasks"]?.arrayValue?.first))"}"#
    #expect(try hub("POST", "tasks/\(id)/complete", done).json()["state"] == "completed")
    let entries = try hub("GET", "log").json()["entries"]?.arrayValue ?? []
    #expect(entries.filter { $0["journal"]?["resumed_after"] != nil }.count == 1)
  }

  @Test("§9.3 who was away when it lost a task is told when its session goes on, also after a restart of the hub")
  func toldLater() throws {
    try hub("PUT", "agents/w", "{}")
    let session = try hub.stream("agents/w/events")
    try hub("PUT", "agents/other", "{}")
    let before = try #require(try session.next()?.id)
    let ids = [
      try add(#"{"payload": 1, "agent_id": "boss"}"#), try add(#"{"payload": 2, "agent_id": "boss"}"#),
    ]
    let taken = try claim(as: "w", #", "count": 2, "lease_ms": 100"#)
    try clock.advance(by: .seconds(1))
    #expect(try claim(as: "quick", #", "wait_ms": 20000, "count": 2"#).map { $0["id"]?.stringValue } == ids)
    func told(since id: String) throws -> [HubStream.Event] {
      try hub("PUT", "agents/mark", "{}")
      let events = try hub.stream("agents/w/events", headers: ["Last-Event-ID": id])
      var told: [HubStream.Event] = []
      while let event = try events.next(), try event.json()["agent_id"] != "mark" { told.append(event) }
      return told.filter { $0.name == "lease" }
    }
    for isRestarted in [false, true] {
      if isRestarted { try hub.killAndRestart() }
      let lost = try told(since: before)
      #expect(try lost.map { try $0.json()["task_id"]?.stringValue } == ids)
      #expect(try lost.allSatisfy { try $0.json()["lost"] == "the lease expired" })
      #expect(lost.map { $0.id == nil } == [true, false], "nobody resumes between what one entry did")
      #expect(try told(since: try #require(lost.last?.id)).isEmpty)
    }
    #expect(taken.count == 2)
    let epoch = before.split(separator: "-")[0]
    let ahead = try hub(
      "GET", "agents/w/events", headers: ["Accept": "text/event-stream", "Last-Event-ID": "\(epoch)-999"])
    #expect(ahead.status == 400 && ahead.code == "future_revision", "\(ahead.body)")
  }

  @Test("§4.5 a lease that is null is refused: a worker that lost its token does not write unfenced")
  func nullLease() throws {
    for (method, path, body) in [
      ("PUT", "state/out", #"{"agent_id": "w", "value": 1, "lease": null}"#),
      ("POST", "state/out/ops", #"{"agent_id": "w", "ops": [{"op": "assign", "value": 1}], "lease": null}"#),
      ("POST", "batch", #"{"agent_id": "w", "writes": [{"state_key": "out", "value": 1}], "lease": null}"#),
    ] {
      let answer = try hub(method, path, body)
      #expect(answer.status == 422 && answer.field == "/lease", "\(answer.body)")
    }
    #expect(try hub("GET", "state/out").status == 404)
  }

  @Test("§5.7 a task is read as fresh as asked for")
  func fresh() throws {
    let id = try add(#"{"payload": 1, "agent_id": "boss"}"#)
    #expect(try hub("GET", "tasks/\(id)?at_least=1").json()["state"] == "ready")
    let waiting = try hub.address.ask("GET", "tasks/\(id)?at_least=2&wait_ms=20000")
    _ = try claim(as: "w")
    #expect(try HubAddress.parse(try waiting.readToEnd()).json()["state"] == "leased")
    #expect(try hub("GET", "tasks/\(id)?at_least=9&wait_ms=10").code == "not_reached")
  }

  @Test("§9.2 a claim and a look at a task's end wait, and are woken by clients and by sessions' losses")
  func waiting() async throws {
    let client = try HubClient(hub.url)
    let swarm = try client.swarm("default")
    let boss = try swarm.join(as: "boss")
    let worker = try swarm.join(as: "worker")
    let claim = Task { try await worker.tasks.claim(lease: .milliseconds(300), waiting: .seconds(20)) }
    let id = try await boss.tasks.add(TaskSpecification(payload: ["n": 1]))
    let lease = try #require(try await claim.value.first)
    #expect(lease.task == id && lease.payload == ["n": 1])
    let end = Task { try await swarm.tasks.status(of: id, waiting: .seconds(20)) }
    try clock.advance(by: .seconds(1))
    let second = try await worker.tasks.claim(waiting: .seconds(20))
    #expect(second.first?.attempt == 2, "the first lease ran out")
    try await worker.tasks.complete(
      try #require(second.first).token, result: "fine",
      writes: [WriteRequest(try StateKey("out"), .operations([.increment(2)]))])
    #expect(try await end.value?.record.result == "fine")
    #expect(try await swarm.state.read("out")?.value == 2)
    let lost = await #expect(throws: SwarmError.self) { try await worker.tasks.complete(lease.token) }
    #expect(lost == .refused(.task(.leaseLost(id))))
  }
}
