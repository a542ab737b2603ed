import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

/// Work is divided among processes; one is killed with a task in its hands, one stops for longer than its lease.
struct DemoWork {
  static let boss = "boss"
  /// Milliseconds between signs of life that are expected: silent for three of them is failed.
  static let interval: Int64 = 500
  static let shortLease = Duration.milliseconds(700)

  private let count: Int64 = 12
  /// How long anything here may take at most.
  private let patience = Duration.seconds(30)

  func run(on hub: DemoHub, _ stage: DemoStage, _ ledger: DemoLedger) async throws {
    stage.scene("Workers share tasks; one is killed, and one stalls past its lease")
    let swarm = try HubClient(hub.url).swarm()
    let boss = try swarm.join(as: DemoWork.boss)
    try await boss.presence.register(.init(heartbeatInterval: 60_000))
    var tasks: [TaskID] = []
    for number in 1...count { tasks.append(try await boss.tasks.add(TaskSpecification(payload: .int(number)))) }
    let victim = try DemoProcess("victim", ["--part", "hold", "--hub", hub.url])
    let sleeper = try DemoProcess("sleeper", ["--part", "stall", "--hub", hub.url])
    let held = try await holding("victim", in: swarm)
    let stalled = try await holding("sleeper", in: swarm)
    victim.stop()
    stage.line("killed while holding a task", "victim, task \(DemoLedger.text(held.record.specification.payload))")
    stage.line("stalled while holding a task", "sleeper, task \(DemoLedger.text(stalled.record.specification.payload))")
    let workers = try (1...3).map { try DemoProcess("worker-\($0)", ["--part", "work", "--hub", hub.url]) }
    for task in tasks {
      guard try await swarm.tasks.status(of: task, waiting: patience)?.record.state == .completed else {
        throw DemoFailure("task \(task) was not completed within \(patience)")
      }
    }
    sleeper.goOn()
    let late = try await sleeper.result()
    stage.line("the sleeper's late write", DemoLedger.text(late["write"]))
    stage.line("the sleeper's late completion", DemoLedger.text(late["complete"]))
    var shares: [String] = []
    for worker in workers {
      let done = try await worker.result()["done"]?.arrayValue?.count ?? 0
      shares.append("\(worker.name) \(done)")
    }
    stage.line("tasks completed", shares.joined(separator: ", "))
    try await check(held, stalled, late, in: swarm, ledger)
    try await readMail(of: boss, stage, ledger)
  }

  /// The task that an agent holds, once it holds one.
  private func holding(_ agent: String, in swarm: HubSwarm) async throws -> TaskStatus {
    let end = ContinuousClock.now + patience
    while ContinuousClock.now < end {
      let page = try await swarm.tasks.list(in: .leased)
      if let task = page.tasks.first(where: { $0.record.lease?.agent.description == agent }) { return task }
      try await Task.sleep(for: .milliseconds(20))
    }
    throw DemoFailure("\(agent) claimed no task within \(patience)")
  }

  private func check(
    _ held: TaskStatus, _ stalled: TaskStatus, _ late: StateValue, in swarm: HubSwarm, _ ledger: DemoLedger
  ) async throws {
    ledger.check(
      "tasks: completions counted by workers", try await swarm.state.read("demo/done")?.value, equals: .int(count))
    let results = try await swarm.state.read("demo/results")?.value.arrayValue ?? []
    ledger.check("tasks: results, each once", results.count, equals: Int(count))
    for (name, task) in [("killed", held), ("stopped", stalled)] {
      let now = try await swarm.tasks.status(of: task.id)?.record
      let isElsewhere = now?.attempt == 2 && now?.result != nil && now?.result != "late"
      ledger.check(
        "tasks: \(name) worker's task was reassigned", isTrue: isElsewhere, DemoLedger.short(now?.result))
    }
    ledger.check("fencing: a late write", late["write"], equals: "lease_lost")
    ledger.check("fencing: a late completion", late["complete"], equals: "lease_lost")
    ledger.check(
      "fencing: value of the late write", isTrue: try await swarm.state.read("demo/late") == nil, "absent")
  }

  private func readMail(of boss: HubMember, _ stage: DemoStage, _ ledger: DemoLedger) async throws {
    var told: [StateValue] = []
    while true {
      let messages = try await boss.messages.receive(5)
      if messages.isEmpty { break }
      told += messages.map(\.body)
      try await boss.messages.acknowledge(messages.map(\.id))
    }
    stage.line("sent to the boss", "\(told.count) messages")
    ledger.check("messages: one for each task", told.count, equals: Int(count))
    ledger.check("messages: none lost or duplicated", Set(told).count, equals: Int(count))
    ledger.check("messages: left unread", try await boss.messages.peek().messages.count, equals: 0)
  }
}
