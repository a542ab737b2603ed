import MoaiCRDT

@testable import MoaiFlow
@testable import MoaiMerge

// The commands of each facet.
extension EventfulSwarm {
  mutating func agentsAndSettings() throws {
    let profile = AgentProfile.Change(
      capabilities: ["swift", "writing"], weight: 2, capacity: .some(5), heartbeatInterval: 30_000,
      publicKey: Array(0..<32), metadata: try StateObject([.init("model", "large")]))
    apply(.agent(.register(ann, profile)))
    apply(.agent(.register(ben, AgentProfile.Change())), by: "ben")
    apply(.agent(.register(try AgentID("old"), AgentProfile.Change())), by: "old")
    apply(.agent(.unregister(try AgentID("old"))), by: "old")
    apply(.agent(.unregister(try AgentID("old"))), by: "old")
    apply(.agent(.fail(ben, incarnation: 2, lastSign: harness.now - 40_000)), by: "journal")
    apply(.agent(.recover(ben, incarnation: 2)), by: "journal")
    apply(.agent(.recover(ben, incarnation: 2)), by: "journal")
    var position = CatchUpPosition()
    position[.agents] = .end(of: 4)
    apply(.agent(.acknowledge(ann, position)))
    let settings = SwarmSettings(
      policies: [
        KeyPolicy(pattern: GlobPattern("v/*"), strategy: .vector),
        KeyPolicy(
          pattern: GlobPattern("budget"), type: .counter, bounds: CounterBounds(minimum: 0, maximum: 100)),
        KeyPolicy(pattern: GlobPattern("locked"), writers: [GlobPattern("root-*")]),
        KeyPolicy(pattern: GlobPattern("brief/*"), idleMilliseconds: 60_000),
      ], limits: SwarmLimits(valueBytes: 10_000, siblings: 3),
      retention: HistoryRetention(milliseconds: 86_400_000, entries: 1_000),
      topology: TopologyPlan(.star, center: ann, width: 4))
    apply(.settings(.replace(settings)), by: "operator")
    apply(.settings(.replace(SwarmSettings(limits: SwarmLimits(valueBytes: -1)))), by: "operator")
  }

  mutating func state() throws {
    try write("c", .operations([.increment(42)]))
    try write("budget", .operations([.increment(10)]))
    try write("budget", .operations([.increment(-11)]))
    try write("s", .operations([.add("x"), .add(["deep": [true, .null, 1.5]]), .add("größe \u{1F41D}")]))
    try write("s", .operations([.remove("x")]), by: "ben")
    try write("m", .value(.map, [.put(field: "a", 1), .put(field: "b", 2)]))
    try write("m", .operations([.removeField("b")]), base: next - 1)
    try write("r", .operations([.assign("first")]))
    try write("r", .operations([.assign("ben's")]), base: 1, by: "ben")
    try write("v/r", .operations([.assign("ann's")]))
    try write("v/r", .operations([.assign("ben's")]), base: 1, by: "ben")
    try write("brief/note", .operations([.assign("soon idle")]))
    try write("locked", .operations([.assign("no")]))
    try write("c", .operations([.add("no set")]))
    try write("c", .operations([.increment(1)]), base: 1 << 40)
    apply(
      .state(
        .write([
          KeyWrite(key: try StateKey("gone"), content: .operations([.assign(9_007_199_254_740_993)]), condition: 0),
          KeyWrite(key: try StateKey("c"), content: .operations([.share(7)]), declaredType: .counter, strategy: .lww),
        ])))
    try write("gone", .delete)
    let share = KeyRewind(
      key: try StateKey("c"), expected: next - 2, reach: 12, effect: .shares([RestoredShare(agent: ann, share: 1)]))
    apply(
      .state(
        .rewind(
          RewindCommand(
            target: .agent(ann, since: 11), keys: [GlobPattern("c*")], isPartial: true, plannedAt: next - 1,
            effects: [share]))))
    let restored = RestoredWrite(
      part: .whole, value: "back", agent: ben, timestamp: Timestamp(milliseconds: 1_700_000_000_000), origin: 9)
    apply(
      .state(
        .rewind(
          RewindCommand(
            target: .revision(next - 2), keys: [], isPartial: false, plannedAt: next - 1,
            effects: [
              KeyRewind(
                key: try StateKey("gone"), expected: next - 2, reach: next - 2,
                effect: .create(.register, .lww, restored: [restored], shares: []))
            ]))))
  }

