import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Named limits through the calls of an embedded swarm.
@Suite(.patience) struct TaskLimitCallTests {
  private let clock = ManualClock()
  private let bench: SwarmBench
  private let swarm: Swarm
  private let tasks: TaskAllocator

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    tasks = try await swarm.join(as: "ann").tasks
  }

  @discardableResult
  private func change(_ limits: StateValue) async throws -> [TaskLimit] {
    try await swarm.apply(SettingsChange(json: ["task_limits": limits]), as: .operator).settings.taskLimits
  }

  @Test("§9.40 a waiting claim wakes when a window opens, although nothing else is written")
  func wakesForWindow() async throws {
    try await swarm.changeSettings(taskLimits: [TaskLimit("model", starts: 1, per: .milliseconds(5))])
    for number in 0..<2 { try await tasks.add(payload: number, limits: ["model"]) }
    #expect(try await tasks.claim(2).count == 1)
    async let next = tasks.claim(waiting: .seconds(1), clock: clock)
    try await swarm.untilSomebodyWaits()
    bench.time.now += 5
    clock.advance(by: .milliseconds(5))
    #expect(try await next.map(\.payload) == [1])
  }

  @Test("§9.40 an empty claim examines only a sample of the full limits, but counts all tasks that wait for them")
  func samplesFullLimits() async throws {
    try await swarm.changeSettings(taskLimits: [TaskLimit("customer/*", running: 1)])
    for number in 0..<240 { try await tasks.add(payload: number, limits: ["customer/\(number % 120)"]) }
    #expect(try await tasks.claim(240).count == 120)

    for (isBrief, examined, holdings) in [(false, 100, 10), (true, 1, 1)] {
      let outlook = await swarm.outlook(
        for: .operator, separatingFiles: false, capability: nil, declaringSteps: true, isBrief: isBrief)
      #expect(outlook.limited == 120 && outlook.reasons == [.limit: examined] && outlook.holdings.count == holdings)
      #expect(outlook.description.hasPrefix("at least \(examined) task"))
    }
    #expect(try await tasks.outlook().reasons == [.limit: 120])
  }

  @Test("§9.40 a limit that opens wakes few of the waiting claims, and one that is lifted wakes all")
  func wakesFew() async throws {
    try await swarm.changeSettings(taskLimits: [TaskLimit("model", running: 1)])
    for number in 0..<21 { try await tasks.add(payload: number, limits: ["model"]) }
    let first = try #require(try await tasks.claim().first)
    try await withThrowingTaskGroup(of: [Lease].self) { claims in
      for _ in 0..<20 { claims.addTask { try await tasks.claim(waiting: .seconds(1), clock: clock) } }
      try await eventually("all claims wait") { await swarm.machine.waitQueues.count == 20 }
      let before = await swarm.machine.core.revision
      try await tasks.complete(first.token)
      #expect(try await claims.next()?.count == 1)
      #expect(await swarm.machine.core.revision <= before + 3)
      try await change(.null)
      for try await leases in claims { #expect(leases.count == 1) }
    }
  }

  @Test("§9.40 the next claim of a completion gets the room that the completion has freed, and no more")
  func nextClaim() async throws {
    try await swarm.changeSettings(taskLimits: [TaskLimit("model", running: 1)])
    for number in 0..<3 { try await tasks.add(payload: number, limits: ["model"]) }
    let first = try #require(try await tasks.claim().first)
    let next = NextClaim(count: 5, leaseMilliseconds: 60_000, separatesFiles: true, capability: nil)
    #expect(
      try await tasks.complete([CompletionRequest(first.token)], then: next, id: nil).leases.map(\.payload) == [1])
  }

  @Test("§9.40 an empty claim writes nothing, and the outlook names the full limit")
  func outlook() async throws {
    try await swarm.changeSettings(taskLimits: [TaskLimit("model", running: 1)])
    for number in 0..<3 { try await tasks.add(payload: number, limits: ["model"]) }
    #expect(try await tasks.outlook().reasons.isEmpty)
    _ = try await tasks.claim()
    let before = await swarm.machine.core.revision
    #expect(try await tasks.claim().isEmpty)
    #expect(await swarm.machine.core.revision == before)
    let outlook = try await tasks.outlook()
    #expect(outlook.reasons == [.limit: 2] && outlook.limited == 2)
    #expect(outlook.description == #"2 tasks wait for a named limit that is full, such as "model""#)
    #expect(try TaskOutlook.form.read(json: outlook.json) == outlook)
  }

  @Test("§9.40 a worker that runs until the queue is empty waits for a full limit")
  func untilEmpty() async throws {
    try await swarm.changeSettings(taskLimits: [TaskLimit("model", running: 1)])
    let first = try await tasks.begin(TaskSpecification(payload: 0, limits: ["model"]))
    let second = try await tasks.add(payload: 1, limits: ["model"])
    var options = WorkerOptions()
    options.clock = clock
    async let work: Void = tasks.work(on: Int.self, untilEmpty: true, options: options) { number, _ in number }
    // The heartbeats and the pause between two claims.
    await clock.untilSleeping(2)
    try await tasks.complete(first.token)
    clock.advance(by: .milliseconds(250))
    try await eventually("the second task is completed") {
      clock.advance(by: .milliseconds(1))
      return (try? await swarm.tasks.status(of: second)?.record.state) == .completed
    }
    try await work
  }

  @Test("§9.40 a change of the settings keeps the other limits and bounds, and puts a narrower pattern first")
  func settingsChange() async throws {
    try await change([["pattern": "customer/*", "running": 1, "starts": 5, "per_ms": 1_000]])
    try await swarm.changeSettings(retention: HistoryRetention(entries: 1_000))
    try await change([["pattern": "customer/vip", "running": 9]])
    let vip = TaskLimit("customer/vip", running: 9)
    #expect(
      try await change([["pattern": "customer/*", "running": 2]])
        == [vip, TaskLimit("customer/*", running: 2, starts: 5, per: .seconds(1))])
    #expect(
      try await change([["pattern": "customer/*", "starts": .null, "per_ms": .null]])
        == [vip, TaskLimit("customer/*", running: 2)])
    #expect(await invalidField { try await change([]) } == "/task_limits")
    #expect(try await change(.null).isEmpty)
  }

  @Test(
    "§9.40 an invalid limit is refused, in a change and in whole settings",
    arguments: [
      (TaskLimit(""), "pattern"), (TaskLimit("a"), "pattern"), (TaskLimit("b", running: 0), "running"),
      (TaskLimit("b", starts: 10_001, per: .seconds(1)), "starts"),
      (TaskLimit("b", starts: 1, per: .seconds(86_401)), "per_ms"), (TaskLimit("b", starts: 1, per: .zero), "per_ms"),
    ])
  func invalidLimit(limit: TaskLimit, field: String) async throws {
    let limits = [TaskLimit("a"), limit]
    #expect(await invalidField { try await swarm.changeSettings(taskLimits: limits) } == "/task_limits/1/\(field)")
    let error = await swarmError { try await swarm.replaceSettings(SwarmSettings(taskLimits: limits)) }
    #expect("\(try #require(error))".contains("/task_limits/1/\(field)"))
  }

  @Test("§9.40 a task has at most four names, and none is empty")
  func invalidNames() async throws {
    #expect(await invalidField { try await tasks.add(payload: 0, limits: ["a", "b", "c", "d", "e"]) } == "/limits")
    #expect(await invalidField { try await tasks.add(payload: 0, limits: ["a", ""]) } == "/limits/1")
  }
}
