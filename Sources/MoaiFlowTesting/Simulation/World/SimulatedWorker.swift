import MoaiCRDT
import MoaiFlow
import Synchronization

/// A participant that adds tasks, takes them and does them, late or never, and that sends and reads mail.
final class SimulatedWorker: Sendable {
  private struct Knowledge {
    var tasks: [TaskID] = []
    var messages: [MessageID] = []
  }

  /// Tasks and messages that it remembers.
  private static let memory = 8

  private let agent: SimulatedAgent
  private let wall: @Sendable () -> Int64
  private let clock = SimulatedClock()
  private let knowledge = Mutex(Knowledge())

  var link: SimulatedLink { agent.link }
  private var name: AgentID { agent.name }

  init(_ agent: SimulatedAgent, wall: @escaping @Sendable () -> Int64) {
    self.agent = agent
    self.wall = wall
  }

  private func learn(_ task: TaskID) {
    knowledge.withLock { knowledge in
      knowledge.tasks.append(task)
      if knowledge.tasks.count > SimulatedWorker.memory { knowledge.tasks.removeFirst() }
    }
  }

  private func learn(_ message: MessageID) {
    knowledge.withLock { knowledge in
      knowledge.messages.append(message)
      if knowledge.messages.count > SimulatedWorker.memory { knowledge.messages.removeFirst() }
    }
  }

  @discardableResult
  private func submit(_ body: Request.Body, _ workload: inout Workload) async -> Outcome? {
    await agent.submit(Request(author: name, id: workload.commandID(), body: body), &workload)
  }

  // MARK: Membership

  func register(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    if workload.chance(12) {
      await submit(.agent(.unregister(name)), &workload)
      return
    }
    var profile = AgentProfile.Change()
    if workload.chance(80) { profile.capabilities = Workload.skills.filter { _ in workload.chance(70) } }
    if workload.chance(60) { profile.capacity = workload.chance(80) ? .some(Int64(1 + workload.below(3))) : .some(nil) }
    profile.heartbeatInterval = workload.pick([300, 1_000, 15_000])
    await submit(.agent(.register(name, profile)), &workload)
  }

  // MARK: Tasks

  func addTask(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    let known = knowledge.withLock { $0.tasks }
    var task = TaskSpecification(
      payload: .int(Int64(workload.below(1_000))), priority: workload.pick(TaskPriority.allCases),
      attempts: workload.pick([1, 1, 2, 4]))
    if workload.chance(30) { task.requiredCapabilities = [workload.pick(Workload.skills)] }
    if workload.chance(45), !known.isEmpty {
      task.dependencies = (0...workload.below(2)).map { _ in workload.pick(known) }
    }
    if workload.chance(20) { task.notBefore = wall() + Int64(workload.below(3_000)) }
    if workload.chance(20) { task.deadline = wall() + Int64(workload.below(8_000)) }
    let outcome = await submit(.task(.create(task)), &workload)
    if case .task(.created(let id, _))? = outcome?.result { learn(id) }
  }

  /// Takes tasks and does each as the dice say: at once, after its lease, in vain, or never.
  func work(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    let id = workload.commandID()
    let lease = Int64(workload.pick([150, 600, 3_000]))
    let count = 1 + workload.below(3)
    let wait = Duration.milliseconds(workload.chance(30) ? workload.below(800) : 0)
    var leases: [Lease] = []
    for _ in 0..<3 {
      do {
        leases = try await link.claim(
          count, leaseMilliseconds: lease, waiting: wait, as: name, via: nil, id: id, clock: clock)
        break
      } catch {
        await clock.pass(workload.below(300))
      }
    }
    for lease in leases {
      learn(lease.task)
      await clock.pass(workload.chance(25) ? Int(lease.milliseconds) + workload.below(2_000) : workload.below(200))
      await end(lease, &workload)
    }
  }

