import MoaiCRDT

@testable import MoaiFlow
@testable import MoaiMerge

/// A short life of a swarm with a command of every kind, the same each time: what it leaves behind is held against
/// `stored-forms.txt`. A new facet adds its commands at the end, so that the lines of the others stay.
struct EventfulSwarm {
  struct Step {
    let entry: JournalEntry
    let outcome: Outcome
    let changes: [StateChange]
    let chain: UInt64
  }

  private(set) var steps: [Step] = []
  private var harness = CoreHarness()
  /// The lines of `stored-forms.txt` that release 80292beb wrote must not change.
  private var writesReleasedVersions = true
  private let ann = try! AgentID("ann")
  private let ben = try! AgentID("ben")

  var core: SwarmState { harness.core }

  init() throws {
    try agentsAndSettings()
    try state()
    try replicas()
    try tasks()
    try messages()
    try proposals()
    try journal()
    try reservations()
    try plansAndQuestions()
    try earlyRemovals()
    writesReleasedVersions = false
    try sessionRules()
  }

  /// A second, small swarm with task numbers, notes, vote options and failure reports.
  init(numberingTasks: Void) throws {
    writesReleasedVersions = false
    let incarnation = next
    for agent in [ann, ben] { apply(.agent(.register(agent, AgentProfile.Change())), by: agent.description) }
    var named = TaskSpecification(payload: "parser")
    (named.name, named.plan, named.files) = ("parser", "plan", [try FilePattern("src/a")])
    let (task, other) = (TaskID(epoch: epoch, revision: next), TaskID(epoch: epoch, revision: next + 1))
    for specification in [named, TaskSpecification(payload: 2), named] { apply(.task(.create(specification), epoch)) }
    let commands: [TaskCommand] = [
      .note(task, text: "half done"), .unassign(task), .cancel(other), .prune(endedBy: 1 << 50),
      .take(task, leaseMilliseconds: 60_000),
    ]
    for command in commands { apply(.task(command, epoch), version: command == .cancel(other) ? 0 : nil) }
    apply(
      .reservation(.conflict(.init(what: "src/a", agent: ann, purpose: "parser", since: 1, until: 2)), epoch), by: "ben"
    )
    var choice = ProposalSpecification("which?")
    (choice.options, choice.admitsLateVoters) = (["a", "b"], true)
    let proposal = ProposalID(epoch: epoch, revision: next)
    apply(.consensus(.propose(choice, writes: [], proposed: nil), epoch))
    apply(.consensus(.detailedVote(proposal, .for, option: "b", reason: "short"), epoch))
    apply(.agent(.fail(ann, incarnation: incarnation, lastSign: nil)), by: "journal", cause: .disconnected)
  }

  /// A third swarm with the entries of version 5.
  init(workerRules: Void) throws {
    writesReleasedVersions = false
    var settings = SwarmSettings()
    settings.limits.finishedTasks = TaskRetention(count: 1, milliseconds: 5, bytes: 9_000)
    apply(.settings(.replace(settings)), by: "operator")
    var traced = TaskSpecification(payload: 1)
    traced.files = [try FilePattern("a")]
    traced.traceContext = TraceContext(parent: "parent", state: "a=1")
    let tasks = (0..<3).map { TaskID(epoch: epoch, revision: next + $0) }
    for _ in tasks { apply(.task(.create(traced), epoch)) }
    for task in tasks.prefix(2) {
      let token = LeaseToken(task: task, epoch: epoch, revision: next)
      apply(.task(.claim(count: 3, leaseMilliseconds: 60_000), epoch), version: Entry.workerRulesVersion)
      let failure = TaskCommand.fail(token, reason: "broken", retry: false, afterMilliseconds: 0)
      apply(.task(task == tasks[0] ? .complete(token, result: 1, writes: [], messages: []) : failure, epoch))
    }
    let cutoff = harness.now
    apply(.task(.cancel(tasks[2]), epoch))
    apply(.task(.prune(endedBy: cutoff), epoch), version: Entry.workerRulesVersion)
    var request = ReservationRequest(names: ["deploy"], milliseconds: 60_000)
    for scope in ["first", "second"] {
      request.scope = [scope]
      apply(.reservation(.reserve(request), epoch))
    }
  }

