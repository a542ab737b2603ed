import MoaiCRDT
import MoaiFlow

/// Keeps the ledgers of `--budget` and `--task-budget` in the swarm, where they hold across runners and crashes.
///
/// Each ledger is one key that is replaced conditionally. A bounded counter would not do, because it could not show whether
/// waiting for another agent's reservation is worthwhile.
struct SharedBudget: Sendable {
  struct Reservation: Sendable {
    let amount: Amount
    fileprivate let task: TaskID?
  }

  /// The run's ledger, and the task's if it has a budget.
  private typealias Ledgers = (run: BudgetLedger, task: BudgetLedger)

  let key: String
  let unit: Amount.Unit
  private let limit: Int64
  private let taskLimit: Int64?
  /// The first reservation of a turn. It is small, because a crash loses it.
  private let share: Int64
  private let state: RunnerState

  /// Nil if there is no budget.
  init?(_ settings: RunnerSettings, ledger: String, in state: RunnerState) {
    guard let unit = (settings.agents.budget ?? settings.agents.taskBudget)?.unit else { return nil }
    self.unit = unit
    self.state = state
    (limit, taskLimit) = (settings.agents.budget?.value ?? Amount.largest, settings.agents.taskBudget?.value)
    share = taskLimit ?? max(1, limit / Int64(4 * settings.jobs))
    key = SharedBudget.key(of: ledger, in: unit)
  }

  static func key(of ledger: String, in unit: Amount.Unit) -> String { "runner/budget/\(unit.rawValue)/\(ledger)" }

  private func key(of task: TaskID) -> String { "runner/task-budget/\(unit.rawValue)/\(task)" }

  func ledger(stop: StopSignal) async throws -> BudgetLedger { try await read(key, stop: stop).ledger }

  func isAvailable(in ledger: BudgetLedger) -> Bool { ledger.available(of: limit) > 0 }

  /// Such as "$7.31 of $20.00".
  func text(of ledger: BudgetLedger) -> String {
    "\(Amount(ledger.used, unit))" + (limit == Amount.largest ? "" : " of \(Amount(max(limit, ledger.raisedTo), unit))")
  }

  /// The line about the budget at the start of a run.
  func introduction(_ ledger: BudgetLedger) -> String {
    let limits = [
      limit == Amount.largest ? nil : "\(Amount(max(limit, ledger.raisedTo), unit)) in total",
      taskLimit.map { "\(Amount($0, unit)) for each task" },
    ]
    let text = "Budget: \(limits.compactMap(\.self).joined(separator: ", and "))."
    guard ledger.used > 0, limit != Amount.largest else { return text }
    return "\(text) \(Amount(ledger.used, unit)) is already used. To reset that: moai-flow state delete \(key)"
  }

  /// Waits while only the reservations of running agents are in the way.
  ///
  /// - Parameter continuation: how often this turn has reached its cap. Each time doubles the reservation.
  /// - Throws: ``AttemptAborted`` if the run's or the task's budget is used up.
  func reserve(for task: TaskID?, continuation: Int, by agent: AgentID, stop: StopSignal) async throws -> Reservation {
    let task = taskLimit == nil ? nil : task
    let wanted = (0..<min(continuation, 50)).reduce(share) { amount, _ in min(amount * 2, Amount.largest) }
    while true {
      try stop.throwIfRaised()
      let (amount, isTaskOver) = try await update(task, by: agent, stop: stop) { ledgers -> (Int64, Bool) in
        let taskRoom = task == nil ? wanted : ledgers.task.available(of: taskLimit ?? 0)
        let amount = min(wanted, taskRoom, ledgers.run.available(of: limit))
        if amount > 0 {
          ledgers.run.reserve(amount, for: agent.description)
          ledgers.task.reserve(amount, for: "attempt")
        } else if taskRoom == 0 {
          // The task fails for good. If a person retries it, it gets a new budget.
          ledgers.task = BudgetLedger()
        }
        return (amount, taskRoom == 0)
      }
      if amount > 0 { return Reservation(amount: Amount(amount, unit), task: task) }
      if isTaskOver {
        let reason = "the task has used up its budget of \(Amount(taskLimit ?? 0, unit))"
        throw AttemptAborted(outcome: .failed(reason, mayRetry: false))
      }
      if try await isUsedUp(by: agent, stop: stop) { throw AttemptAborted(outcome: .outOfBudget) }
      try await Task.sleep(for: .milliseconds(250))
    }
  }

