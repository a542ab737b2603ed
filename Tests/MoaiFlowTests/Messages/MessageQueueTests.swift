import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Mail of an embedded swarm (rules §9.4, §9.6, §9.7).
@Suite struct MessageQueueTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let alice: SwarmMember
  private let bob: SwarmMember
  private let carol: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    alice = try await swarm.join(as: "alice")
    bob = try await swarm.join(as: "bob")
    carol = try await swarm.join(as: "carol")
    for member in [alice, bob, carol] { try await member.presence.register() }
  }

  private func refusal(_ work: () async throws -> Void) async -> MessageRefusal? {
    guard case .refused(.message(let refusal))? = await swarmError(work) else { return nil }
    return refusal
  }

  @Test("§9.6 a message that refers to another agent's request is delivered at once")
  func forwardedRequest() async throws {
    let request = try await alice.messages.send(
      OutgoingMessage(to: .agent(bob.agent), "question", replyWithinMilliseconds: 60_000))
    try await bob.messages.acknowledge(try await bob.messages.receive().map(\.id))
    try await bob.messages.send(to: "carol", "please look at this", replyTo: request)
    #expect(try await carol.messages.receive().map(\.body) == ["please look at this"])
    // The requester's reply is still reserved for its waiting call.
    try await carol.messages.send(to: "alice", "reply", replyTo: request)
    #expect(try await alice.messages.receive().isEmpty)
    #expect(try await alice.messages.receive(replyTo: request).map(\.body) == ["reply"])
  }

  @Test("§9.6 failed agents share a fixed amount of mailbox space for broadcasts")
  func failedAgentsShareSpace() throws {
    var limits = TableLimits()
    limits.failedAgentsMail = 6
    var harness = CoreHarness(SwarmState(epoch: Epoch(1), limits: limits))
    let agents = try ["live", "dead1", "dead2"].map { try AgentID($0) }
    for agent in agents { harness.apply(.agent(.register(agent, .init())), by: "\(agent)") }
    for index in 1...2 {
      harness.apply(.agent(.fail(agents[index], incarnation: Revision(index + 1), lastSign: nil)), by: "journal")
    }
    for _ in 0..<10 { harness.apply(.message(.send([OutgoingMessage(to: .everyone, 1)]), Epoch(1)), by: "boss") }
    #expect(agents.map { harness.core.mail.boxes[$0]?.count } == [10, 3, 3])
    #expect(harness.core.mail.letters.count == 10)
  }

  private func bodies(_ member: SwarmMember, _ limit: Int = 100, dead: Bool = false) async throws -> [StateValue] {
    try await member.messages.peek(dead: dead, limit: limit).messages.map(\.body)
  }

  @Test(
    "§9.7 messages come in their order, hidden while somebody deals with them, and again until they are acknowledged")
  func delivery() async throws {
    for number in 1...5 { try await alice.messages.send(to: "bob", .int(Int64(number))) }
    let first = try await bob.messages.receive(2, visibility: .seconds(10))
    #expect(first.map(\.body) == [1, 2] && first.allSatisfy { $0.delivery == 1 && $0.sender == alice.agent })
    #expect(try await bob.messages.receive(2).map(\.body) == [3, 4], "the others are hidden")
    #expect(try await bob.messages.acknowledge([first[0].id, first[0].id]) == 1)
    #expect(try await bob.messages.acknowledge([first[0].id]) == 0, "it is gone")
    bench.time.now += 10_000
    let again = try await bob.messages.receive(2)
    #expect(again.map(\.body) == [2, 5] && again.map(\.delivery) == [2, 1])
    #expect(try await carol.messages.acknowledge([again[0].id]) == 0, "it is bob's")
  }

  @Test(
    "§9.7 what was delivered five times and never acknowledged is dead: it can be seen, and goes when it is acknowledged"
  )
  func deadLetters() async throws {
    try await alice.messages.send(to: "bob", "poison")
    try await alice.messages.send(to: "bob", "good")
    for delivery in 1...5 {
      let taken = try await bob.messages.receive(visibility: .seconds(1))
      #expect(taken.first?.body == "poison" && taken.first?.delivery == delivery)
      if delivery == 1 { try await bob.messages.acknowledge([taken[1].id]) }
      bench.time.now += 1_000
    }
    #expect(try await bodies(bob) == [], "nobody has used the mailbox since")
    #expect(try await bodies(bob, dead: true) == ["poison"])
    let entries = try await bench.entries().count
    #expect(try await bob.messages.receive().isEmpty)
    #expect(try await bench.entries().count <= entries + 1)
    let dead = try await bob.messages.peek(dead: true).messages
    #expect(dead.map(\.delivery) == [5])
    #expect(try await bob.messages.acknowledge(dead.map(\.id)) == 1)
    #expect(try await bodies(bob, dead: true) == [])
  }

  @Test("§9.6 a broadcast goes to whoever is registered when it is sent, less the sender; to all of them or none")
  func broadcast() async throws {
    try await alice.messages.broadcast("all")
    let dora = try await swarm.join(as: "dora")
    try await dora.presence.register()
    for (member, expected) in [(alice, []), (bob, ["all"]), (carol, ["all"]), (dora, [])]
      as [(SwarmMember, [StateValue])]
    {
      #expect(try await bodies(member) == expected, "\(member.agent)")
    }
    try await swarm.join(as: "alone").messages.broadcast("by a stranger")
    #expect(try await bodies(alice) == ["by a stranger"])
    // Of two mailboxes one is full.
    let filler = OutgoingMessage(to: .agent(bob.agent), .null)
    for _ in 0..<99 {
      _ = try await swarm.perform(
        Request(author: carol.agent, body: .message(.send(Array(repeating: filler, count: 100)))))
    }
    for _ in 0..<98 { try await carol.messages.send(filler) }
    #expect(await refusal { try await alice.messages.broadcast("too many") } == .mailboxFull(bob.agent))
    #expect(try await bodies(carol, 1_000).count == 2, "nobody got it")
    #expect(await refusal { try await alice.messages.send(to: "bob", "one more") } == .mailboxFull(bob.agent))
    let taken = try await bob.messages.receive(1)
    #expect(await refusal { try await alice.messages.send(to: "bob", "one more") } == .mailboxFull(bob.agent), "hidden")
    try await bob.messages.acknowledge(taken.map(\.id))
    try await alice.messages.send(to: "bob", "one more")
  }

  @Test("§9.6 large messages fill a mailbox, too")
  func bytes() async throws {
    let large = StateValue(String(repeating: "x", count: 500_000))
    var sent = 0
    while await refusal({ try await alice.messages.send(to: "bob", large) }) == nil { sent += 1 }
    #expect(sent == MailTable.mailboxBytes / 500_066)
    let taken = try await bob.messages.receive(100)
    #expect(taken.count == MailTable.receiveBytes / 500_066, "an answer is bounded as well")
  }

  @Test("§9.6 only an unknown recipient is refused; mail reaches one that has failed, and waits for one that has left")
  func recipients() async throws {
    #expect(
      await refusal { try await alice.messages.send(to: "nobody", 1) } == .unknownRecipient(try AgentID("nobody")))
    let receiver = await swarmError { _ = try await swarm.join(as: "nobody").messages.receive() }
    #expect(receiver == .refused(.agent(.unknown(try AgentID("nobody")))))
    try await bob.presence.register(.init(heartbeatInterval: 1_000))
    for _ in 0..<8 {
      bench.monotonic.now += 500
      await swarm.superviseAgents(now: bench.time.now)
    }
    try await swarm.until(writing: false)
    #expect(try await swarm.agents.status(of: "bob")?.failure != nil)
    try await alice.messages.send(to: "bob", "wake up")
    #expect(try await bob.messages.receive().map(\.body) == ["wake up"])
    try await bob.presence.unregister()
    #expect(await refusal { try await alice.messages.send(to: "bob", 2) } == .unknownRecipient(bob.agent))
    #expect(try await bodies(bob) == ["wake up"])
    bench.time.now += 30_000
    try await bob.presence.register()
    #expect(try await bob.messages.receive().first?.delivery == 2)
  }

  @Test("§9.4 a task's end, its writes and its messages are one entry: all of it or nothing")
  func completion() async throws {
    try await alice.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await bob.tasks.claim().first)
    let write = WriteRequest(try StateKey("out"), .operations([.assign("done")]))
    let entries = try await bench.entries().count
    let lost = await refusal {
      try await bob.tasks.complete(
        lease.token, writes: [write],
        messages: [.init(to: .agent(alice.agent), "done"), .init(to: .agent(try AgentID("nobody")), "done")])
    }
    #expect(lost == .unknownRecipient(try AgentID("nobody")))
    #expect(try await bodies(alice) == [])
    #expect(try await swarm.state.read("out") == nil)
    #expect(try await swarm.tasks.status(of: lease.task)?.record.state == .leased)
    let wrong = WriteRequest(try StateKey("out"), .operations([.increment(1)]), ifRevision: .revision(1))
    let refused = await swarmError {
      try await bob.tasks.complete(lease.token, writes: [wrong], messages: [.init(to: .agent(alice.agent), "done")])
    }
    #expect(refused != nil)
    #expect(try await bodies(alice) == [])
    for _ in 0..<2 {
      try await bob.tasks.complete(lease.token, writes: [write], messages: [.init(to: .agent(alice.agent), "done")])
    }
    #expect(try await bodies(alice) == ["done"], "once")
    #expect(try await bench.entries().count == entries + 3)
  }

  @Test(
    "receiving waits: it is woken by mail and by what is hidden no longer, in the order of coming, and costs no entry")
  func waiting() async throws {
    let clock = ManualClock()
    let (bobs, entries) = (bob.messages, try await bench.entries().count)
    let first = Task { try await bobs.receive(1, visibility: .seconds(5), waiting: .seconds(60), clock: clock) }
    await clock.untilSleeping(1)
    let second = Task { try await bobs.receive(1, waiting: .seconds(60), clock: clock) }
    await clock.untilSleeping(2)
    #expect(try await bench.entries().count == entries)
    try await alice.messages.send(to: "bob", "hello")
    #expect(try await first.value.map(\.body) == ["hello"])
    #expect(try await bench.entries().count == entries + 2, "one was woken")
    // The first one dies with it; after five seconds it is the second one's, who waits for that, too.
    await clock.untilSleeping(2)
    bench.time.now += 5_000
    clock.advance(by: .seconds(5))
    #expect(try await second.value.map(\.delivery) == [2])
    let third = Task { try await bobs.receive(waiting: .seconds(5), clock: clock) }
    try await eventually { await swarm.machine.waitQueues.count > 0 }
    await clock.untilSleeping(1)
    clock.advance(by: .seconds(5))
    #expect(try await third.value.isEmpty, "the time is over")
    #expect(await swarm.machine.waitQueues.count == 0)
    let fourth = Task { try await bobs.receive(waiting: .seconds(60), clock: clock) }
    try await eventually { await swarm.machine.waitQueues.count > 0 }
    try await swarm.close()
    #expect(await swarmError { _ = try await fourth.value } == .closed)
  }

  @Test("a request waits for its reply, which no other receive gets; one that comes too late is mail like any other")
  func requests() async throws {
    let (alices, bobs) = (alice.messages, bob.messages)
    let request = Task { try await alices.request("bob", "how many?", within: .seconds(20)) }
    let asked = try #require(try await bobs.receive(waiting: .seconds(20)).first)
    try await bobs.send(to: "alice", "something else")
    try await bobs.reply(to: asked, 7)
    let reply = try #require(try await request.value)
    #expect(reply.body == 7 && reply.replyTo == asked.id && reply.sender == bob.agent)
    #expect(try await alices.receive().map(\.body) == ["something else"])
    #expect(try await bodies(alice) == ["something else"], "the reply was acknowledged")
    // A reply is kept for whoever waits, and only as long as he does.
    let clock = ManualClock()
    let late = Task { try await alices.request("bob", "and now?", within: .seconds(20), clock: clock) }
    let again = try #require(try await bobs.receive(waiting: .seconds(20)).first)
    try await eventually { await !swarm.machine.waitQueues[.replies(alice.agent)].isEmpty }
    await clock.untilSleeping(1)
    bench.time.now += 20_000
    clock.advance(by: .seconds(20))
    #expect(try await late.value == nil)
    try await bobs.reply(to: again, 8)
    #expect(try await alices.receive(1).map(\.body) == [8])
    bench.time.now += 30_000
    #expect(Set(try await alices.receive().map(\.body)) == ["something else", 8])
  }

  @Test("a receive repeated under its id gets the same messages, also after a restart; so does a send")
  func repeats() async throws {
    let id = CommandID(high: 5, low: 5)
    #expect(try await bob.messages.receive(id: id).isEmpty)
    let sent = try await alice.messages.send(to: "bob", 1, id: id)
    #expect(try await alice.messages.send(to: "bob", 1, id: id) == sent)
    try await alice.messages.send(to: "bob", 2)
    let messages = try await bob.messages.receive(1, id: id)
    #expect(messages.map(\.id) == [sent])
    #expect(try await bob.messages.receive(1, id: id) == messages)
    try await swarm.close()
    let reopened = try await bench.open()
    let bob = try await reopened.join(as: "bob").messages
    #expect(try await bob.receive(1, id: id) == messages)
    #expect(try await bob.receive().map(\.body) == [2])
    try await bob.acknowledge([sent])
    #expect(try await bob.receive(1, id: id) == messages, "the first answer, though it was acknowledged meanwhile")
  }

  @Test("all of it goes to JSON and back as between a client and a hub; what is out of bounds is named")
  func overJSON() async throws {
    let connection = JSONConnection(swarm: swarm)
    let alices = MessageQueue(connection: connection, agent: alice.agent)
    let bobs = MessageQueue(connection: connection, agent: bob.agent)
    for body in [["do": "it"], .null, 1] as [StateValue] { try await alices.send(to: "bob", body) }
    let id = try await alices.send(OutgoingMessage(to: .agent(bob.agent), 2, replyWithinMilliseconds: 50))
    #expect(MessageID(id.description) == id && id.replyBy == bench.time.now + 50)
    let taken = try await bobs.receive(2)
    try await bobs.reply(to: taken[0], "thanks")
    let page = try await bobs.peek(limit: 3)
    #expect(page.messages.count == 3 && page.messages.map(\.delivery) == [1, 1, 0])
    let rest = try await bobs.peek(after: page.next)
    #expect(rest.messages.map(\.body) == [2] && rest.next == nil)
    for text in ["", ".", "x.0", "\(id).", "\(id).1", "\(id) ", "000000000000000e-1.100", "000000000000000e-1.00"] {
      #expect(MessageID(text) == nil, "\(text)")
    }
    for (work, field) in [
      ({ _ = try await bobs.receive(0) }, "/max"), ({ _ = try await bobs.receive(101) }, "/max"),
      ({ _ = try await bobs.receive(visibility: .milliseconds(99)) }, "/visibility_ms"),
      ({ _ = try await bobs.acknowledge(Array(repeating: id, count: 1_001)) }, "/ids"),
      ({ _ = try await bobs.send(to: "*", 1) }, "/to"), ({ _ = try await bobs.send(to: "", 1) }, "/to"),
      ({ _ = try await bobs.send(OutgoingMessage(to: .everyone, 1, replyWithinMilliseconds: 0)) }, "/reply_within_ms"),
      ({ _ = try await bobs.send(to: "alice", .string(.init(String(repeating: "x", count: 600_000)))) }, "/body"),
      ({ _ = try await bobs.peek(limit: 0) }, "/limit"),
    ] as [(() async throws -> Void, String)] {
      let error = await swarmError(work)
      guard case .invalid(field, _)? = error else {
        return #expect(Bool(false), "\(field): \(String(describing: error))")
      }
    }
  }

  @Test("a session is told of mail at once, of one entry's together, and of what it missed since the last")
  func listening() async throws {
    let heard = Mailbox<(messages: [Message], cursor: Cursor)>(capacity: 100)
    let listener = MailListener { heard.put(($0, $1)) }
    try await alice.messages.send(to: "bob", 1)
    let since = await swarm.machine.cursor
    try await alice.messages.send(to: "bob", 2)
    let missed = await swarm.listen(to: bob.agent, since: since, listener)
    #expect(missed.map { $0.messages.map(\.body) } == [[2]])
    _ = try await swarm.perform(
      Request(
        author: alice.agent,
        body: .message(
          .send([.init(to: .agent(bob.agent), 3), .init(to: .everyone, 4), .init(to: .agent(carol.agent), 5)]))))
    guard case .elements(let told) = await heard.take() else { return #expect(Bool(false)) }
    #expect(told.map { $0.messages.map(\.body) } == [[3, 4]])
    #expect(told.first?.cursor == (await swarm.machine.cursor))
    let everything = await swarm.listen(to: bob.agent, since: Cursor(epoch: Epoch(9), revision: 99), listener)
    #expect(everything.map { $0.messages.map(\.body) } == [[1], [2], [3, 4]])
  }

  @Test("§7.4 §9.7 a reply to who was declared failed while he waits for it is kept until he speaks")
  func repliedToTheFailed() async throws {
    try await alice.presence.register(.init(heartbeatInterval: 1_000))
    try await bob.presence.register(.init(heartbeatInterval: 600_000))
    let (alices, bobs) = (alice.messages, bob.messages)
    let request = Task { try await alices.request("bob", "how many?", within: .seconds(600)) }
    let asked = try #require(try await bobs.receive(waiting: .seconds(20)).first)
    try await eventually { await !swarm.machine.waitQueues[.replies(alice.agent)].isEmpty }
    bench.monotonic.now += 1_500
    await swarm.accuse(alice.agent)
    try await swarm.until(writing: false)
    #expect(await swarm.machine.core.roster[alice.agent]?.failure != nil)
    try await bobs.reply(to: asked, 7)
    _ = try await alice.presence.heartbeat()
    #expect(try await request.value?.body == 7)
  }
}
