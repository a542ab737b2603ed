import MoaiCRDT

/// The records and names of departed agents that a swarm can remove (rule §7.8). A sweep needs trimmed history.
///
/// A name goes in two steps. One sweep marks it as unused. A later sweep removes it once the horizon has passed that
/// mark, so no readable history uses its number, and a new agent can have that number.
struct AgentSweep: Sendable {
  /// Agents that left before the horizon, and at least seven days ago.
  fileprivate var departed: [AgentID] = []
  fileprivate var newlyUnused: [AgentIndex] = []
  fileprivate var forgotten: [AgentIndex] = []

  var isEmpty: Bool { departed.isEmpty && newlyUnused.isEmpty && forgotten.isEmpty }
}

extension SwarmState {
  /// O(agents + parts of keys).
  func agentSweep(at time: Int64) -> AgentSweep {
    var sweep = AgentSweep()
    for slot in roster.rows.slots {
      let row = roster.rows[slot]
      let agent = roster.rows.id(of: slot)
      guard !row.record.isRegistered, row.revision <= horizon.revision, mail.boxes[agent] == nil,
        time - row.record.registeredAt >= SwarmState.departedMailMilliseconds
      else { continue }
      sweep.departed.append(agent)
    }
    let used = storedAuthors
    // The fingerprints of spent commands include their author's number.
    let safeUpTo = min(horizon.revision, (remembered.spent.batches.keys.min() ?? .max) - 1)
    for (agent, number) in agents.numbers where !used.contains(number) && !remembered.hasCommands(of: number) {
      guard roster[agent] == nil, number % AgentIndex(Agents.widestGap) != 0 else { continue }
      guard let since = agents.unusedSince[number] else {
        sweep.newlyUnused.append(number)
        continue
      }
      if since <= safeUpTo { sweep.forgotten.append(number) }
    }
    return sweep
  }

  mutating func apply(_ sweep: AgentSweep) {
    roster.forget(sweep.departed.sorted())
    for number in sweep.newlyUnused { agents.mark(number, unusedSince: revision) }
    for number in sweep.forgotten.sorted() { agents.remove(number) }
  }

  /// The numbers that the records of keys and replicas contain.
  private var storedAuthors: Set<AgentIndex> {
    var used = Set(replicas.replicas.slots.map { replicas.replicas[$0].record.owner })
    for slot in state.keys.slots {
      let record = state.keys[slot].record
      used.insert(record.header.agent)
      switch record.contents {
      case .deleted: break
      case .register(let writes): used.formUnion(writes.lazy.map(\.value.agent))
      case .parts(let parts): used.formUnion(parts.values.joined().lazy.map(\.value.agent))
      case .counter(let counter):
        used.formUnion(counter.shares.keys)
        used.formUnion(counter.offlineIncrements.map(\.agent))
        if let touch = counter.touch { used.insert(touch.agent) }
      }
    }
    return used
  }
}

extension SwarmMachine {
  private static let agentSweepInterval: Int64 = 3_600_000

  /// Writes an entry if there are agents to forget. Looks at most once an hour.
  mutating func sweepAgents() {
    guard core.horizon.revision > 0, core.agents.numbers.count + core.roster.rows.count > options.fewAgents else {
      return
    }
    if let last = agentsSweptAt, (0..<SwarmMachine.agentSweepInterval).contains(instant.wall - last) { return }
    agentsSweptAt = instant.wall
    guard !core.agentSweep(at: now).isEmpty else { return }
    accept(Entry(author: .journal, id: options.makeCommandID(), requestHash: 0, action: .agentSweep))
  }
}