  mutating func replicas() throws {
    let replica = ReplicaID(0xAB)
    func delta(_ first: UInt64, _ hash: UInt64, _ key: String, _ operation: StateOperation) throws -> ReplicaDelta {
      ReplicaDelta(
        replica: replica, first: first, base: Cursor(epoch: epoch, revision: 5),
        seen: VectorClock([(ReplicaID(3), UInt64(4))]), previousHash: hash,
        timestamp: Timestamp(milliseconds: 1_700_000_000_500, logical: 2),
        writes: [KeyWrite(key: try StateKey(key), content: .operations([operation]))])
    }
    let first = try delta(1, 0, "s", .add("offline"))
    apply(.replica(.delta(first)))
    let second = try delta(first.last + 1, first.hash, "locked", .assign("no"))
    apply(.replica(.delta(second)))
    apply(.replica(.delta(try delta(77, 0, "s", .add("too early")))))
    apply(.replica(.reserve(replica, try StateKey("budget"), CounterRight(down: 3, up: 4))))
    apply(.replica(.reserve(replica, try StateKey("budget"), CounterRight(down: 1_000, up: 0))))
    apply(.replica(.resolve(replica, first: second.first)))
    apply(.replica(.announce(ReplicaID(0xCD), upTo: 9)), by: "ben")
    apply(.replica(.close(ReplicaID(0xCD))), by: "ben")
  }

  /// One replica removes what the swarm gets of another one only later.
  mutating func earlyRemovals() throws {
    func delta(
      _ replica: UInt64, _ key: String, _ content: KeyWrite.Content, seen: [(ReplicaID, UInt64)] = []
    ) throws -> ReplicaDelta {
      ReplicaDelta(
        replica: ReplicaID(replica), first: 1, base: nil, seen: VectorClock(seen), previousHash: 0,
        timestamp: Timestamp(milliseconds: harness.now), writes: [KeyWrite(key: try StateKey(key), content: content)])
    }
    let late = [
      try delta(0xE1, "early/s", .operations([.add("x"), .add("y")])),
      try delta(0xE2, "early/n", .operations([.increment(5)])),
      try delta(0xE3, "early/m", .operations([.put(field: "f", 1)])),
    ]
    let seen = late.map { ($0.replica, $0.last) }
    apply(.replica(.delta(try delta(0xE4, "early/s", .operations([.remove("x")]), seen: seen))))
    apply(.replica(.delta(try delta(0xE5, "early/n", .delete, seen: seen))))
    for one in late.prefix(2) { apply(.replica(.delta(one))) }
  }

  mutating func sessionRules() throws {
    var limits = SwarmLimits()
    (limits.taskAgingMilliseconds, limits.retireAfterMilliseconds) = (5_000, 60_000)
    apply(.settings(.replace(SwarmSettings(limits: limits))), by: "operator")
    let (session, incarnation) = (try AgentID("session"), next)
    apply(.agent(.register(session, AgentProfile.Change(metadata: AgentProfile.ephemeralMetadata))), by: "session")
    var assigned = TaskSpecification(payload: "for the session")
    assigned.agent = session
    let task = TaskID(epoch: epoch, revision: next)
    // The current version would number all tasks, and so change the records that release 80292beb wrote.
    apply(.task(.create(assigned), epoch))
    assigned.priority = .critical
    apply(.task(.change(task, assigned, since: task.revision), epoch))
    apply(.agent(.fail(session, incarnation: incarnation, lastSign: nil)), by: "journal")
    apply(.message(.send([OutgoingMessage(to: .everyone, "to all")]), epoch))
    apply(.task(.claim(count: 1, leaseMilliseconds: 600_000), epoch), by: "ben")
    apply(.agent(.unregister(session)), by: "journal", after: 60_000)
  }