  private func end(_ lease: Lease, _ workload: inout Workload) async {
    // What everybody writes who believes that he has done it: it must be counted once.
    let result = WriteRequest(
      StateKey(simulated: "done/\(lease.task)"), .operations([.increment(1)]), type: .counter)
    switch workload.below(12) {
    case 0:
      await submit(
        .task(
          .fail(
            lease.token, reason: "no", retry: workload.chance(80), afterMilliseconds: Int64(workload.below(2) * 400))),
        &workload)
    case 1: await submit(.task(.release(lease.token)), &workload)
    case 2: break
    case 3:
      await submit(.task(.write(lease.token, []), writes: [other(&workload)]), &workload)
    case 4:
      await submit(.task(.renew(lease.token, leaseMilliseconds: 500)), &workload)
      await clock.pass(workload.below(900))
      fallthrough
    default:
      var writes = [result]
      // Now and then one comes with it that may be refused.
      if workload.chance(30) { writes.append(other(&workload)) }
      let messages = workload.chance(30) ? [message(&workload)] : []
      let command = TaskCommand.complete(lease.token, result: .int(1), writes: [], messages: messages)
      await submit(.task(command, writes: writes), &workload)
      if workload.chance(20) { await submit(.task(command, writes: writes), &workload) }
    }
  }

  /// A write that may be refused, of a key whose sum nobody counts.
  private func other(_ workload: inout Workload) -> WriteRequest {
    while true {
      let write = workload.write(knowing: [])
      if !Workload.tallies.contains(write.key.name.string) { return write }
    }
  }

  /// Cancels a task, requeues it or lets it say something else, up to four times in a row, whatever became of it meanwhile.
  func moveTask(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    let known = knowledge.withLock { $0.tasks }
    guard !known.isEmpty else { return }
    let task = workload.pick(known)
    for _ in 0...workload.below(3) {
      if workload.chance(25) {
        await change(task, knowing: known, &workload)
      } else {
        await submit(.task(workload.chance(50) ? .requeue(task) : .cancel(task)), &workload)
      }
    }
  }

  /// Adds notes to a task, unassigns it, or prunes finished tasks.
  func maintainTasks(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    let known = knowledge.withLock { $0.tasks }
    guard let latest = known.last else { return }
    // The latest task is the most likely to be under a lease.
    let task = workload.chance(50) ? latest : workload.pick(known)
    switch workload.below(4) {
    case 0:
      // Twelve notes are more than a task keeps.
      for _ in 0..<workload.pick([1, 1, 2, 12]) {
        await submit(.task(.note(task, text: "note \(workload.below(1_000))")), &workload)
      }
    case 1: await submit(.task(.prune(endedBy: wall() - Int64(workload.pick([0, 500, 3_000])))), &workload)
    default: await submit(.task(.unassign(task)), &workload)
    }
  }

  private func change(_ task: TaskID, knowing known: [TaskID], _ workload: inout Workload) async {
    var fields: StateObject = .empty
    if workload.chance(40) {
      fields = fields.setting("priority", to: StateValue(workload.pick(TaskPriority.allCases).rawValue))
    }
    if workload.chance(40) { fields = fields.setting("deadline", to: .int(wall() + Int64(workload.below(8_000)))) }
    if workload.chance(40) {
      let dependencies = workload.chance(50) ? [] : [StateValue("\(workload.pick(known))")]
      fields = fields.setting("depends_on", to: .array(dependencies))
    }
    let tasks = TaskAllocator(connection: link, agent: name)
    _ = try? await tasks.change(task, fields: fields, since: nil, id: expectedID("change", &workload))
  }

  /// Adds several tasks that wait for each other, and perhaps for a vote.
  func planTasks(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    var plan = TaskPlan()
    let votes = try? await ProposalReader(connection: link).list(open: workload.chance(70) ? true : nil).proposals
    for place in 0...workload.below(4) {
      var task = TaskSpecification(payload: .int(Int64(place)), priority: workload.pick(TaskPriority.allCases))
      if workload.chance(20), let votes, !votes.isEmpty { task.approval = workload.pick(votes).id }
      if workload.chance(20) { task.deadline = wall() + Int64(workload.below(8_000)) }
      plan.add(task, after: (0..<place).filter { _ in workload.chance(30) })
    }
    let tasks = TaskAllocator(connection: link, agent: name)
    for id in (try? await tasks.add(plan, id: expectedID("plan", &workload))) ?? [] { learn(id) }
  }

  /// The id of a command that the world does not see as a request.
  private func expectedID(_ what: String, _ workload: inout Workload) -> CommandID {
    let id = workload.commandID()
    link.expect(id, what)
    return id
  }

  // MARK: Questions

