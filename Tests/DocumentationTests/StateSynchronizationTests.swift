import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Synchronization
import Testing

/// The examples of docs/state/PlainKeys.md and docs/state/Sync.md, which docs/reference/Swift.md continues.
@Suite(.timeLimit(.minutes(15))) struct StateSynchronizationTests: PageExamples {
  let scratch = ScratchFolder()

  @Test func twoAgentsJoinASwarm() async throws {
    // example begins
    let swarm = try await Swarm.open("research", in: SQLiteStore(folder: "swarm-data"))
    let alice = try await swarm.join(as: "alice")
    let bob = try await swarm.join(as: "bob")
    // example ends
    try await alice.state.increment("requests")
    let reading = try await bob.state.read("requests")
    #expect(reading?.agent == alice.agent)
    try await swarm.close()
  }

  /// Opens its swarm on a manual clock, so that the vote times out without waiting.
  @Test func theExamplesGiveTheStatedResults() async throws {
    let time = ManualTime()
    let store = InMemoryStore(now: { time.now }, newEpoch: { Epoch(UInt64.random(in: 1...UInt64.max)) })
    let options = SwarmOptions(
      makeCommandID: { .random() }, monotonicMilliseconds: { time.now }, wallMilliseconds: { time.now })
    let swarm = try await Swarm.open("research", in: store, options: options)
    let alice = try await swarm.join(as: "alice")
    let bob = try await swarm.join(as: "bob")

    // example begins
    let mine = try await alice.state.copy(of: "plan")
    let theirs = try await bob.state.copy(of: "plan")
    try await mine.edit { $0["title"] = "Launch" }
    try await theirs.edit { $0["steps"] = ["design"] }

    try await swarm.state.synchronizeAll("plan")
    print(try await mine.value)  // {"steps":["design"],"title":"Launch"}
    try await mine.close()
    try await theirs.close()
    // example ends

    // example begins
    func value(of key: String) async throws -> StateValue {
      try await swarm.state.read(key)?.value ?? .null
    }

    try await alice.state.add("task-1", to: "tasks")
    try await bob.state.add("task-2", to: "tasks")
    print(try await value(of: "tasks"))  // ["task-1","task-2"]

    try await alice.state.increment("requests", by: 100)
    try await bob.state.increment("requests", by: 150)
    print(try await value(of: "requests"))  // 250
    // example ends

    // example begins
    try await alice.state.set("config", to: ["timeout": 30, "retries": 3], type: .map)

    // Both agents read the same configuration. Alice edits timeout and Bob edits retries.
    let base = try await swarm.state.read("config")?.cursor
    try await alice.state.set("config", to: ["timeout": 60, "retries": 3], base: base)
    try await bob.state.set("config", to: ["timeout": 30, "retries": 5], base: base)
    print(try await value(of: "config"))  // {"retries":5,"timeout":60}
    // example ends
    #expect(base != nil)

    // example begins
    var mirror = StateMirror()
    try mirror.apply(try await swarm.state.changes(ChangesQuery(since: .beginning)))

    // The agent disconnects, and the others keep writing.
    for _ in 1...5 { try await alice.state.increment("requests") }
    try await bob.state.remove("task-1", from: "tasks")

    // The agent reconnects.
    let missed = try await swarm.state.changes(ChangesQuery(since: mirror.start))
    try mirror.apply(missed)

    let requests = try StateKey("requests")
    print(missed.changes.map(\.key))  // [requests, tasks]
    print(mirror.values[requests] ?? .null)  // 255
    // example ends
    let deltas: [StateChange.Content] = [.operations([.increment(5)]), .operations([.remove("task-1")])]
    #expect(missed.changes.map(\.content) == deltas)

    // example begins
    try await bob.state.increment("requests")
    for try await batch in swarm.state.follow(since: mirror.start) {
      try mirror.apply(batch)
      if mirror.values[requests] == 256 { break }
    }
    // example ends
    #expect(mirror.values[requests] == .int(256))

    // example begins
    let lastSeen = mirror.cursor.map(RevisionReference.cursor)
    await bob.listen { message in
      guard case .stateRequest(let request) = message else { return nil }
      let isTasks = request.key.description == "tasks"
      return .state(SyncResponse(base: lastSeen, isTasks ? .value(["task-2", "task-3"]) : .nothing))
    }
    print(await swarm.coordinator.agents())  // [bob]

    let report = try await swarm.state.synchronize("tasks")
    print(report.result?.value ?? .null)  // ["task-2","task-3"]
    // example ends
    #expect(report.responders == [bob.agent])
    #expect(report.result?.agent == bob.agent)

    // example begins
    try await alice.memory.store("PostgreSQL 16", as: "database", in: "findings")
    let finding = try await bob.memory.retrieve("database", from: "findings")
    print(finding?.value ?? .null)  // "PostgreSQL 16"
    // example ends
    let register = try await swarm.state.read("memory/findings/database")
    #expect(register?.type == .register)

    // example begins
    try await alice.presence.register()
    try await bob.presence.register()
    try await bob.presence.heartbeat()
    if let status = try await swarm.agents.status(of: "bob") {
      print(status.standing.health)  // healthy
    }
    // example ends
    let health = try await swarm.agents.status(of: "bob")?.standing.health
    #expect(health == .healthy)

    // example begins
    try await alice.tasks.add(TaskSpecification(payload: "summarize the paper"))
    for lease in try await bob.tasks.claim() {
      let count = WriteRequest(try StateKey("summaries"), .operations([.increment(1)]))
      try await bob.tasks.complete(lease.token, writes: [count])
      try await bob.messages.send(to: "alice", "The summary is ready")
    }

    for message in try await alice.messages.receive() {
      print(message.sender, message.body)  // bob "The summary is ready"
      try await alice.messages.acknowledge([message.id])
    }
    // example ends
    let summaries = try await value(of: "summaries")
    #expect(summaries == .int(1))
    let unread = try await alice.messages.peek()
    #expect(unread.messages.isEmpty)

    // example begins
    let config = try StateKey("config")
    let revision = try await swarm.state.read("config")?.revision ?? 0

    func propose(_ settings: StateValue, by member: SwarmMember) async throws -> ProposalID {
      let proposal = ProposalSpecification(
        settings, timeout: .seconds(30), about: .init(config, at: .revision(revision)), fallback: .crdt)
      return try await member.consensus.propose(proposal, onApproval: [WriteRequest(config, .value(settings))])
    }

    let proposals = [
      try await propose(["timeout": 90, "retries": 5], by: alice),
      try await propose(["timeout": 120, "pool": 8], by: bob),
    ]
    // example ends
    let open = try await swarm.proposals.list(open: true)
    #expect(open.proposals.map(\.id) == proposals)
    time.advance(milliseconds: 30_000)

    // example begins
    for id in proposals {
      let status = try await swarm.proposals.status(of: id, waiting: .seconds(60))
      print(status?.decision?.rawValue ?? "open")  // timeout
    }
    print(try await value(of: "config"))  // {"pool":8,"retries":5,"timeout":120}

    let synced = try await swarm.state.synchronize("config")
    print(synced.responders)  // [bob]
    // example ends
    let merged: StateValue = ["pool": 8, "retries": 5, "timeout": 120]
    #expect(synced.result?.value == merged)
    try mirror.apply(try await swarm.state.changes(ChangesQuery(since: mirror.start)))
    #expect(mirror.values[config] == merged)

    try await swarm.close()
  }
}

/// Milliseconds since 1970 that pass only when the test advances them.
private final class ManualTime: Sendable {
  private let milliseconds = Atomic<Int64>(1_768_471_200_000)

  var now: Int64 { milliseconds.load(ordering: .sequentiallyConsistent) }

  func advance(milliseconds step: Int64) {
    _ = milliseconds.add(step, ordering: .sequentiallyConsistent)
  }
}