  /// A fourth swarm with the entries of version 6: each kind of patch, two kept writes and a settlement.
  init(documents: Void) throws {
    writesReleasedVersions = false
    let key = try StateKey("doc")
    let first: StateValue = ["list": [1, 2], "text": "a\nb\n", "deep": ["gone": true]]
    let second: StateValue = ["list": [1, 3, 2], "text": "a\nB\n", "deep": [:]]
    func write(_ patch: PatchWrite, at revision: Revision, _ terms: WriteTerms = WriteTerms()) {
      apply(.state(.write([KeyWrite(key: key, patch, at: revision)])), terms: terms)
    }
    write(PatchWrite(type: .map, patch: DocumentPatch(from: nil, to: first)), at: 0)
    let conflict = MergeConflict(key: key, path: .root, reason: .changed, base: 1, stored: 2, written: 3, agent: ben)
    let check = KeyWrite(key: key, PatchWrite(type: .map, patch: .unchanged), at: 1)
    let refusal = RecordedConflict(checks: [check], conflicts: [conflict], count: 1, kept: [1, 2, 3])
    for _ in 0..<2 { apply(action: .conflict(refusal)) }
    var merged = PatchWrite(type: .map, patch: DocumentPatch(from: first, to: second))
    let origin = DocumentBase.Token(isSent: false, revision: 1, hash: 7, scope: nil)
    merged.sent = .init(hash: 8, scope: 9, recipe: .init(origin: origin, patch: merged.patch))
    merged.report = DocumentResult(isMerged: true, dropped: [conflict], droppedCount: 1)
    write(merged, at: 1, WriteTerms(settles: 2))
    write(merged, at: 1)
  }

  /// A fifth swarm with the entries of version 7: each command about copies, their edits, and lost edits.
  init(copies: Void) throws {
    writesReleasedVersions = false
    let key = try StateKey("map")
    let ids = [ReplicaID(0xC1), ReplicaID(0xC2), ReplicaID(0xC3)]
    func append(_ command: CopyCommand, _ edit: WriteTerms? = nil) {
      apply(action: .copies(command, edit?.copyEdit))
    }
    func stamp(_ copy: Int, _ number: UInt64) -> WriteTerms {
      WriteTerms(copyEdit: CopyEditStamp(copy: ids[copy], number: number, first: number))
    }
    append(.open(ids.prefix(2).map { CopyOpening(copy: $0, key: key) }, stream: 5, isInProcess: false))
    let cursor = Cursor(epoch: epoch, revision: 1)
    let forgotten = CopyOpening(copy: ids[2], key: key, cursor: cursor, wantsWholeValue: true, sent: 4)
    append(.open([forgotten], stream: 6, isInProcess: true))
    for copy in [0, 1, 1] {
      let delta = ReplicaDelta(
        replica: ids[copy], first: 1, base: cursor, seen: VectorClock(), previousHash: 0,
        timestamp: Timestamp(milliseconds: harness.now),
        writes: [KeyWrite(key: key, content: .operations([.put(field: "f", StateValue(copy))]))])
      apply(.replica(.delta(delta)), terms: stamp(copy, 1))
    }
    let removal = KeyWrite(key: key, content: .operations([.removeField("f")]), base: 1)
    apply(.state(.write([removal])), by: "ben", version: Entry.copyRulesVersion)
    let patch = PatchWrite(type: .map, patch: DocumentPatch(from: ["f": 1], to: ["f": 2]))
    apply(.state(.write([KeyWrite(key: key, patch, at: 4)])), terms: stamp(0, 2))
    append(.reject(.copy(.invalidEdit(key, "too deep"))), stamp(0, 3))
    append(.mark(ids, isPresent: false, stream: 5))
    append(.close([ids[1]]))
  }

  /// A sixth swarm with the combinations of a command and its terms that the others lack.
  init(combinations: Void) throws {
    writesReleasedVersions = false
    let key = try StateKey("doc")
    let copy = ReplicaID(0xC1)
    var count: Int64 = 0
    func patch(changes: Bool = true) -> [KeyWrite] {
      let old = harness.value("doc")
      count += 1
      let write = PatchWrite(type: .map, patch: changes ? DocumentPatch(from: old, to: ["n": .int(count)]) : .unchanged)
      return [KeyWrite(key: key, write, at: harness.reading("doc")?.revision ?? 0)]
    }
    func stamp(_ number: UInt64) -> CopyEditStamp { CopyEditStamp(copy: copy, number: number, first: number) }
    let conflict = MergeConflict(key: key, path: .root, reason: .changed, base: 1, stored: 2, written: 3, agent: ben)
    func refuse(kept: [UInt8]? = [1], settles: Revision? = nil, edit: CopyEditStamp? = nil) -> Revision {
      let refusal = RecordedConflict(
        checks: patch(changes: false), conflicts: [conflict], count: 2, kept: kept, replaces: settles, copyEdit: edit)
      return apply(action: .conflict(refusal)).revision
    }
    let verdicts = [SchemaVerdict(premise: .init(key: key, touchedAt: 1, schema: 2), violations: [])]
    let opening = CopyCommand.open([CopyOpening(copy: copy, key: key)], stream: 5, isInProcess: false)
    apply(action: .copies(opening, nil))
    apply(.state(.write(patch())), terms: WriteTerms(verdicts: verdicts))
    apply(.state(.write(patch())), terms: WriteTerms(copyEdit: stamp(1), verdicts: verdicts))
    _ = refuse(kept: nil)
    let replaced = refuse(edit: stamp(2))
    let discarded = refuse(settles: replaced)
    apply(.state(.write([])), terms: WriteTerms(settles: discarded))
    let settled = refuse()
    apply(.state(.write(patch())), terms: WriteTerms(settles: settled, verdicts: verdicts))
    let plain = [KeyWrite(key: key, content: .operations([.put(field: "plain", 1)]))]
    apply(.state(.write(plain)), terms: WriteTerms())
    apply(.state(.write(plain)), terms: WriteTerms(verdicts: verdicts))
    let task = TaskID(epoch: epoch, revision: next)
    apply(.task(.create(TaskSpecification(payload: 1)), epoch))
    let token = LeaseToken(task: task, epoch: epoch, revision: next)
    apply(.task(.take(task, leaseMilliseconds: 60_000), epoch))
    apply(.task(.write(token, patch()), epoch))
    let leased = refuse()
    apply(.task(.write(token, patch()), epoch), terms: WriteTerms(settles: leased))
    let completion = TaskCommand.complete(token, result: 1, writes: patch(), messages: [])
    apply(.task(completion, epoch), terms: WriteTerms(verdicts: verdicts))
    apply(.journal(.tick), by: "operator")
    apply(.journal(.tick), by: "journal", version: Entry.copyRulesVersion)
  }

