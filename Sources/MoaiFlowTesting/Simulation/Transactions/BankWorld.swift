import MoaiCRDT
import MoaiFlow
import Synchronization

/// A run about transactions. Three clerks move money between accounts, at once or on a person's approval, while the
/// faults of the ``SimulatedWorld`` hit their connections, the hubs and the disk.
///
/// Each transfer moves one unit, so balances often return to a value that a delayed request has read.
final class BankWorld: Sendable {
  private struct Account: Codable {
    var balance = 0
  }

  private struct Clerk: Sendable {
    let agent: AgentID
    let link: SimulatedLink
  }

  private static let accounts = ["bank/a", "bank/b", "bank/c"]
  private static let opening = Dictionary(uniqueKeysWithValues: accounts.map { ($0, 3) })
  private static let ledger = "bank/ledger"
  /// How often a clerk sends one command before it gives up.
  private static let sendLimit = 6

  private let world: SimulatedWorld
  private let clerks: [Clerk]
  private let history = Mutex(BankHistory())

  init(_ world: SimulatedWorld, seed: UInt64) {
    self.world = world
    var random = SplitMix64(seed: seed ^ 0xBA2C)
    clerks = Workload.agents.prefix(3).map { name in
      Clerk(
        agent: AgentID(simulated: name),
        link: SimulatedLink(hosts: world.hosts, courier: world.courier, seed: random.next()))
    }
  }

  func begin() async {
    for host in world.hosts { await host.start() }
    let writes = Self.accounts.map { name in
      let value: StateValue = ["balance": StateValue(Self.opening[name] ?? 0)]
      return WriteRequest(StateKey(simulated: name), document: DocumentWrite(.value(value)))
    }
    for clerk in clerks {
      _ = try? await clerk.link.perform(Request(author: clerk.agent, body: .write(writes)))
    }
  }

  func perform(_ step: SimulationPlan.Step) async {
    var dice = SplitMix64(seed: step.seed)
    let clerk = clerks[dice.below(clerks.count)]
    switch step.kind {
    case .editCopy: await transfer(step.number, by: clerk, dice)
    case .reopenCopy, .fullSync: await transferOnApproval(step.number, by: clerk, dice)
    case .cutLink, .badNetwork:
      let cutsAnswers = step.kind == .cutLink
      clerk.link.change { conditions in
        conditions.answersAreCut = cutsAnswers
        conditions.lossPercent = dice.below(30)
        conditions.duplicationPercent = dice.below(100)
        conditions.longestDelay = [20, 200][dice.below(2)]
      }
      await world.clock.pass(dice.below(cutsAnswers ? 1_000 : 4_000))
      clerk.link.heal()
    // A restore takes back commits that were reported, and a jump of the clock can make the swarm forget their IDs.
    case .restoreBackup, .clockJump: break
    default: await world.perform(step)
    }
  }

  /// Reads all accounts, so that one of them is checked without being written.
  private func move(_ number: Int, in transaction: inout StateTransaction, _ dice: SplitMix64) async throws {
    var dice = dice
    let first = dice.below(Self.accounts.count)
    let from = Self.accounts[first]
    let to = Self.accounts[(first + 1 + dice.below(2)) % Self.accounts.count]
    var seen: [String: Int] = [:]
    for account in Self.accounts {
      seen[account] = try await transaction.read(account, path: dice.below(2) == 0 ? "/balance" : "")
        .flatMap { $0.intValue ?? $0["balance"]?.intValue }.map(Int.init)
    }
    if seen.values.reduce(0, +) != Self.opening.values.reduce(0, +) {
      world.log.violation("§4.20", "transfer \(number) has read balances that never existed together")
    }
    try await transaction.edit(from, initial: Account()) { $0.balance -= 1 }
    try transaction.increment(to, path: "/balance")
    let transfer = BankHistory.Transfer(number: number, from: from, to: to, seen: seen)
    try transaction.append(try StateValue(encoding: transfer), to: Self.ledger)
  }

  private func runner(for clerk: Clerk, _ dice: SplitMix64) -> TransactionRunner {
    TransactionRunner(clerk.link, attempts: 8) { [clock = world.clock] failures in
      var dice = dice
      await clock.pass(dice.below(50 * failures))
    }
  }

  private func transfer(_ number: Int, by clerk: Clerk, _ dice: SplitMix64) async {
    var ids = dice
    do {
      try await runner(for: clerk, dice).run {
        try await move(number, in: &$0, dice)
      } commit: { _, change in
        let request = Request(author: clerk.agent, id: CommandID(using: &ids), body: .write(change))
        let outcome = try await resending { try await clerk.link.perform(request) }
        if case .refused(let refusal) = outcome.result { throw SwarmError.refused(refusal) }
      }
      history.withLock { _ = $0.committed.insert(number) }
    } catch SwarmError.refused(.document(.checkFailed)) {
      history.withLock { _ = $0.refused.insert(number) }
    } catch {
      world.log.note(event: "transfer \(number) ended with \(error)")
    }
  }

  private func transferOnApproval(_ number: Int, by clerk: Clerk, _ dice: SplitMix64) async {
    var dice = dice
    let askID = CommandID(using: &dice)
    let answerID = CommandID(using: &dice)
    let asker = QuestionDesk(connection: clerk.link, agent: clerk.agent)
    let person = QuestionDesk(connection: clerks[dice.below(clerks.count)].link, agent: AgentID(simulated: "pat"))
    do {
      let change = try await runner(for: clerk, dice).run {
        try await move(number, in: &$0, dice)
      } commit: { _, change in
        change
      }
      let question = Question("Transfer?", choices: ["yes", "no"])
      let asked = try await resending { try await asker.ask(question, onAnswer: ["yes": change], id: askID) }
      await world.clock.pass(dice.below(100))
      let isApplied = try await resending { try await person.answer(asked.id, "yes", id: answerID) }.end?.isApplied
      history.withLock { history in
        _ = isApplied == true ? history.committed.insert(number) : history.refused.insert(number)
      }
    } catch {
      world.log.note(event: "transfer \(number) ended with \(error)")
    }
  }

  /// Repeats a command until it has an outcome, as a client's transport does.
  private func resending<Result>(_ send: () async throws -> Result) async throws -> Result {
    for _ in 1..<Self.sendLimit {
      do { return try await send() } catch SwarmError.outcomeUnknown { continue }
    }
    return try await send()
  }

  /// Ends all faults, and judges the ledger.
  func finish() async {
    if !(await world.courier.settle(within: 120_000)) { world.log.violation("simulation", "a step does not end") }
    for clerk in clerks { clerk.link.heal() }
    world.disk.forgetFaults()
    for host in world.hosts { await host.restartIfStopped() }
    for host in world.hosts { try? await host.running?.swarm.tickIfDue(now: world.disk.time.now) }
    await world.clock.pass(5_000)
    do {
      let state = SimulatedStateAccess(connection: clerks[0].link, coordinator: world.coordinator)
      var closing: [String: Int] = [:]
      for account in Self.accounts {
        closing[account] = try await state.read(account)?.value.decoded(as: Account.self).balance
      }
      let ledger = try await state.read(Self.ledger)?.value.decoded(as: [BankHistory.Transfer].self) ?? []
      world.log.note(event: "\(ledger.count) transfers were committed")
      for fault in history.withLock({ $0 }).faults(of: ledger, from: Self.opening, to: closing) {
        world.log.violation("§4.20", fault)
      }
    } catch {
      world.log.violation("§4.20", "the accounts cannot be read: \(error)")
    }
    for host in world.hosts { await host.shutDown() }
  }
}
