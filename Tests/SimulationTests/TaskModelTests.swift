import MoaiCRDT
import Testing

@testable import MoaiFlow
@testable import MoaiFlowTesting

/// The tasks of the core beside the naive model that looks at every task each time (rules §7.4, §9.1 to §9.5).
@Suite struct TaskModelTests {
  private struct Run {
    var random: SplitMix64
    var both: CoreBesideModel
    private var core: SwarmState { both.core }
    private var model: PlainModel { both.model }
    private var now: Int64 { both.now }
    var tokens: [LeaseToken] = []
    var tasks: [TaskID] = []
    var incarnations: [AgentID: Revision] = [:]
    let epoch = Epoch(0xE)
    static let agents = ["alice", "bob", "carol"].map { try! AgentID($0) }

    init(seed: UInt64) {
      random = SplitMix64(seed: seed)
      both = CoreBesideModel(seed: seed)
    }

    mutating func pick<Element>(_ from: [Element]) -> Element { from[random.below(from.count)] }

    mutating func token() -> LeaseToken {
      guard !tokens.isEmpty, random.below(12) > 0 else {
        let task = TaskID(epoch: epoch, revision: Revision(1 + random.below(20)))
        return LeaseToken(
          task: task, epoch: Epoch(UInt64(0xD + random.below(2))), revision: Revision(1 + random.below(40)))
      }
      return random.below(3) > 0 ? tokens[tokens.count - 1 - random.below(min(4, tokens.count))] : pick(tokens)
    }

    mutating func writes() -> [KeyWrite] {
      guard random.below(2) == 0 else { return [] }
      let operation: StateOperation = random.below(4) == 0 ? .add("x") : .increment(1)
      return [KeyWrite(key: try! StateKey(pick(["c", "d"])), content: .operations([operation]))]
    }

    mutating func command() -> (Command, AgentID) {
      let epoch = core.epoch
      var agent = pick(Run.agents)
      let token = token()
      // A token in another's hands is worth nothing.
      if let holder = core.tasks[token.task]?.lease?.agent, random.below(8) > 0 { agent = holder }
      switch random.below(27) {
      case 0...5:
        var task = TaskSpecification(payload: .int(Int64(random.below(100))), priority: pick(TaskPriority.allCases))
        if random.below(3) == 0 { task.requiredCapabilities = [pick(["swift", "python"])] }
        if !tasks.isEmpty { task.dependencies = (0..<random.below(3)).map { _ in pick(tasks) } }
        if random.below(4) == 0 { task.notBefore = now + Int64(random.below(5_000)) - 1_000 }
        if random.below(5) == 0 { task.deadline = now + Int64(random.below(20_000)) }
        task.attempts = Int64(1 + random.below(3))
        return (.task(.create(task.normalized), epoch), agent)
      case 6...10:
        return (
          .task(.claim(count: 1 + random.below(3), leaseMilliseconds: Int64(100 + random.below(6_000))), epoch), agent
        )
      case 11...12: return (.task(.renew(token, leaseMilliseconds: Int64(100 + random.below(6_000))), epoch), agent)
      case 13...15: return (.task(.complete(token, result: .int(1), writes: writes(), messages: []), epoch), agent)
      case 16:
        return (
          .task(
            .fail(token, reason: "no", retry: random.below(4) > 0, afterMilliseconds: Int64(random.below(2) * 800)),
            epoch),
          agent
        )
      case 17: return (.task(.release(token), epoch), agent)
      case 18: return (.task(.requeue(tasks.isEmpty ? token.task : pick(tasks)), epoch), agent)
      case 19: return (.task(.cancel(tasks.isEmpty ? token.task : pick(tasks)), epoch), agent)
      case 20:
        var made = writes()
        if made.isEmpty { made = [KeyWrite(key: try! StateKey("c"), content: .operations([.increment(1)]))] }
        return (.task(.write(token, made), epoch), agent)
      case 21:
        let profile = AgentProfile.Change(
          capabilities: [["swift"], ["python"], ["swift", "python"]][random.below(3)],
          capacity: random.below(2) == 0 ? .some(Int64(random.below(4))) : .some(nil))
        return (.agent(.register(agent, profile)), agent)
      case 22:
        let incarnation = incarnations[agent] ?? 1
        return random.below(3) == 0
          ? (.agent(.unregister(agent)), agent)
          : (
            .agent(
              random.below(2) == 0
                ? .fail(agent, incarnation: incarnation, lastSign: nil) : .recover(agent, incarnation: incarnation)),
            .journal
          )
      case 23: return (.task(.note(token.task, text: "note \(random.below(100))"), epoch), agent)
      case 24: return (.task(.unassign(token.task), epoch), agent)
      case 25: return (.task(.prune(endedBy: now - Int64(random.below(2) * 60_000)), epoch), agent)
      default:
        return (
          .journal(random.below(2) == 0 ? .tick : .resumed(after: max(0, core.revision - Revision(random.below(2))))),
          .journal
        )
      }
    }

    mutating func step(_ number: Int) throws {
      both.pass([0, 0, 1, 300, 3_000, 60_000][random.below(6)])
      let (command, author) = command()
      let outcome = try both.apply(command, by: author, step: number)
      switch outcome.result {
      case .task(.created(let task, _)): tasks.append(task)
      case .task(.claimed(let claimed)):
        tokens += claimed.map { LeaseToken(task: $0.task, epoch: epoch, revision: core.revision) }
      case .agent(.registered(let incarnation, _)): incarnations[author] = incarnation
      default: break
      }
      try compare(number)
    }

    func compare(_ number: Int) throws {
      let kept = model.tasks.filter { !$0.isForgotten }
      try #require(kept.count == core.tasks.recordCount, "step \(number)")
      for task in kept {
        let record = try #require(core.tasks[task.id])
        let lease = record.lease.map { LeaseToken(task: task.id, epoch: $0.epoch, revision: $0.revision) }
        try #require(
          record.state == task.state && record.attempt == task.attempt && lease == task.token
            && record.lease?.agent == task.holder,
          "step \(number), \(task.id): \(record), not \(task)")
        try #require(core.notes(of: task.id) == Array(task.notes.suffix(10)))
        if task.holder != nil { try #require(record.lease?.expiresAt == task.expiresAt) }
      }
      // At any revision a task has at most one holder.
      let held = core.tasks.held.values.flatMap { $0 }
      try #require(Set(held).count == held.count && held.count == core.tasks.counts[.leased] ?? 0)
    }
  }

  @Test("§7.4 §9.1 §9.2 §9.3 §9.4 §9.5 every step is what the naive model says", arguments: sample(0..<30))
  func model(seed: Int) throws {
    var run = Run(seed: UInt64(seed))
    for number in 0..<300 { try run.step(number) }
  }

  @Test(
    "§10.1 a journal of tasks replays to the same chain, from its start and from any checkpoint",
    arguments: sample(0..<8))
  func replay(seed: Int) throws {
    var run = Run(seed: UInt64(1_000 + seed))
    var checkpoints = SavedCheckpoints()
    for number in 0..<250 {
      try run.step(number)
      if run.random.below(20) == 0 { checkpoints.save(&run.both.core, fails: run.random.below(4) == 0) }
    }
    let tasks = run.both.core.tasks
    for replayed in try checkpoints.replays(of: run.both).map(\.tasks) {
      #expect(replayed.tasks == tasks.tasks && replayed.held == tasks.held)
      #expect(replayed.counts.filter { $0.value != 0 } == tasks.counts.filter { $0.value != 0 })
    }
  }
}