  /// The revision of the next entry.
  private var next: Revision { harness.core.revision + 1 }
  private var epoch: Epoch { harness.core.epoch }

  @discardableResult
  private mutating func apply(action: Entry.Action) -> Outcome { apply(action.releasedCommand, action: action) }

  @discardableResult
  private mutating func apply(
    _ command: Command, by agent: String = "ann", after wait: Int64 = 10, version: UInt64? = nil,
    cause: FailureCause? = nil, terms: WriteTerms? = nil, action: Entry.Action? = nil
  ) -> Outcome {
    harness.now += wait
    let isNew = Entry(author: ann, id: CommandID(high: 0, low: 0), requestHash: 0, command: command).followsSessionRules
    let version = writesReleasedVersions && isNew ? version ?? (command.removesAhead ? 1 : 0) : version
    let outcome = harness.apply(
      command, by: agent, hash: UInt64(next), version: version, cause: cause,
      action: action ?? terms.map { Entry.Action(command, terms: $0) })
    steps.append(
      Step(
        entry: harness.journal.last!, outcome: outcome, changes: harness.changes.last!, chain: harness.core.chain))
    return outcome
  }

  private mutating func write(
    _ key: String, _ content: KeyWrite.Content, base: Revision? = nil, by agent: String = "ann"
  )
    throws
  {
    apply(.state(.write([KeyWrite(key: try StateKey(key), content: content, base: base)])), by: agent)
  }

  // MARK: Facets

  private mutating func agentsAndSettings() throws {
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

  private mutating func state() throws {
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

  private mutating func replicas() throws {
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
  private mutating func earlyRemovals() throws {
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

  private mutating func sessionRules() throws {
    var limits = SwarmLimits()
    (limits.taskAgingMilliseconds, limits.retireAfterMilliseconds) = (5_000, 60_000)
    apply(.settings(.replace(SwarmSettings(limits: limits))), by: "operator")
    let (session, incarnation) = (try AgentID("session"), next)
    apply(.agent(.register(session, AgentProfile.Change(metadata: AgentProfile.ephemeralMetadata))), by: "session")
    var assigned = TaskSpecification(payload: "for the session")
    assigned.agent = session
    let task = TaskID(epoch: epoch, revision: next)
    // The current version would number all tasks, and so change the records that release 80292beb wrote.
    apply(.task(.create(assigned), epoch), version: 0)
    assigned.priority = .critical
    apply(.task(.change(task, assigned, since: task.revision), epoch))
    apply(.agent(.fail(session, incarnation: incarnation, lastSign: nil)), by: "journal")
    apply(.message(.send([OutgoingMessage(to: .everyone, "to all")]), epoch))
    apply(.task(.claim(count: 1, leaseMilliseconds: 600_000), epoch), by: "ben")
    apply(.agent(.unregister(session)), by: "journal", after: 60_000)
  }

  private mutating func tasks() throws {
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

  private mutating func reservations() throws {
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

  private mutating func plansAndQuestions() throws {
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

  private mutating func messages() throws {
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

  private mutating func proposals() throws {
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

  private mutating func journal() throws {
    apply(.journal(.skip(SkippedEntry(hash: 0xFEED, reason: "damaged"))), by: "operator")
    apply(.journal(.resumed(after: next - 1)), by: "journal", after: 5_000)
    apply(.journal(.resumed(after: 1)), by: "journal")
    apply(.journal(.tick), by: "journal", after: 120_000)
    apply(.journal(.trim(to: 12)), by: "journal")
    apply(.journal(.trim(to: 20)), by: "journal", version: HorizonRelease.answers.rawValue)
    apply(.journal(.trim(to: 1 << 40)), by: "journal")
    try write("after/all", .operations([.increment(1)]))
  }
}
