import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Task numbers and names, notes, unassigning, pruning, the overview and notifications.
@Suite struct TaskUpkeepTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let kim: TaskAllocator
  private let ann: TaskAllocator

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    (kim, ann) = (try await swarm.join(as: "kim").tasks, try await swarm.join(as: "ann").tasks)
  }

  @discardableResult
  private func add(_ name: String, plan: String? = nil, after: [TaskID] = []) async throws -> TaskID {
    var task = TaskSpecification(payload: StateValue(name), dependencies: after)
    (task.name, task.plan) = (name, plan)
    return try await kim.add(task)
  }

  private func complete(_ task: TaskID, result: StateValue? = nil) async throws {
    try await ann.complete(try await ann.claim(task).token, result: result)
  }

  private func fail(_ task: TaskID) async throws {
    try await ann.fail(try await ann.claim(task).token, reason: "no key", retry: false)
  }

  /// The swarm after a replay of its journal, and after loading its checkpoint.
  private func reopened() async throws -> [Swarm] {
    let replayed = try await bench.open()
    try await swarm.close()
    return [replayed, try await bench.open()]
  }

  @Test("§9.15 a number is not given out again after its task was removed")
  func numbers() async throws {
    let (first, second) = (try await add("a"), try await add("b"))
    #expect(try await [swarm.tasks.id(of: "1"), swarm.tasks.id(of: "#2")] == [first, second])
    try await complete(second)
    #expect(try await kim.prune(endedBy: .max) == 1)
    let loaded = try await reopened()[1]
    let third = try await loaded.join(as: "kim").tasks.add(TaskSpecification(payload: "c"))
    #expect(
      try await [loaded.tasks.id(of: "1"), loaded.tasks.id(of: "2"), loaded.tasks.id(of: "3")] == [first, nil, third])
  }

  @Test("§9.15 the tasks of an earlier release get numbers with the next task")
  func earlierTasks() throws {
    var state = SwarmState(epoch: Epoch(7))
    for (revision, rules) in [(1, []), (2, []), (3, .current)] as [(Revision, EntryRules)] {
      #expect(state.tasks.counter.last == 0)
      var entry = Entry(
        author: kim.agent, id: CommandID(high: 0, low: UInt64(revision)), requestHash: 0,
        command: .task(.create(TaskSpecification(payload: 1)), Epoch(7)))
      entry.rules = rules
      _ = state.apply(entry, revision: revision, appendedAt: 0, payloadHash: 0)
    }
    #expect(state.tasks.order.map { state.tasks[$0]?.number } == [1, 2, 3])
  }

  @Test("§9.15 a name means the only unfinished task that has it, and is unique in a plan")
  func names() async throws {
    let (old, new) = (try await add("tests", plan: "v1"), try await add("tests", plan: "v2"))
    let ambiguity = await swarmError { _ = try await swarm.tasks.id(of: "tests") }
    #expect(ambiguity == .invalid(field: "", #"2 tasks have the name "tests"; use a number instead: 1, 2"#))
    #expect(try await swarm.tasks.id(of: "v1/tests") == old)
    #expect(await swarmError { try await add("tests", plan: "v2") } == .refused(.task(.duplicateName(new))))
    #expect(await swarmError { try await kim.change(old) { $0.plan = "v2" } } == .refused(.task(.duplicateName(new))))
    try await complete(old)
    try await kim.change(new) { $0.title = "Tests" }
    for swarm in try await reopened() { #expect(try await swarm.tasks.id(of: "tests") == new) }
  }

  @Test("a request with a negative revision is refused")
  func negativeRevisions() async throws {
    func refusal(of body: Request.Body) async -> SwarmError? {
      await swarmError { _ = try await swarm.perform(Request(author: kim.agent, body: body)) }
    }
    let change = TaskCommand.change(try await add("tests"), TaskSpecification(payload: 1), since: -1)
    let expected = SwarmError.invalid(field: "/if_revision", "must be 0 or more, not -1")
    #expect(await refusal(of: .task(change, writes: [])) == expected)
    #expect(await refusal(of: .agent(.fail(kim.agent, incarnation: -1, lastSign: nil))) != nil)
    #expect(await refusal(of: .agent(.recover(kim.agent, incarnation: -1))) != nil)
  }

  @Test("§9.16 a claim has the last notes and the results of the dependencies")
  func handOver() async throws {
    let (small, large) = (try await add("small"), try await add("large"))
    let task = try await add("next", after: [small, large])
    try await complete(small, result: ["advice": "use cents"])
    try await complete(large, result: StateValue(String(repeating: "x", count: 5_000)))
    for number in 1...12 { try await kim.addNote("note \(number)", to: task) }
    try await kim.change(task) { $0.priority = .high }
    let lease = try #require(try await reopened()[1].join(as: "ann").tasks.claim().first)
    #expect(lease.number == 3 && lease.notes.map(\.text) == (3...12).map { "note \($0)" })
    #expect(lease.dependencies.map(\.result) == [["advice": "use cents"], .none])
    #expect(lease.dependencies.map(\.resultPreview?.count) == [nil, 400])
    #expect(try Lease(answer: try WireObject(answer: lease.json, at: .root)) == lease)
  }

  @Test("§9.16 unassigning ends the lease and the assignment, and uses no attempt", arguments: [true, false])
  func unassign(isHeld: Bool) async throws {
    var specification = TaskSpecification(payload: 1, attempts: 1)
    specification.agent = ann.agent
    let task = try await kim.add(specification)
    let lease = isHeld ? try await ann.claim(task) : nil
    #expect(try await kim.unassign(task) == .ready)
    if let lease {
      #expect(await swarmError { try await ann.complete(lease.token) } == .refused(.task(.leaseLost(task))))
    }
    #expect(try await kim.claim(2).map(\.attempt) == [1])
  }

  @Test("§9.16 pruning keeps what an unfinished task or plan needs")
  func prune() async throws {
    let (needed, planned, failed) = (try await add("needed"), try await add("a", plan: "p"), try await add("failed"))
    try await add("b", plan: "p", after: [needed])
    for task in [needed, planned, try await add("done")] { try await complete(task) }
    try await fail(failed)
    try await kim.cancel(try await add("cancelled"))
    #expect(try await kim.prune(endedBy: 0) == 0)
    #expect(try await [kim.prune(endedBy: .max, dryRun: true), kim.prune(endedBy: .max)] == [2, 2])
    for swarm in try await reopened() {
      #expect(try await swarm.tasks.list().tasks.map(\.record.specification.name) == ["needed", "a", "failed", "b"])
    }
  }

  @Test("the overview traces indirect blocks to their root cause")
  func overview() async throws {
    let cause = try await add("cause", plan: "p")
    let direct = try await add("direct", plan: "p", after: [cause])
    let indirect = try await add("indirect", after: [direct])
    let (low, free) = (try await kim.add(TaskSpecification(payload: 1, priority: .low)), try await add("free"))
    try await fail(cause)
    let overview = try await swarm.tasks.overview()
    #expect(overview.failed.map(\.reason) == ["no key"] && overview.next.map(\.id) == [free, low])
    #expect(overview.stuck == 2 && overview.blocked.map(\.task.id) == [direct, indirect])
    #expect(overview.blocked.map { $0.blockers.map(\.id) } == [[cause], [cause]])
    #expect(overview.plans.map { [$0.total, $0.failed] } == [[2, 1]])
    #expect(try SwarmOverview.form.read(try WireObject(answer: overview.json, at: .root)) == overview)
    for swarm in try await reopened() { #expect(try await swarm.tasks.overview() == overview) }
  }

  @Test("§9.17 each event is claimed once, also by two processes at the same time and after a restart")
  func notifications() async throws {
    let task = try await add("a", plan: "p")
    try await fail(task)
    let other = try await bench.open()
    async let (first, second) = (swarm.claimNotification(), other.claimNotification())
    #expect(try await [first, second].compactMap(\.?.kind) == [.taskFailed])
    try await kim.requeue(task)
    try await fail(task)
    #expect(try await swarm.claimNotification()?.kind == .taskFailed)
    try await kim.requeue(task)
    try await complete(task)
    try await QuestionDesk(connection: swarm, agent: ann.agent).ask(Question("Which?"))
    let kinds = try await [swarm.claimNotification(), swarm.claimNotification()].map(\.?.kind)
    #expect(kinds == [.question, .planFinished])
    for swarm in try await reopened() { #expect(try await swarm.claimNotification() == nil) }
  }
}