  /// Asks a person, who answers at once, late, twice or never.
  func ask(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    var question = Question("may I?", choices: ["yes", "no"], timeout: .milliseconds(1_000 + workload.below(3_000)))
    if workload.chance(50) { question.fallback = "no" }
    if workload.chance(30) { question.person = AgentID(simulated: "pat") }
    var writes: [String: [WriteRequest]] = [:]
    for choice in question.choices where workload.chance(60) { writes[choice] = [other(&workload)] }
    let desk = QuestionDesk(connection: link, agent: name)
    guard let asked = try? await desk.ask(question, onAnswer: writes, id: expectedID("ask", &workload)) else { return }
    await clock.pass(workload.chance(30) ? 3_000 + workload.below(3_000) : workload.below(900))
    let person = QuestionDesk(connection: link, agent: workload.chance(90) ? AgentID(simulated: "pat") : name)
    for _ in 0...workload.below(2) {
      let answer = workload.pick(["yes", "yes", "no", "perhaps"])
      _ = try? await person.answer(asked.id, answer, id: expectedID("answer", &workload))
    }
    if workload.chance(20) { _ = try? await desk.withdraw(asked.id, id: expectedID("withdraw", &workload)) }
  }

  // MARK: Reservations

  /// Has something for itself, writes under that, late or not, and gives it back, or not.
  func reserve(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    var request = ReservationRequest(isShared: workload.chance(30))
    if workload.chance(50) { request.names = [workload.pick(["door", "stairs"])] }
    let files = request.names.isEmpty ? ["src", "src/a", "docs/b"] : []
    request.files = files.isEmpty ? [] : [FilePattern(simulated: workload.pick(files))]
    request.milliseconds = Int64(workload.pick([150, 900, 4_000]))
    func commandID(_ what: String) -> CommandID { expectedID(what, &workload) }
    let keeper = ReservationKeeper(connection: link, agent: name)
    let wait = Duration.milliseconds(workload.chance(50) ? workload.below(900) : 0)
    guard let made = try? await keeper.reserve(request, waiting: wait, id: commandID("reserve")) else { return }
    await clock.pass(workload.chance(25) ? Int(request.milliseconds ?? 0) : workload.below(200))
    if workload.chance(50) {
      await submit(.task(.write(made.token, []), writes: [other(&workload)]), &workload)
    }
    if workload.chance(30) {
      _ = try? await keeper.renew(made.token, for: .milliseconds(500), id: commandID("renew"))
    }
    if workload.chance(15) {
      let person = AgentID(simulated: workload.chance(80) ? "pat" : Workload.workers[0])
      try? await ReservationKeeper(connection: link, agent: person).revoke(made.token, id: commandID("revoke"))
    }
    if workload.chance(70) { try? await keeper.release(made.token, id: commandID("release")) }
  }

  // MARK: Mail

  private func message(_ workload: inout Workload) -> OutgoingMessage {
    let known = knowledge.withLock { $0.messages }
    return OutgoingMessage(
      to: workload.chance(30) ? .everyone : .agent(AgentID(simulated: workload.pick(Workload.workers))),
      .int(Int64(workload.below(1_000))),
      replyTo: !known.isEmpty && workload.chance(30) ? workload.pick(known) : nil,
      replyWithinMilliseconds: workload.chance(30) ? workload.pick([1, 500, 2_000, 60_000, 3_600_000]) : nil)
  }

  func sendMail(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    let messages = (0..<(workload.chance(80) ? 1 : 3)).map { _ in message(&workload) }
    let outcome = await submit(.message(.send(messages)), &workload)
    if case .message(.sent(let ids, _))? = outcome?.result { for id in ids { learn(id) } }
  }

  /// Reads mail and deals with it, or dies before.
  func readMail(_ dice: SplitMix64) async {
    var workload = Workload(random: dice)
    let id = workload.commandID()
    let (limit, visibility) = (1 + workload.below(4), Int64(workload.pick([100, 500, 2_000])))
    let known = knowledge.withLock { $0.messages }
    let replyTo = !known.isEmpty && workload.chance(25) ? workload.pick(known) : nil
    let wait = Duration.milliseconds(workload.chance(30) ? workload.below(800) : 0)
    var messages: [Message] = []
    for _ in 0..<3 {
      do {
        messages = try await link.receive(
          limit, visibilityMilliseconds: visibility, replyTo: replyTo, waiting: wait, as: name, via: nil, id: id,
          clock: clock)
        break
      } catch {
        await clock.pass(workload.below(300))
      }
    }
    for message in messages { learn(message.id) }
    await clock.pass(workload.chance(30) ? Int(visibility) + workload.below(500) : workload.below(80))
    guard !messages.isEmpty, workload.chance(65) else { return }
    await submit(.message(.acknowledge(messages.map(\.id))), &workload)
  }
}
