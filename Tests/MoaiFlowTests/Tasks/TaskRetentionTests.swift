import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct TaskRetentionTests {
  private let bench: SwarmBench
  private var swarm: Swarm

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open { $0.tableLimits.endedTasks = 1 }
  }

  private var ann: TaskAllocator { get async throws { try await swarm.join(as: "ann").tasks } }

  private func keep(_ retention: TaskRetention) async throws {
    var settings = SwarmSettings()
    settings.limits.finishedTasks = retention
    #expect(try SwarmSettings(json: settings.json) == settings)
    try await swarm.replaceSettings(settings)
  }

  @discardableResult
  private func finish(result: StateValue = 1) async throws -> TaskID {
    let lease = try await ann.begin(TaskSpecification(payload: 1))
    try await ann.complete(lease.token, result: result)
    return lease.task
  }

  private func fail(after dependencies: [TaskID] = []) async throws -> TaskID {
    let task = try await ann.add(TaskSpecification(payload: 1, dependencies: dependencies))
    try await ann.fail(try await ann.claim(task).token, reason: "broken", retry: false)
    return task
  }

  private func numbers() async throws -> [Int] { try await swarm.tasks.list().tasks.compactMap(\.record.number) }

  @Test("§9.19 a task expires only when it is beyond both the count and the age")
  func countAndAge() async throws {
    try await keep(TaskRetention(count: 2, milliseconds: 1_000))
    for _ in 1...3 { try await finish() }
    bench.time.now += 999
    try await finish()
    #expect(try await numbers() == [1, 2, 3, 4])
    bench.time.now += 5_000
    try await finish()
    #expect(try await numbers() == [4, 5])
  }

  @Test("§9.19 the byte limit removes fresh tasks, but not the newest count")
  func bytes() async throws {
    try await keep(TaskRetention(count: 2, bytes: 3_500))
    for _ in 1...5 { try await finish() }
    #expect(try await numbers() == [3, 4, 5])
    try await finish(result: StateValue(String(repeating: "x", count: 10_000)))
    #expect(try await numbers() == [5, 6])
  }

  @Test("§9.19 a result stays until the task that needs it has finished", arguments: [false, true])
  mutating func dependencies(restarts: Bool) async throws {
    try await keep(TaskRetention(count: 1, bytes: 1))
    let needed = try await finish(result: "needed")
    let dependent = try await ann.add(TaskSpecification(payload: 2, dependencies: [needed]))
    if restarts {
      try await swarm.close()
      swarm = try await bench.open()
    }
    for _ in 1...3 { try await finish() }
    #expect(try await numbers() == [1, 2, 5])
    let lease = try await ann.claim(dependent)
    #expect(lease.dependencies.map(\.result) == ["needed"])
    try await ann.complete(lease.token)
    #expect(try await numbers() == [2])
  }

  @Test("§9.19 an expired task differs from one that never existed")
  func expired() async throws {
    try await keep(TaskRetention(count: 2, bytes: 1))
    let first = try await finish()
    let second = try await finish()
    try await finish()
    for reference in ["1", "#1", first.description] { #expect(try await swarm.tasks.hasExpired(reference)) }
    let between = TaskID(epoch: second.epoch, revision: second.revision + 1)
    let foreign = TaskID(epoch: Epoch(1), revision: first.revision)
    for reference in ["0", "2", "4", "name", "\(second)", "\(between)", "\(foreign)"] {
      #expect(try await !swarm.tasks.hasExpired(reference), "\(reference)")
    }
  }

  @Test("§9.19 entries without the rule keep the fixed limit", arguments: [[], EntryRules.current])
  func fixedLimit(rules: EntryRules) throws {
    var limits = TableLimits()
    limits.endedTasks = 1
    var state = SwarmState(epoch: Epoch(7), limits: limits)
    func apply(_ command: TaskCommand) {
      var entry = Entry(
        author: .operator, id: CommandID(high: 0, low: UInt64(state.revision)), requestHash: 0,
        command: .task(command, Epoch(7)))
      entry.rules = rules
      _ = state.apply(entry, revision: state.revision + 1, appendedAt: 0, payloadHash: 0)
    }
    for _ in 1...3 {
      apply(.create(TaskSpecification(payload: 1)))
      apply(.cancel(TaskID(epoch: Epoch(7), revision: state.revision)))
    }
    #expect(state.tasks.recordCount == (rules.isEmpty ? 1 : 3))
  }

  @Test("§9.16 a prune removes dead tasks on request, unless they block a task")
  func deadTasks() async throws {
    _ = try await fail(after: [finish()])
    let blocking = try await fail(after: [finish()])
    try await ann.add(TaskSpecification(payload: 5, dependencies: [blocking]))
    #expect(try await ann.prune(endedBy: .max) == 0)
    #expect(try await ann.prune(endedBy: .max, includingDead: true, dryRun: true) == 2)
    #expect(try await ann.prune(endedBy: .max, includingDead: true) == 2)
    #expect(try await numbers() == [3, 4, 5])
    #expect(try await bench.open().tasks.list() == swarm.tasks.list())
  }
}
