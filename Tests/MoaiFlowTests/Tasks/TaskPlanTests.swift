import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Plans of several tasks, tasks that wait for a vote, and tasks that are changed (rules §9.13, §9.14).
@Suite struct TaskPlanTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let ann: SwarmMember
  private let ben: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    ann = try await swarm.join(as: "ann")
    ben = try await swarm.join(as: "ben")
    for member in [ann, ben] { try await member.presence.register(.init(heartbeatInterval: 600_000)) }
  }

  private func refusal(_ work: () async throws -> Void) async -> TaskRefusal? {
    guard case .refused(.task(let refusal))? = await swarmError(work) else { return nil }
    return refusal
  }

  private func state(_ task: TaskID) async throws -> TaskState? { try await swarm.tasks.status(of: task)?.record.state }

  @Test("§9.13 a plan is one entry: its tasks wait for each other, in whatever order they stand")
  func plan() async throws {
    var plan = TaskPlan()
    plan.add(TaskSpecification(payload: "report"), after: [1, 2])
    plan.add(TaskSpecification(payload: "parser"))
    plan.add(TaskSpecification(payload: "tests"), after: [1])
    let before = try await bench.entries().count
    let ids = try await ann.tasks.add(plan)
    #expect(try await bench.entries().count == before + 1)
    #expect(Set(ids.map(\.revision)).count == 1 && ids.map(\.index) == [0, 1, 2])
    #expect(ids.map { TaskID("\($0)") } == ids)
    var done: [StateValue] = []
    while let lease = try await ben.tasks.claim().first {
      #expect(LeaseToken("\(lease.token)") == lease.token)
      done.append(lease.payload)
      try await ben.tasks.complete(lease.token)
    }
    #expect(done == ["parser", "tests", "report"])
    let items = try await ann.presence.catchUp().items.filter { $0.kind == .task }
    #expect(items.count == 3)
    let again = try await bench.open()
    #expect(await again.fingerprint == swarm.fingerprint)
  }

  @Test("§9.13 a plan with one task that cannot be is none; one that waits for itself names where")
  func allOrNothing() async throws {
    let gone = try #require(TaskID("000000000000000e-999"))
    var plan = TaskPlan()
    plan.add(TaskSpecification(payload: 1))
    plan.add(TaskSpecification(payload: 2, dependencies: [gone]))
    #expect(await refusal { _ = try await ann.tasks.add(plan) } == .unknown(gone))
    #expect(try await swarm.tasks.list().tasks.isEmpty)
    var circle = TaskPlan()
    circle.add(TaskSpecification(payload: 0))
    circle.add(TaskSpecification(payload: 1), after: [2])
    circle.add(TaskSpecification(payload: 2), after: [1])
    guard case .invalid("/tasks/1/depends_on", _)? = await swarmError({ _ = try await ann.tasks.add(circle) }) else {
      return #expect(Bool(false), "a circle is refused")
    }
  }

  @Test("tasks of one plan that end by the same entry are all told, over a checkpoint too")
  func sameEnd() async throws {
    var plan = TaskPlan()
    for index in 0..<40 {
      plan.add(TaskSpecification(payload: .int(Int64(index)), deadline: bench.time.now + 1_000))
    }
    try await ann.tasks.add(plan)
    try await swarm.saveCheckpoint()
    bench.time.now += 1_000
    try await swarm.tickIfDue(now: bench.time.now)
    var (seen, cursor): (Set<String>, CatchUpCursor?) = ([], nil)
    while true {
      let page = try await ann.presence.catchUp(acknowledging: cursor, maxBytes: 4_096)
      seen.formUnion(page.items.filter { $0.kind == .task }.compactMap { $0.content["task_id"]?.stringValue })
      cursor = page.cursor
      if !page.more { break }
    }
    #expect(seen.count == 40)
    #expect(await (try bench.open()).fingerprint == swarm.fingerprint)
  }

  @Test("§9.13 a task that waits for a vote is ready once that is approved, and blocked if it is not")
  func approval() async throws {
    func vote(_ choice: Choice) async throws -> TaskID {
      let proposal = try await ann.consensus.propose(ProposalSpecification("shall we?"))
      var task = TaskSpecification(payload: "do it")
      task.approval = proposal
      let id = try await ann.tasks.add(task)
      #expect(try await state(id) == .waiting)
      for member in [ann, ben] { try await member.consensus.vote(choice, on: proposal) }
      return id
    }
    let approved = try await vote(.for)
    #expect(try await state(approved) == .ready)
    let refused = try await vote(.against)
    #expect(try await state(refused) == .blocked)
    try await swarm.saveCheckpoint()
    #expect(await (try bench.open()).fingerprint == swarm.fingerprint)
    // Whoever decides otherwise changes the task.
    #expect(try await ann.tasks.change(refused) { $0.approval = nil }.record.state == .ready)
  }

  @Test("§9.2 whoever finds nothing to claim is told why, for each task that nobody holds")
  func reasons() async throws {
    try await ann.tasks.add(TaskSpecification(payload: 0))
    let own = try #require(try await ben.tasks.claim().first).task
    let cancelled = try await ann.tasks.add(TaskSpecification(payload: 0))
    try await ann.tasks.cancel(cancelled)
    let files = [try FilePattern("a")]
    _ = try await ann.reservations.reserve(ReservationRequest(files: files))
    let (open, rejected) = (try await ann.consensus.propose(.init("1")), try await ann.consensus.propose(.init("2")))
    for member in [ann, ben] { try await member.consensus.vote(.against, on: rejected) }
    let (other, later) = (ann.agent, bench.time.now + 60_000)
    let tasks: [(TaskOutlook.Reason, (inout TaskSpecification) -> Void)] = [
      (.assigned, { $0.agent = other }), (.capabilities, { $0.requiredCapabilities = ["gpu"] }),
      (.files, { $0.files = files }), (.own, { $0.dependencies = [own] }), (.vote, { $0.approval = open }),
      (.time, { $0.notBefore = later }), (.rejected, { $0.approval = rejected }),
      (.dependency, { $0.dependencies = [cancelled] }),
    ]
    for (reason, change) in tasks {
      var task = TaskSpecification(payload: 1)
      change(&task)
      try await ann.tasks.add(task)
      #expect(try await ben.tasks.outlook().reasons[reason] == 1, "\(reason)")
    }
    #expect(try await ben.tasks.claim().isEmpty)
    let outlook = try await ben.tasks.outlook()
    #expect(
      outlook.reasons.count == tasks.count
        && outlook.description.contains("; 1 task needs files that other agents have reserved, such as "))
    #expect(try TaskOutlook.form.read(WireObject(answer: outlook.json, at: .root)) == outlook)
    try await ben.presence.register(.init(capacity: .some(1)))
    #expect(try await ben.tasks.outlook().reasons[.capacity] == 1, "it holds one")
  }

  @Test("§9.14 a task that nobody holds is changed, and given to those whom it fits now; a held one is not")
  func change() async throws {
    let task = try await ann.tasks.add(TaskSpecification(payload: 1))
    let changed = try await ann.tasks.change(task) { task in
      (task.payload, task.title, task.agent) = (2, "two", ann.agent)
    }
    #expect(changed.record.specification.title == "two" && changed.record.state == .ready)
    #expect(try await ben.tasks.claim().isEmpty)
    let lease = try #require(try await ann.tasks.claim().first)
    #expect(lease.payload == 2)
    #expect(await refusal { _ = try await ann.tasks.change(task) { $0.title = nil } } == .wrongState(task, .leased))
    try await ann.tasks.release(lease.token)
    #expect(try await ben.tasks.change(task) { $0.agent = nil }.record.specification.title == "two")
    #expect(try await ben.tasks.claim().first?.task == task)
    #expect(try await ben.tasks.claim().isEmpty)
  }

  @Test("§9.4 §9.14 a task that is changed keeps the pause before its next attempt, unless the change says otherwise")
  func changeInPause() async throws {
    let task = try await ann.tasks.add(TaskSpecification(payload: 1))
    let lease = try #require(try await ben.tasks.claim().first)
    try await ben.tasks.fail(lease.token, reason: "the service is down", after: .seconds(3_600))
    let pause = try #require(try await swarm.tasks.status(of: task)?.record.notBefore)
    let title = StateObject.empty.setting("title", to: "one")
    for status in [
      try await ann.tasks.change(task, fields: title, since: nil, id: nil),
      try await ann.tasks.change(task) { $0.title = "two" },
    ] {
      #expect(status.record.state == .waiting && status.record.notBefore == pause)
    }
    #expect(try await ann.tasks.change(task) { $0.notBefore = nil }.record.state == .ready)
  }

  @Test(
    "§9.14 a change that is repeated under its id tells what it did, and not what others have made of the task since")
  func changeRepeated() async throws {
    let task = try await ann.tasks.add(TaskSpecification(payload: 1))
    let (mine, id) = (StateObject.empty.setting("title", to: "mine"), CommandID(high: 5, low: 5))
    let first = try await ann.tasks.change(task, fields: mine, since: nil, id: id)
    try await ben.tasks.change(task) { $0.title = "his" }
    #expect(try await ann.tasks.change(task, fields: mine, since: nil, id: id) == first)
    #expect(first.record.specification.title == "mine")
  }

  @Test("§9.4 who takes a task again is told why the attempt before failed")
  func lastFailure() async throws {
    try await ann.tasks.add(TaskSpecification(payload: 1))
    let first = try #require(try await ben.tasks.claim().first)
    #expect(first.lastFailure == nil)
    try await ben.tasks.fail(first.token, reason: "needs Swift 6.3")
    let second = try #require(try await ann.tasks.claim().first)
    #expect(second.lastFailure?.reason == "needs Swift 6.3" && second.lastFailure?.agent == ben.agent)
  }

  @Test("§9.14 a task that was requeued after its deadline stays ready when its title is changed")
  func changeAfterDeadline() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let member = try await swarm.join(as: "ann")
    let task = try await member.tasks.add(TaskSpecification(payload: 1, deadline: bench.time.now + 1_000))
    bench.time.now += 2_000
    try await member.state.set("k", to: 1)
    #expect(try await swarm.tasks.status(of: task)?.record.state == .dead)
    try await member.tasks.requeue(task)
    try await member.tasks.change(task) { $0.title = "again" }
    bench.time.now += 1_000
    try await member.state.set("k", to: 2)
    #expect(try await swarm.tasks.status(of: task)?.record.state == .ready)
  }

  @Test("§9.14 a task is changed whose dependency ended so long ago that the swarm has forgotten it")
  func forgottenDependency() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    var settings = SwarmSettings()
    settings.limits.finishedTasks = TaskRetention(count: 2, bytes: 1)
    try await swarm.replaceSettings(settings)
    let ann = try await swarm.join(as: "ann")
    let first = try await ann.tasks.add(TaskSpecification(payload: "first"))
    let second = try await ann.tasks.add(TaskSpecification(payload: "second"))
    let third = try await ann.tasks.add(TaskSpecification(payload: "third", dependencies: [first, second]))
    for _ in 0..<2 { try await ann.tasks.complete(#require(try await ann.tasks.claim().first).token) }
    // A dependency can expire only while the task is cancelled.
    try await ann.tasks.cancel(third)
    try await ann.tasks.requeue(third)
    #expect(try await swarm.tasks.status(of: first) == nil)
    let changed = try await ann.tasks.change(third) { $0.title = "three" }
    #expect(changed.record.state == .ready && changed.record.specification.dependencies == [first, second])
  }

  @Test("§9.14 a change names what it has seen, and cannot make a task wait for itself")
  func conditions() async throws {
    let first = try await ann.tasks.add(TaskSpecification(payload: 1))
    let second = try await ann.tasks.add(TaskSpecification(payload: 2, dependencies: [first]))
    #expect(await refusal { _ = try await ann.tasks.change(first) { $0.dependencies = [second] } } == .circular(first))
    let title = StateObject.empty.setting("title", to: "one")
    let seen = try #require(try await swarm.tasks.status(of: first)?.record.revision)
    _ = try await ann.tasks.change(first, fields: title, since: seen, id: nil)
    let now = try #require(try await swarm.tasks.status(of: first)?.record.revision)
    #expect(
      await refusal { _ = try await ben.tasks.change(first, fields: title, since: seen, id: nil) }
        == .changedSince(first, current: now))
    let problem = await swarmError {
      _ = try await ann.tasks.change(
        first, fields: StateObject.empty.setting("max_attempts", to: 0), since: nil, id: nil)
    }
    guard case .invalid("/max_attempts", _)? = problem else {
      return #expect(Bool(false), "\(String(describing: problem))")
    }
  }
}
