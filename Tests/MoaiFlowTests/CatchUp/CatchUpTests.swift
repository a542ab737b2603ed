import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// What an agent has missed, in one list (rule §5.5).
@Suite struct CatchUpTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let alice: SwarmMember
  private let bob: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    alice = try await swarm.join(as: "alice")
    bob = try await swarm.join(as: "bob")
    try await alice.presence.register()
    try await bob.presence.register()
  }

  private func kinds(_ page: CatchUpPage) -> [CatchUpItem.Kind] { page.items.map(\.kind) }

  private func keys(_ page: CatchUpPage) -> [String] {
    page.items.compactMap { $0.kind == .state ? $0.content["state_key"]?.stringValue : nil }
  }

  /// Everything that there is to be read now, and the cursor behind it.
  private func readAll(_ member: SwarmMember) async throws -> (items: [CatchUpItem], cursor: CatchUpCursor) {
    var page = try await member.presence.catchUp()
    var items = page.items
    while page.more {
      page = try await member.presence.catchUp(acknowledging: page.cursor)
      items += page.items
    }
    return (items, page.cursor)
  }

  @Test("§5.5 §9.5 one list, the most urgent first; the next incarnation finds the leases of the last one")
  func order() async throws {
    let carol = try await swarm.join(as: "carol")
    try await carol.presence.register()
    for _ in 0..<10 { try await alice.state.increment("count") }
    _ = try await bob.presence.catchUp(acknowledging: try await readAll(bob).cursor)

    for _ in 0..<10 { try await alice.state.increment("count") }
    try await carol.presence.unregister()
    try await alice.messages.send(to: "bob", "hello")
    let proposal = try await alice.consensus.propose(ProposalSpecification("merge?"))
    let first = try await alice.tasks.add(TaskSpecification(payload: "slow"))
    let second = try await alice.tasks.add(TaskSpecification(payload: "urgent"))
    let slow = try #require(try await bob.tasks.claim(lease: .seconds(600)).first)
    _ = try await bob.tasks.claim(lease: .seconds(20))
    #expect(slow.task == first)

    try await bob.presence.register()
    let page = try await bob.presence.catchUp()
    #expect(kinds(page) == [.lease, .lease, .voteWanted, .message, .agent, .state] && !page.more)
    #expect(page.items[0].content["task_id"] == StateValue(second.description), "it ends first")
    #expect(page.items[1].content["token"] == StateValue(slow.token.description))
    #expect(page.items[2].content["id"] == StateValue(proposal.description))
    #expect(page.items[3].content["body"] == "hello")
    #expect(page.items[4].content["agent_id"] == "carol" && page.items[4].content["change"] == "unregistered")
    #expect(page.items[5].content["value"] == 20, "ten changes of one key are one item")
    // Nothing moves by looking; and nothing was delivered.
    #expect(try await bob.presence.catchUp().items == page.items)
    #expect(try await bob.messages.receive().map(\.body) == ["hello"])

    // What still holds comes again, what has happened does not.
    let next = try await bob.presence.catchUp(acknowledging: page.cursor)
    #expect(kinds(next) == [.lease, .lease, .voteWanted, .message])
    let entries = try await bench.entries().count
    #expect(try await bob.presence.catchUp(acknowledging: next.cursor) == next)
    #expect(try await bench.entries().count == entries, "nothing new was read, so nothing is written")
  }

  @Test("§5.5 §8.5 who is asked for a vote is told what is written, with an approval and without one")
  func wantedVote() async throws {
    let key = try StateKey("plan")
    let specification = ProposalSpecification("switch?", about: .init(key, at: .revision(0)), fallback: .lww)
    try await alice.consensus.propose(specification, onApproval: [WriteRequest(key, .value("new"))])
    let wanted = try #require(try await bob.presence.catchUp().items.first { $0.kind == .voteWanted }?.content)
    #expect(wanted["fallback"] == "lww" && wanted["on_approval"]?.arrayValue?.count == 1)
  }

  @Test("§5.5 the cursor is durable: after a restart, from the journal or a checkpoint, it goes on there")
  func durable() async throws {
    try await alice.state.set("a", to: 1)
    let page = try await readAll(bob)
    _ = try await bob.presence.catchUp(acknowledging: page.cursor)
    try await alice.state.set("b", to: 2)
    let crashed = try await bench.open()
    #expect(keys(try await crashed.join(as: "bob").presence.catchUp()) == ["b"])
    try await crashed.close()
    let reopened = try await bench.open()
    let member = try await reopened.join(as: "bob")
    #expect(keys(try await member.presence.catchUp()) == ["b"])
    try await member.presence.unregister()
    try await member.presence.register()
    #expect(keys(try await member.presence.catchUp()) == ["b"], "it belongs to the name")
  }

  @Test("§5.5 §9.3 a lost lease is told, and a deleted key; of a large value there is a preview")
  func losses() async throws {
    try await alice.state.set("gone", to: 1)
    _ = try await bob.presence.catchUp(acknowledging: try await readAll(bob).cursor)
    let task = try await alice.tasks.add(TaskSpecification(payload: 1))
    _ = try await bob.tasks.claim(lease: .seconds(1))
    bench.time.now += 2_000
    try await alice.state.delete("gone")
    try await alice.state.set("large", to: StateValue(String(repeating: "\u{1}é\"", count: 5_000)))
    let page = try await bob.presence.catchUp()
    #expect(kinds(page) == [.lease, .state, .state])
    #expect(page.items[0].content["task_id"] == StateValue(task.description) && page.items[0].content["lost"] != nil)
    #expect(page.items[1].content["deleted"] == true)
    let large = page.items[2].content
    #expect(large["value"] == nil && (large["value_bytes"]?.intValue ?? 0) > 40_000)
    #expect(large["value_preview"]?.stringValue?.hasPrefix("\u{1}é\"\u{1}é") == true)
    #expect(JSONWriter.bytes(page.json, style: .spaced).count <= CatchUpPage.defaultBytes)
  }

  @Test("§5.5 no answer is larger than asked for, and nothing is left out or told twice, whatever is written meanwhile")
  func budget() async throws {
    var random = SplitMix64(seed: 5)
    // One entry with many keys, and many entries.
    func write(_ count: Int, _ name: String) async throws {
      let writes = try (0..<count).map { number in
        WriteRequest(
          try StateKey("\(name)/\(number)"), .value(StateValue(String(repeating: "x", count: random.below(3_000)))))
      }
      _ = try await alice.state.perform(writes)
    }
    try await write(300, "batch")
    for number in 0..<50 { try await write(1, "one\(number)") }
    for number in 0..<40 {
      try await alice.messages.send(to: "bob", StateValue(String(repeating: "m", count: number * 40)))
    }
    var seen: [String: Int] = [:]
    var messages = 0
    var page = try await bob.presence.catchUp(maxBytes: 4_096)
    var rounds = 0
    while true {
      #expect(JSONWriter.bytes(page.json, style: .spaced).count <= 4_096 && !page.items.isEmpty)
      for key in keys(page) { seen[key, default: 0] += 1 }
      messages += page.items.count { $0.kind == .message }
      rounds += 1
      guard page.more else { break }
      if rounds == 10 { try await write(3, "meanwhile") }
      page = try await bob.presence.catchUp(acknowledging: page.cursor, maxBytes: 4_096)
    }
    #expect(seen.count == 353 && seen.values.allSatisfy { $0 == 1 } && messages == 40 && rounds > 20)
  }

  @Test(
    "§5.5 §9.5 who begins anew in the middle of a pass is told of leases and votes, and who left since it first came")
  func restarted() async throws {
    let carol = try await swarm.join(as: "carol")
    try await carol.presence.register()
    try await carol.presence.unregister()
    try await alice.consensus.propose(ProposalSpecification("merge?"))
    try await alice.tasks.add(TaskSpecification(payload: 1))
    _ = try await bob.tasks.claim(lease: .seconds(600))
    for _ in 0..<20 { try await alice.messages.send(to: "bob", StateValue(String(repeating: "m", count: 900))) }
    let page = try await bob.presence.catchUp(maxBytes: 4_096)
    #expect(page.more && kinds(page).prefix(2) == [.lease, .voteWanted])
    let rest = try await bob.presence.catchUp(acknowledging: page.cursor, maxBytes: 4_096)
    #expect(kinds(rest).allSatisfy { $0 == .message })
    try await alice.tasks.add(TaskSpecification(payload: 2))
    _ = try await bob.tasks.claim(lease: .seconds(5))
    #expect(kinds(try await bob.presence.catchUp(maxBytes: 4_096)).first == .lease, "a new one is not missed")
    try await bob.presence.register()
    let all = try await readAll(bob).items
    #expect(all.prefix(3).map(\.kind) == [.lease, .lease, .voteWanted])
    #expect(all.contains { $0.content["agent_id"] == "carol" })
  }

  @Test("§9.5 §5.5 who took a whole plan at once hears of each of its tasks, however small the pages are")
  func wholePlans() async throws {
    var plan = TaskPlan()
    for number in 0..<20 {
      plan.add(TaskSpecification(payload: StateValue("\(number)" + String(repeating: "x", count: 900))))
    }
    try await alice.tasks.add(plan)
    let taken = try await bob.tasks.claim(20, lease: .seconds(600)).map(\.task.description)
    var page = try await bob.presence.catchUp(maxBytes: 4_096)
    var seen: [String] = []
    for _ in 0..<40 {
      seen += page.items.compactMap { $0.kind == .lease ? $0.content["task_id"]?.stringValue : nil }
      guard page.more else { break }
      page = try await bob.presence.catchUp(acknowledging: page.cursor, maxBytes: 4_096)
    }
    #expect(seen.sorted() == taken.sorted() && !page.more)
  }

  @Test("§5.5 who waits for a key hears of no other")
  func keysWaitedFor() async throws {
    let start = try await bob.presence.concerns().cursor
    try await alice.state.set("other", to: 1)
    #expect(try await bob.presence.concerns(since: start, key: "wanted/").kinds == [])
    try await alice.state.set("wanted/1", to: 1)
    #expect(try await bob.presence.concerns(since: start, key: "wanted/").kinds == [.state])
  }

  @Test(
    "§5.8 §9.12 who waits for anything is told what time alone brings: a lost lease, the ends of a vote and a question")
  func passingTime() async throws {
    let clock = ManualClock()
    let swarm = try await bench.open { $0.clock = clock }
    let bob = try await swarm.join(as: "bob")
    try await bob.consensus.propose(ProposalSpecification("merge?", timeout: .seconds(2)))
    try await bob.tasks.add(TaskSpecification(payload: 1))
    _ = try await bob.tasks.claim(lease: .seconds(1))
    _ = try await bob.questions.ask(Question("Go on?", timeout: .seconds(3)))
    for (kind, sleepers) in [(AgentConcerns.Kind.outcome, 2), (.decision, 3), (.answer, 3)] {
      let start = try await swarm.status().cursor
      let waiting = Task { try await bob.presence.concerns(since: start, waiting: .seconds(60)) }
      try await swarm.untilSomebodyWaits()
      try #require(await swarm.alarm.isSet)
      // The caller's patience is one, too; and who holds no task looks again after a while.
      await clock.untilSleeping(sleepers)
      bench.time.now += 1_000
      clock.advance(by: .seconds(1))
      #expect(try await waiting.value.kinds.contains(kind))
    }
  }

  @Test("§5.8 mail that was taken and not acknowledged concerns nobody until it comes back")
  func takenMail() async throws {
    try await alice.messages.send(to: "bob", "hello")
    #expect(try await bob.presence.concerns().kinds == [.message])
    _ = try await bob.messages.receive(visibility: .seconds(60))
    #expect(try await bob.presence.concerns().kinds == [])
    bench.time.now += 60_000
    #expect(try await bob.presence.concerns().kinds == [.message])
  }

  @Test("§5.5 what was deleted before the horizon is forgotten; who had not heard of it is told so, once")
  func incomplete() async throws {
    try await alice.state.set("a", to: 1)
    _ = try await bob.presence.catchUp(acknowledging: try await readAll(bob).cursor)
    try await swarm.trimHistory()
    #expect(try await !bob.presence.catchUp().isIncomplete, "it knows all that there was")

    try await alice.state.delete("a")
    try await alice.state.set("b", to: 1)
    try await swarm.trimHistory()
    let page = try await bob.presence.catchUp()
    #expect(page.isIncomplete && keys(page) == ["b"])
    #expect(try await !bob.presence.catchUp(acknowledging: page.cursor).isIncomplete)

    // What was forgotten before a restart nobody knows.
    try await swarm.trimHistory()
    let presence = try await bench.open().join(as: "bob").presence
    let doubt = try await presence.catchUp()
    #expect(doubt.isIncomplete && doubt.items.isEmpty)
    #expect(try await !presence.catchUp(acknowledging: doubt.cursor).isIncomplete)
  }

  @Test("§5.5 who is not registered, and a cursor that nobody gave, are refused; one of before a restore says nothing")
  func refusals() async throws {
    let zoe = try await swarm.join(as: "zoe")
    #expect(await swarmError { _ = try await zoe.presence.catchUp() } == .refused(.agent(.unknown(zoe.agent))))
    let small = await swarmError { _ = try await bob.presence.catchUp(maxBytes: 100) }
    #expect("\(try #require(small))".contains("/max_bytes"))
    let mine = try await bob.presence.catchUp().cursor.description.split(separator: "-")[2]
    let future = try #require(CatchUpCursor("\(swarm.epoch)-....99.99-\(mine)"))
    let others = try await alice.presence.catchUp().cursor
    for cursor in [future, others] {
      let error = await swarmError { _ = try await bob.presence.catchUp(acknowledging: cursor) }
      #expect("\(try #require(error))".contains("/ack"))
    }
    let other = try #require(CatchUpCursor("0000000000000001-....1.1-\(mine)"))
    try await alice.state.set("a", to: 1)
    #expect(keys(try await bob.presence.catchUp(acknowledging: other)) == ["a"])
    for text in ["", "x", "1-.....-a", "-.....-", "-.....01-a", "-.....-1-a", "-.....-a1b2c", "-.....-0a"] {
      #expect(CatchUpCursor("\(swarm.epoch)\(text)") == nil)
    }
    #expect(CatchUpCursor("\(swarm.epoch)-.....-a")?.description == "\(swarm.epoch)-.....-a")
  }
}
