import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Mail over HTTP, in sessions and from clients (rules §9.6, §9.7).
@Suite("messages on a hub", .processes, .serialized)
struct HubMessageTests {
  let hub: HubProcess

  init() throws {
    hub = try HubProcess()
    for agent in ["alice", "bob"] { try hub("PUT", "agents/\(agent)", "{}") }
  }

  private func send(_ body: String, to agent: String = "bob") throws -> String {
    let answer = try hub("POST", "messages", #"{"agent_id": "alice", "to": "\#(agent)", "body": \#(body)}"#)
    #expect(answer.status == 201, "\(answer.body)")
    return try #require(try answer.json()["id"]?.stringValue)
  }

  private func receive(_ body: String = "{}", as agent: String = "bob") throws -> [StateValue] {
    try hub("POST", "agents/\(agent)/inbox/receive", body).json()["messages"]?.arrayValue ?? []
  }

  @Test("§9.6 §9.7 a message is sent, seen, received once at a time, acknowledged; all over a hub that is killed")
  func whole() throws {
    let first = try send(#"{"text": "hello\u0007"}"#)
    let second = try send("2")
    let page = try hub("GET", "agents/bob/inbox?limit=1").json()
    #expect(page["next"]?.stringValue == first && page["messages"]?.arrayValue?.first?["delivery"] == 0)
    let taken = try receive(#"{"max": 1, "visibility_ms": 60000}"#)
    #expect(taken.map { $0["id"]?.stringValue } == [first] && taken[0]["from"] == "alice" && taken[0]["delivery"] == 1)
    try hub.killAndRestart()
    #expect(try receive(#"{"agent_id": "bob"}"#).map { $0["id"]?.stringValue } == [second], "the first is still hidden")
    let ack = #"{"ids": ["\#(first)", "\#(second)"]}"#
    #expect(try hub("POST", "agents/bob/inbox/ack", ack).json()["acknowledged"] == 2)
    #expect(try hub("POST", "agents/bob/inbox/ack", ack).json()["acknowledged"] == 0)
    #expect(try hub("GET", "agents/bob/inbox").json()["messages"] == [])
    try hub.killAndRestart()
    #expect(try receive().isEmpty)
  }

  @Test("§9.6 an unknown recipient is refused with 404, a stranger's mailbox too; a broadcast goes to the others")
  func recipients() throws {
    let unknown = try hub("POST", "messages", #"{"agent_id": "alice", "to": "nobody", "body": 1}"#)
    #expect(unknown.status == 404 && unknown.code == "unknown_agent" && unknown.field == "/to")
    #expect(try unknown.json()["to"] == "nobody")
    #expect(try hub("GET", "agents/nobody/inbox").code == "unknown_agent")
    #expect(try hub("POST", "agents/nobody/inbox/receive", "{}").code == "unknown_agent")
    let all = try hub("POST", "messages", #"{"agent_id": "alice", "to": "*", "body": "all"}"#).json()
    #expect(all["recipients"] == 1)
    #expect(try receive().first?["body"] == "all")
    #expect(try receive(as: "alice").isEmpty)
  }

  @Test(
    "fields out of bounds are refused with the field, and nothing happens",
    arguments: [
      ("messages", #"{"agent_id": "a", "to": "bob"}"#, "/body"), ("messages", #"{"agent_id": "a", "body": 1}"#, "/to"),
      ("messages", #"{"to": "bob", "body": 1}"#, "/agent_id"),
      ("messages", #"{"agent_id": "a", "to": "operator", "body": 1}"#, "/to"),
      ("messages", #"{"agent_id": "a", "to": "bob", "body": 1, "reply_to": "x"}"#, "/reply_to"),
      ("messages", #"{"agent_id": "a", "to": "bob", "body": 1, "reply_within_ms": 0}"#, "/reply_within_ms"),
      ("messages", #"{"agent_id": "a", "to": "bob", "body": 1, "subject": "x"}"#, "/subject"),
      ("agents/bob/inbox/receive", #"{"max": 0}"#, "/max"), ("agents/bob/inbox/receive", #"{"max": 101}"#, "/max"),
      ("agents/bob/inbox/receive", #"{"visibility_ms": 5}"#, "/visibility_ms"),
      ("agents/bob/inbox/receive", #"{"wait_ms": 60001}"#, "/wait_ms"),
      ("agents/bob/inbox/receive", #"{"agent_id": "alice"}"#, "/agent_id"),
      ("agents/bob/inbox/ack", "{}", "/ids"), ("agents/bob/inbox/ack", #"{"ids": []}"#, "/ids"),
      ("agents/bob/inbox/ack", #"{"ids": ["x"]}"#, "/ids/0"),
    ])
  func refusals(path: String, body: String, field: String) throws {
    let answer = try hub("POST", path, body)
    #expect(answer.status == 422 && answer.field == field, "\(answer.body)")
    #expect(try hub("GET", "/v1/swarms/default").json()["revision"] == 2)
  }

  @Test("messages come in the agent's session with an id, one entry's together; a session resumes what it missed")
  func session() throws {
    let id = try send("1")
    let session = try hub.stream("agents/bob/events")
    let old = try #require(try session.next())
    #expect(try old.name == "message" && old.json()["id"]?.stringValue == id && old.id != nil)
    _ = try send("2")
    let new = try #require(try session.next())
    #expect(try new.json()["body"] == 2 && new.json()["from"] == "alice" && new.json()["delivery"] == 0)
    let token = try claimOne()
    let messages = #"[{"to": "bob", "body": 3}, {"to": "bob", "body": 4}]"#
    let body = #"{"agent_id": "alice", "token": "\#(token.token)", "messages": \#(messages)}"#
    #expect(try hub("POST", "tasks/\(token.task)/complete", body).status == 200)
    let third = try #require(try session.next())
    let fourth = try #require(try session.next())
    #expect(try third.id == nil && third.json()["body"] == 3, "nobody resumes within an entry")
    #expect(try fourth.id != nil && fourth.json()["body"] == 4)
    let resumed = try hub.stream("agents/bob/events", headers: ["Last-Event-ID": try #require(old.id)])
    for expected in [2, 3, 4] as [StateValue] { #expect(try #require(try resumed.next()).json()["body"] == expected) }
  }

  private func claimOne() throws -> (task: String, token: String) {
    try hub("POST", "tasks", #"{"agent_id": "alice", "payload": 1}"#)
    let task = try hub("POST", "tasks/claim", #"{"agent_id": "alice"}"#).json()["tasks"]?.arrayValue?.first
    return (
      try #require(task?["id"]?.stringValue), try #require(task?["lease"]?["token"]?.stringValue)
    )
  }

  @Test("§9.7 a client waits for mail, asks and is answered, and hears of it in its session")
  func client() async throws {
    let client = try HubClient(hub.url)
    let swarm = try client.swarm("default")
    let alice = try swarm.join(as: "alice")
    let bob = try swarm.join(as: "bob")
    let answering = Task {
      let asked = try #require(try await bob.messages.receive(waiting: .seconds(20)).first)
      try await bob.messages.reply(to: asked, ["answer": 7])
      try await bob.messages.acknowledge([asked.id])
    }
    let reply = try await alice.messages.request("bob", "how many?", within: .seconds(20))
    try await answering.value
    #expect(reply?.body == ["answer": 7])
    #expect(try await bob.messages.peek().messages.isEmpty)
    #expect(try await alice.messages.peek().messages.isEmpty)
    #expect(try await alice.messages.request("bob", "anybody?", within: .milliseconds(200)) == nil)
    let unknown = await #expect(throws: SwarmError.self) { try await alice.messages.send(to: "nobody", 1) }
    #expect(unknown == .refused(.message(.unknownRecipient(try AgentID("nobody")))))
  }

  @Test("with tokens an agent reads and empties its own mailbox only")
  func tokens() async throws {
    let moai = hub.moai
    let alice = try #require(try moai("token", "create", "--role", "agent", "--as", "alice").lines.first)
    try await eventually { try hub("GET", "state").status == 401 }
    func ask(_ method: String, _ path: String, _ body: String? = nil) throws -> HubAddress.Answer {
      try hub(method, path, body, headers: ["Authorization": "Bearer \(alice)"])
    }
    #expect(try ask("POST", "messages", #"{"to": "bob", "body": "by alice"}"#).status == 201)
    #expect(try ask("POST", "messages", #"{"to": "alice", "body": 1, "agent_id": "bob"}"#).code == "not_yours")
    for (method, path, body) in [
      ("GET", "agents/bob/inbox", nil), ("POST", "agents/bob/inbox/receive", "{}"),
      ("POST", "agents/bob/inbox/ack", #"{"ids": ["000000000000000e-1.0"]}"#),
    ] {
      #expect(try ask(method, path, body).code == "not_yours", "\(path)")
    }
    #expect(try ask("GET", "agents/alice/inbox").status == 200)
  }
}
