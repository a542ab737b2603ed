import Foundation
import MoaiCRDT
import MoaiFlow
import Synchronization
import Testing

@testable import ProcessTestSupport

@Suite("what a write is answered", .processes, .serialized)
struct HubAnswerTests {
  let hub: HubProcess

  init() throws { hub = try HubProcess() }

  /// Asks many times at once, and returns all answers.
  private func crowd(
    _ clients: Int, _ turns: Int,
    _ body: @escaping @Sendable (HubAddress, _ client: Int, _ turn: Int) throws -> StateValue
  ) throws -> [StateValue] {
    let address = hub.address
    let answers = Mutex<[Result<StateValue, any Error>]>([])
    DispatchQueue.concurrentPerform(iterations: clients) { client in
      for turn in 0..<turns {
        let answer = Result { try body(address, client, turn) }
        answers.withLock { $0.append(answer) }
      }
    }
    return try answers.withLock { try $0.map { try $0.get() } }
  }

  @Test("a write shows the value as it left it, and its own tag, though others write the key at the same time")
  func ownValue() throws {
    let answers = try crowd(8, 60) { hub, client, _ in
      let answer = try hub(
        "POST", "state/n/ops", #"{"agent_id": "a\#(client)", "ops": [{"op": "increment", "by": 1}]}"#)
      let json = try answer.json()
      #expect(answer.headers["etag"]?.hasSuffix("-\(json["revision"]?.intValue ?? 0)\"") == true)
      return json
    }
    // Each increment saw a value that no other saw.
    #expect(Set(answers.compactMap { $0["value"]?.intValue }) == Set(1...480))
    #expect(answers.allSatisfy { $0["value"] == $0["revision"] && $0["version"] == $0["revision"] })
  }

  @Test("so do memory, agents and the settings of a swarm")
  func ownEntries() throws {
    let stored = try crowd(6, 30) { hub, client, turn in
      let answer = try hub("PUT", "memory/notes/k", #"{"agent_id": "a\#(client)", "value": [\#(client), \#(turn)]}"#)
      return [try answer.json()["value"] ?? .null, [.int(Int64(client)), .int(Int64(turn))]]
    }
    #expect(stored.allSatisfy { $0.arrayValue?[0] == $0.arrayValue?[1] })
    let registered = try crowd(6, 20) { hub, client, turn in
      if client == 0 { return [.int(Int64(try hub("DELETE", "agents/ann").status)), .null] }
      let answer = try hub("PUT", "agents/ann", #"{"metadata": {"by": \#(client * 100 + turn)}}"#).json()
      return [answer["metadata"]?["by"] ?? .null, .int(Int64(client * 100 + turn))]
    }
    #expect(registered.allSatisfy { $0.arrayValue?[0] == $0.arrayValue?[1] || $0.arrayValue?[1] == .null })
    let settled = try crowd(6, 20) { hub, client, turn in
      let pattern = "p\(client)-\(turn)"
      let answer = try hub(
        "PUT", "/v1/swarms/default", #"{"policies": [{"pattern": "\#(pattern)", "crdt_type": "counter"}]}"#)
      return [try answer.json()["policies"]?.arrayValue?.first?["pattern"] ?? .null, StateValue(pattern)]
    }
    #expect(settled.allSatisfy { $0.arrayValue?[0] == $0.arrayValue?[1] })
  }

  @Test("a task that is taken at once is answered as it was made")
  func ownTask() throws {
    let address = hub.address
    let isOver = Mutex(false)
    let claimers = DispatchGroup()
    for claimer in 0..<3 {
      DispatchQueue.global().async(group: claimers) {
        while !isOver.withLock({ $0 }) {
          _ = try? address("POST", "tasks/claim", #"{"agent_id": "c\#(claimer)", "count": 100, "wait_ms": 100}"#)
        }
      }
    }
    let made = try crowd(4, 40) { hub, client, turn in
      try hub("POST", "tasks", #"{"agent_id": "boss\#(client)", "payload": \#(turn)}"#).json()
    }
    isOver.withLock { $0 = true }
    claimers.wait()
    #expect(made.allSatisfy { $0["state"] == "ready" && $0["lease"] == .null && $0["attempt"] == 0 })
  }

  @Test(
    "§10.1 whatever is repeated under its key gets the first answer, whatever has become of it since, and after a kill")
  func firstAnswer() throws {
    for agent in ["ann", "bob"] { try hub("PUT", "agents/\(agent)") }
    try hub("POST", "messages", #"{"agent_id": "bob", "to": "ann", "body": "read me"}"#)
    let requests: [(method: String, path: String, body: String?)] = [
      ("PUT", "state/k", #"{"agent_id": "ann", "value": 1}"#),
      ("POST", "state/s/ops", #"{"agent_id": "ann", "ops": [{"op": "add", "element": "x"}]}"#),
      ("DELETE", "state/k?agent_id=ann", nil),
      ("POST", "batch", #"{"agent_id": "ann", "writes": [{"state_key": "b", "value": 1}]}"#),
      ("PUT", "memory/notes/m", #"{"agent_id": "ann", "value": "first"}"#),
      ("POST", "tasks", #"{"agent_id": "ann", "payload": "do"}"#),
      ("POST", "tasks/claim", #"{"agent_id": "ann"}"#),
      ("POST", "proposals", #"{"agent_id": "ann", "body": "shall we?"}"#),
      ("POST", "agents/ann/inbox/receive", "{}"),
      ("PUT", "agents/carl", #"{"metadata": {"n": 1}}"#),
    ]
    func ask(_ number: Int) throws -> HubAddress.Answer {
      let request = requests[number]
      return try hub(request.method, request.path, request.body, headers: ["Idempotency-Key": "key-\(number)"])
    }
    let first = try requests.indices.map { try ask($0) }
    #expect(try hub("DELETE", "memory/old?agent_id=ann", headers: ["Idempotency-Key": "clear"]).json()["deleted"] == 0)
    // Everything goes on.
    try hub("PUT", "memory/old/new", #"{"agent_id": "bob", "value": "stays"}"#)
    try hub("PUT", "state/k", #"{"agent_id": "bob", "value": 2}"#)
    try hub("DELETE", "state/s?agent_id=bob")
    try hub("PUT", "memory/notes/m", #"{"agent_id": "bob", "value": "second"}"#)
    let lease = try #require(try first[6].json()["tasks"]?.arrayValue?.first)
    let task = try #require(lease["id"]?.stringValue)
    let token = try #require(lease["lease"]?["token"]?.stringValue)
    #expect(try hub("POST", "tasks/\(task)/complete", #"{"agent_id": "ann", "token": "\#(token)"}"#).status == 200)
    let proposal = try #require(try first[7].json()["id"]?.stringValue)
    for agent in ["ann", "bob"] {
      try hub("POST", "proposals/\(proposal)/votes", #"{"agent_id": "\#(agent)", "vote": "for"}"#)
    }
    let message = try #require(try first[8].json()["messages"]?.arrayValue?.first?["id"]?.stringValue)
    #expect(try hub("POST", "agents/ann/inbox/ack", #"{"ids": ["\#(message)"]}"#).status == 200)
    try hub("PUT", "agents/carl", #"{"metadata": {"n": 2}}"#)
    for isRestarted in [false, true] {
      if isRestarted { try hub.killAndRestart() }
      let cleared = try hub("DELETE", "memory/old?agent_id=ann", headers: ["Idempotency-Key": "clear"])
      #expect(try cleared.json()["deleted"] == 0 && hub("GET", "memory/old/new").status == 200)
      for number in requests.indices {
        let (again, before) = (try ask(number), first[number])
        let place = "\(requests[number].method) \(requests[number].path), restarted: \(isRestarted)"
        #expect(again.status == before.status, "\(place)")
        // The first response would make a finished task look like new work.
        let isFinishedTask = requests[number].path == "tasks"
        let current = isFinishedTask ? try hub("GET", "tasks/\(task)") : before
        #expect(try comparable(again) == comparable(current), "\(place)")
      }
    }
  }

  /// Without what says how an agent is right now, and that the answer is a repeat.
  private func comparable(_ answer: HubAddress.Answer) throws -> StateValue {
    guard case .object(let object) = try answer.json() else { return .null }
    let passing = ["repeated", "silence_ms", "last_seen", "health", "stuck", "suspicion"]
    return .object(StateObject(ascending: object.fields.filter { !passing.contains($0.name.string) }))
  }
}
