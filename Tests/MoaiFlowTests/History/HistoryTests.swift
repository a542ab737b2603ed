import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Who changed a key, when and how.
@Suite(.patience) struct HistoryTests {
  let bench: SwarmBench
  let swarm: Swarm
  let alice: SwarmMember
  let bob: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    alice = try await swarm.join(as: "alice")
    bob = try await swarm.join(as: "bob")
  }

  @Test("§6.1 history gives every change, newest first, across deletions; not what was refused or changed nothing")
  func everyChange() async throws {
    try await alice.state.set("k", to: [1], type: .set)
    try await bob.state.add(1, to: "k")
    _ = await swarmError { try await bob.state.increment("k") }
    try await bob.state.increment("other")
    try await bob.state.delete("k")
    try await alice.state.set("k", to: ["f": 1], type: .map)
    try await bob.state.rewind(RewindRequest(.revision(.revision(6))))
    let page = try await swarm.state.history(of: "k")
    #expect(page.changes.map(\.revision) == [7, 6, 5, 1])
    #expect(page.changes.map(\.agent.name) == ["bob", "alice", "bob", "alice"])
    #expect(page.changes.map(\.isCreation) == [false, true, false, true])
    #expect(page.changes.map(\.content) == [.deleted, .value(["f": 1]), .deleted, .value([1])])
    #expect(page.changes.map(\.rewind) == [.revision(6), nil, nil, nil])
    #expect(page.changes.map(\.version) == [2, 1, 2, 1])
    #expect(page.next == nil)
    #expect(page.horizon == 0)
  }

  @Test("§6.1 history comes in pages that fit together", arguments: [1, 2, 3, 7, 20])
  func pages(limit: Int) async throws {
    for value in 1...20 {
      try await alice.state.increment("c", by: Int64(value))
      try await bob.state.increment("other")
    }
    var revisions: [Revision] = []
    var before: RevisionReference?
    repeat {
      let page = try await swarm.state.history(of: "c", limit: limit, before: before)
      #expect(page.changes.count <= limit)
      revisions += page.changes.map(\.revision)
      before = page.next.map { .revision($0) }
    } while before != nil
    let expected: [Revision] = stride(from: 39, through: 1, by: -2).map { $0 }
    #expect(revisions == expected)
  }

  @Test(
    "§6.1 a page of history ends between entries, also where one lets a key expire and writes it again",
    arguments: 1...4)
  func pagesEndBetweenEntries(limit: Int) async throws {
    var harness = CoreHarness()
    let policy = KeyPolicy(pattern: GlobPattern("*"), idleMilliseconds: 1_000)
    harness.apply(.settings(.replace(SwarmSettings(policies: [policy]))), by: "operator")
    for value in 1...3 {
      try harness.write("k", .assign(.int(Int64(value))))
      harness.now += 2_000
    }
    let journal = try await bench.memory.open(.default)
    for entry in harness.journal {
      bench.time.now = entry.appendedAt
      _ = try await journal.append([entry.payload])
    }
    let replayed = try await bench.open()
    var (seen, before): ([Revision], RevisionReference?) = ([], nil)
    repeat {
      let page = try await replayed.state.history(of: "k", limit: limit, before: before)
      seen += page.changes.map(\.revision)
      before = page.next.map { .revision($0) }
    } while before != nil
    #expect(seen == [4, 4, 3, 3, 2])
  }

  @Test("§6.1 a page of history ends after some 4 MiB, and the next one goes on there")
  func pagesOfLargeValues() async throws {
    for round in 0..<12 {
      try await alice.state.set("k", to: StateValue(String(repeating: "\(round % 10)", count: 500_000)))
    }
    var (sizes, before): ([Int], RevisionReference?) = ([], nil)
    repeat {
      let page = try await swarm.state.history(of: "k", limit: 1_000, before: before)
      sizes.append(page.changes.count)
      before = page.next.map { .revision($0) }
    } while before != nil
    #expect(sizes == [8, 4])
  }

  @Test("§6.1 a task's history has each change, including the expiry of a lease by another agent's entry")
  func taskHistory() async throws {
    let task = try await alice.tasks.add(TaskSpecification(payload: 1))
    _ = try await alice.tasks.add(TaskSpecification(payload: 2))
    _ = try await bob.tasks.claim(task, lease: .seconds(1))
    bench.time.now += 2_000
    try await alice.state.increment("unrelated")
    let events = try await swarm.tasks.history(of: task).events
    #expect(events.map(\.revision) == [4, 3, 1])
    #expect(events.map(\.state) == [.ready, .leased, .ready])
    #expect(events.map { "\($0.agent)" } == ["journal", "bob", "alice"])
    #expect(events.map(\.holder) == [nil, bob.agent, nil])
    let page = try await swarm.tasks.history(of: task, limit: 2)
    #expect(page.next == 3)
    #expect(try await swarm.tasks.history(of: task, before: .revision(3)).events == [events[2]])
  }

  @Test("§6.1 an agent's history has its own entries with their outcomes, including refusals")
  func agentHistory() async throws {
    try await alice.state.add(1, to: "k")
    try await bob.state.increment("n")
    _ = await swarmError { _ = try await alice.messages.send(to: "nobody", 1) }
    let events = try await swarm.agents.history(of: "alice").events
    #expect(events.map(\.revision) == [3, 1])
    #expect(events[0].became.contains("nobody"))
    #expect(events[1].summary.contains("k"))
    #expect(try await swarm.agents.history(of: "carol").events.isEmpty)
  }

  @Test("§6.1 a key that never was has no history")
  func absentKeys() async throws {
    try await alice.state.increment("c")
    #expect(try await swarm.state.history(of: "nobody").changes.isEmpty)
    #expect(try await swarm.state.explain("nobody") == nil)
    let limit = await swarmError { _ = try await swarm.state.history(of: "c", limit: 0) }
    #expect(limit == .invalid(field: "/limit", "must be at least 1, not 0"))
    let future = await swarmError { _ = try await swarm.state.history(of: "c", before: .revision(9)) }
    #expect(future == .futureRevision(9, head: 1))
  }

  @Test("§6.1 the changes of a history lead from nothing to each value in turn", arguments: sample(0..<20))
  func historyLeadsToTheValue(seed: Int) async throws {
    var run = try await RewindRun(seed: UInt64(40_000 + seed))
    for step in 0..<50 {
      if step % 9 == 8 { _ = try await run.rewind(try run.randomRequest()) } else { try await run.write() }
    }
    for key in RewindRun.keys {
      let search = HistorySearch(subject: .key(key), revisions: 1...run.core.revision, limit: 1_000)
      let records = try await search.replay(ReplayableJournal(entries: run.journal))
      var value: StateValue?
      for change in try records.reversed().flatMap({ try $0.changes() }) {
        try #require(change.isCreation == (value == nil), "seed \(seed), key \(key), revision \(change.revision)")
        switch change.content {
        case .deleted: value = nil
        case .value(let new): value = new
        case .operations(let operations): value = StateValue.applying(operations, to: value)
        }
        let past = try await SwarmState.past(
          of: ReplayableJournal(entries: run.journal), at: change.revision)
        let then = past.state.reading(of: key, agents: past.agents, cursor: Cursor(epoch: past.epoch, revision: 0))
        try #require(value == then?.value, "seed \(seed), key \(key), revision \(change.revision)")
        if let then { try #require(then.version == change.version) }
      }
      #expect(value == run.reading(key)?.value)
    }
  }
}
