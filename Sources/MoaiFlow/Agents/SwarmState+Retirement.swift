import MoaiCRDT

extension AgentProfile {
  /// The metadata of an agent that lives only as long as one session, such as a coding agent's.
  ///
  /// When such an agent leaves or fails, the tasks that are assigned to it become available to all agents (rule §7.8).
  package static let ephemeralMetadata = StateObject.empty.setting("ephemeral", to: true)

  package var isEphemeral: Bool { metadata["ephemeral"] == true }
}

extension SwarmState {
  /// How long the mailbox of an agent that has left is kept, in case the agent returns: seven days.
  package static let departedMailMilliseconds: Int64 = 7 * 86_400_000

  /// Applies a command about an agent, with its consequences for tasks, reservations and messages.
  mutating func apply(
    _ command: AgentCommand, by entry: Entry, event: inout AgentEvent?
  ) throws(AgentRefusal) -> AgentOutcome {
    let agent = command.agent
    if entry.retiresAgent {
      // The agent may have returned since a hub wrote the entry.
      guard isDueForRetirement(agent, at: time) else { return .unchanged }
      guard roster[agent] != nil else {
        mail.discardMailbox(of: agent)
        return .unchanged
      }
    }
    let isEphemeral = roster[agent]?.profile.isEphemeral ?? false
    let outcome: AgentOutcome
    (outcome, event) = try roster.apply(command, at: revision, time)
    guard event != nil else { return outcome }
    links = nil
    if let cause = entry.failureCause, let slot = roster.rows.slot(of: agent) {
      let report = FailureReport(of: agent, cause: cause, in: self)
      roster.rows[slot].record.report = report
    }
    returnLeases(after: event)
    if entry.retiresAgent || isEphemeral && entry.rules.contains(.retiresAgents) {
      tasks.unassign(from: agent, at: revision)
    }
    mail.note(event)
    // It may have registered with more than it had.
    tasks.feedsClaims = true
    return outcome
  }

  /// Whether an agent has been failed for long enough to be unregistered, or gone for long enough to lose its mailbox.
  private func isDueForRetirement(_ agent: AgentID, at time: Int64) -> Bool {
    retirementTime(of: agent).map { $0 <= time } ?? false
  }

  private func retirementTime(of agent: AgentID) -> Int64? {
    guard let slot = roster.rows.slot(of: agent) else { return nil }
    let record = roster.rows[slot].record
    guard record.isRegistered else {
      // The record of an agent that has left holds the time at which it left.
      return mail.boxes[agent] == nil ? nil : Deadlines.after(record.registeredAt, SwarmState.departedMailMilliseconds)
    }
    return record.failure.map { Deadlines.after($0.time, settings.settings.limits.retireAfterMilliseconds) }
  }

  /// O(agents).
  func agentsDueForRetirement(at time: Int64) -> [AgentID] {
    retirementCandidates.filter { isDueForRetirement($0, at: time) }
  }

  /// The journal time at which the next agent retires, or `.max`.
  var nextRetirement: Int64 { retirementCandidates.compactMap(retirementTime).min() ?? .max }

  private var retirementCandidates: [AgentID] {
    let failed = roster.failed == 0 ? [] : roster.rows.rows.indices.filter { roster.rows[$0].record.failure != nil }
    // A person who is away sends no heartbeats, and needs the registration to answer questions afterwards.
    let agents = failed.filter { !roster.rows[$0].record.profile.capabilities.contains("person") }
    return agents.map { roster.rows.id(of: $0) } + mail.departed
  }
}

extension SwarmMachine {
  /// The most agents that are retired at once, so that they do not fill the command queue.
  private static let retirementBatch = 100

  /// Writes an entry for each agent that is due for retirement (rule §7.8). Looks at most once a minute.
  mutating func retireAgents() {
    let interval = min(60_000, core.settings.settings.limits.retireAfterMilliseconds)
    if let last = retirementCheckedAt, (0..<interval).contains(instant.wall - last) { return }
    let due = core.agentsDueForRetirement(at: now)
    retirementCheckedAt = due.count > SwarmMachine.retirementBatch ? nil : instant.wall
    for agent in due.prefix(SwarmMachine.retirementBatch) {
      accept(entry(.agent(.unregister(agent))))
    }
  }
}

extension TaskTable {
  /// Clears the assignment of an agent's tasks, except for completed ones. Ready tasks keep their place. O(tasks).
  fileprivate mutating func unassign(from agent: AgentID, at revision: Revision) {
    queue.removeTasks(of: agent)
    let assigned = tasks.filter { $0.value.specification.agent == agent && $0.value.state != .completed }
    for (id, old) in assigned {
      var record = old.unassigned
      record.revision = revision
      tasks[id] = record
      demands.replace(.init(old), with: .init(record))
      dirty.insert(id)
      if record.state == .ready { queue.insert(id, record) }
    }
  }
}