  mutating func tasks() throws {
    func task(_ command: TaskCommand) -> Command { .task(command, epoch) }
    let first = TaskID(epoch: epoch, revision: next)
    apply(
      task(.create(TaskSpecification(payload: ["page": 1], priority: .critical, requiredCapabilities: ["swift"]))))
    apply(task(.create(TaskSpecification(payload: "after it", dependencies: [first], attempts: 1))), by: "ben")
    let second = TaskID(epoch: epoch, revision: next - 1)
    apply(
      task(.create(TaskSpecification(payload: .null, notBefore: harness.now + 50_000, deadline: harness.now + 90_000))))
    let lease = LeaseToken(task: first, epoch: epoch, revision: next)
    apply(task(.claim(count: 2, leaseMilliseconds: 60_000)))
    apply(task(.renew(lease, leaseMilliseconds: 30_000)))
    apply(task(.write(lease, [KeyWrite(key: try StateKey("under/lease"), content: .operations([.increment(1)]))])))
    apply(task(.release(lease)))
    apply(task(.release(lease)))
    let again = LeaseToken(task: first, epoch: epoch, revision: next)
    apply(task(.claim(count: 1, leaseMilliseconds: 60_000)))
    let done = TaskCommand.complete(
      again, result: ["words": 12],
      writes: [KeyWrite(key: try StateKey("pages/1"), content: .operations([.assign("fine")]))],
      messages: [OutgoingMessage(to: .agent(ben), "done")])
    apply(task(done))
    let failing = LeaseToken(task: second, epoch: epoch, revision: next)
    apply(task(.claim(count: 1, leaseMilliseconds: 1_000)), by: "ben")
    apply(task(.fail(failing, reason: "no such page", retry: true, afterMilliseconds: 0)), by: "ben")
    apply(task(.requeue(second)))
    apply(task(.claim(count: 1, leaseMilliseconds: 1_000)), by: "ben")
    // The lease ends by itself, and its holder has lost it.
    apply(task(.cancel(second)), after: 2_000)
    apply(task(.cancel(TaskID(epoch: epoch, revision: 1))))
    apply(task(.create(TaskSpecification(payload: "held"))))
    apply(task(.claim(count: 1, leaseMilliseconds: 600_000)), by: "ben")
  }

  mutating func reservations() throws {
    func reservation(_ command: ReservationCommand) -> Command { .reservation(command, epoch) }
    let id = TaskID(epoch: epoch, revision: next)
    let token = LeaseToken(task: id, epoch: epoch, revision: next)
    let wanted = ReservationRequest(
      names: ["deployment"], files: [try FilePattern("src/*.swift")], purpose: "the parser", milliseconds: 60_000)
    apply(reservation(.reserve(wanted)))
    apply(reservation(.reserve(wanted)), by: "ben")
    apply(reservation(.reserve(ReservationRequest(files: [try FilePattern("docs")], isShared: true))), by: "ben")
    apply(reservation(.renew(token, milliseconds: 1_000)))
    apply(reservation(.release(token)))
    apply(reservation(.release(token)))
  }

  mutating func plansAndQuestions() throws {
    func task(_ command: TaskCommand) -> Command { .task(command, epoch) }
    func question(_ command: QuestionCommand) -> Command { .question(command, epoch) }
    let vote = ProposalID(epoch: epoch, revision: next)
    apply(.consensus(.propose(ProposalSpecification("go?"), writes: [], proposed: nil), epoch))
    var plan = TaskPlan()
    plan.add(TaskSpecification(payload: "parser"))
    plan.add(TaskSpecification(payload: "tests"), after: [0])
    let second = TaskID(epoch: epoch, revision: next, index: 1)
    apply(task(.plan(plan)))
    var changed = TaskSpecification(payload: "tests", dependencies: [TaskID(epoch: epoch, revision: second.revision)])
    (changed.title, changed.agent, changed.approval) = ("all tests", ben, vote)
    apply(task(.change(second, changed, since: second.revision)))
    apply(task(.change(second, changed, since: second.revision)))
    apply(task(.take(second, leaseMilliseconds: 1_000)), by: "ben")
    apply(task(.begin(TaskSpecification(payload: "mine"), leaseMilliseconds: 1_000)))
    let asked = QuestionID(epoch: epoch, revision: next)
    let write = KeyWrite(key: try StateKey("logs"), content: .value(.register, [.assign("gone")]))
    let kim = try AgentID("kim")
    apply(
      question(.ask(Question("delete?", choices: ["yes", "no"], person: kim, role: "ops"), writes: [[write], []])))
    apply(question(.answer(asked, "yes")))
    apply(question(.answer(asked, "yes")), by: "kim")
    let late = QuestionID(epoch: epoch, revision: next)
    apply(question(.ask(Question("why?", timeout: .seconds(1), fallback: "because"), writes: [])))
    apply(question(.settle(late)), by: "journal", after: 2_000)
    let gone = QuestionID(epoch: epoch, revision: next)
    apply(question(.ask(Question("who?"), writes: [])))
    apply(question(.withdraw(gone)))
    let port = TaskID(epoch: epoch, revision: next)
    apply(.reservation(.reserve(ReservationRequest(names: ["port"])), epoch))
    apply(.reservation(.revoke(LeaseToken(task: port, epoch: epoch, revision: port.revision)), epoch), by: "kim")
  }