  func settle(_ reservation: Reservation, usage: Usage, by agent: AgentID, stop: StopSignal) async throws {
    try await update(reservation.task, by: agent, stop: stop) { ledgers in
      ledgers.run.settle(reservation.amount.value, cost: usage[unit], for: agent.description)
      ledgers.task.settle(reservation.amount.value, cost: usage[unit], for: "attempt")
    }
  }

  /// Whether nothing is available, and no running agent can return a part of its reservation.
  func isUsedUp(by agent: AgentID, stop: StopSignal) async throws -> Bool {
    var gone: [String] = []
    for holder in try await ledger(stop: stop).holds.keys {
      let status = try await retryingHub(stop) { _ in
        try await HeartbeatMonitor(connection: state.reader.connection).status(of: holder)
      }
      if status == nil || status?.failure != nil || holder == agent.description { gone.append(holder) }
    }
    return try await update(nil, by: agent, stop: stop) { ledgers in
      for holder in gone { ledgers.run.abandon(holder) }
      return ledgers.run.holds.isEmpty && !isAvailable(in: ledgers.run)
    }
  }

  /// Asks a person for as much again as `--budget`. Returns whether the run may continue.
  func askForMore(with desk: PersonDesk) async throws -> Bool {
    let before = try await ledger(stop: desk.stop)
    let text =
      "The run has spent \(text(of: before)), and its work is saved. Continue with \(Amount(limit, unit)) more?"
    let answer = try await desk.ask(text, choices: ["yes", "no"]) { isAvailable(in: try await ledger(stop: desk.stop)) }
    return try await update(nil, by: desk.agent, stop: desk.stop) { ledgers in
      // Each runner asks, but the answers to questions about the same shortage count once.
      if answer == "yes", ledgers.run.raisedTo == before.raisedTo {
        ledgers.run.raisedTo = before.used + limit
      }
      return isAvailable(in: ledgers.run)
    }
  }

  /// Deletes a ledger that is no longer needed.
  ///
  /// - Parameter task: nil for the run's ledger.
  func close(_ task: TaskID?, by agent: AgentID) async {
    guard task == nil || taskLimit != nil else { return }
    await state.discard(task.map(key(of:)) ?? key, by: agent)
  }

  private func read(_ key: String, stop: StopSignal) async throws -> (ledger: BudgetLedger, revision: Revision) {
    let reading = try await state.waiting(until: stop).read(key, as: BudgetLedger.form)
    return (reading.record ?? BudgetLedger(), reading.revision)
  }

  /// Changes both ledgers in one entry.
  @discardableResult
  private func update<Result>(
    _ task: TaskID?, by agent: AgentID, stop: StopSignal, _ change: (inout Ledgers) -> Result
  ) async throws -> Result {
    let keys = [key] + (task.map { [key(of: $0)] } ?? [])
    for _ in 0..<RunnerState.raceLimit {
      var old: [(ledger: BudgetLedger, revision: Revision)] = []
      for key in keys { old.append(try await read(key, stop: stop)) }
      var ledgers: Ledgers = (old[0].ledger, task == nil ? BudgetLedger() : old[1].ledger)
      let result = change(&ledgers)
      let new = [ledgers.run, ledgers.task]
      let writes = keys.indices.filter { new[$0] != old[$0].ledger }.map {
        (keys[$0], BudgetLedger.form.json(of: new[$0]), old[$0].revision)
      }
      guard !writes.isEmpty else { return result }
      if try await state.waiting(until: stop).write(writes, by: agent) { return result }
    }
    throw AttemptAborted(outcome: .halted("cannot update \(key), because another agent keeps changing it"))
  }
}