  mutating func messages() throws {
    func message(_ command: MessageCommand) -> Command { .message(command, epoch) }
    let request = MessageID(epoch: epoch, revision: next, index: 0, replyBy: harness.now + 10 + 5_000)
    apply(
      message(
        .send([
          OutgoingMessage(to: .agent(ben), ["please": "read"], replyWithinMilliseconds: 5_000),
          OutgoingMessage(to: .everyone, "to all", isRouted: true),
        ])))
    apply(message(.receive(limit: 10, visibilityMilliseconds: 30_000, replyTo: nil)), by: "ben")
    apply(message(.send([OutgoingMessage(to: .agent(ann), "read", replyTo: request)])), by: "ben")
    apply(message(.receive(limit: 1, visibilityMilliseconds: 100, replyTo: request)))
    apply(message(.acknowledge([request])), by: "ben")
    apply(message(.send([OutgoingMessage(to: .agent(try AgentID("nobody")), 1)])))
  }

  mutating func proposals() throws {
    func vote(_ command: ConsensusCommand) -> Command { .consensus(command, epoch) }
    let plan = KeyWrite(key: try StateKey("plan"), content: .value(.register, [.assign("B")]))
    let first = ProposalID(epoch: epoch, revision: next)
    apply(
      vote(
        .propose(
          ProposalSpecification("a plan", rule: .weighted(.supermajority, participation: .strong)), writes: [plan],
          proposed: nil)))
    apply(vote(.vote(first, .for, signature: nil)))
    apply(vote(.vote(first, .for, signature: nil)), by: "ben")
    let subject = ProposalSpecification.Subject(try StateKey("plan"), at: .revision(next - 1))
    let settled = ProposalID(epoch: epoch, revision: next)
    apply(
      vote(
        .propose(
          ProposalSpecification(
            ["no": "plan"], electorate: [ann, ben], timeout: .milliseconds(500), about: subject, fallback: .lww),
          writes: [plan], proposed: "C")), by: "ben")
    apply(vote(.vote(settled, .abstain, signature: nil)))
    apply(vote(.settle(settled)), by: "journal")
    apply(vote(.settle(settled)), by: "journal", after: 1_000)
    let signed = ProposalID(epoch: epoch, revision: next)
    apply(
      vote(
        .propose(
          ProposalSpecification("signed", rule: .byzantine(faults: 0), electorate: [ann]), writes: [], proposed: nil)))
    apply(vote(.vote(signed, .against, signature: Array(repeating: 7, count: 64))))
    let custom = ProposalID(epoch: epoch, revision: next)
    apply(
      vote(.propose(ProposalSpecification("custom", rule: .custom("of ours")), writes: [], proposed: nil)))
    apply(vote(.decide(custom, .rejected)), by: "journal")
    apply(vote(.vote(custom, .for, signature: nil)))
    apply(vote(.propose(ProposalSpecification("open"), writes: [], proposed: nil)))
  }

  mutating func journal() throws {
    apply(.journal(.skip(SkippedEntry(hash: 0xFEED, reason: "damaged"))), by: "operator")
    apply(.journal(.resumed(after: next - 1)), by: "journal", after: 5_000)
    apply(.journal(.resumed(after: 1)), by: "journal")
    apply(.journal(.tick), by: "journal", after: 120_000)
    apply(.journal(.trim(to: 12)), by: "journal")
    apply(.journal(.trim(to: 20)), by: "journal", choices: .prunesResponses)
    apply(.journal(.trim(to: 1 << 40)), by: "journal")
    try write("after/all", .operations([.increment(1)]))
  }
}
