import MoaiCRDT

/// An entry's writes to keys with a schema, and a private copy of those keys to try them on (rule §4.19).
///
/// It runs off the swarm's actor. It applies the writes with the code that the entry will use, so every kind of write
/// gets the value that it will really leave.
struct WriteRehearsal: Sendable {
  private let premises: [SchemaVerdict.Premise]
  private let writes: [KeyWrite]
  private let author: AgentID
  private let table: StateTable
  private let agents: Agents
  private let settings: SwarmSettings
  private let epoch: Epoch
  private let revision: Revision
  private let timestamp: Timestamp

  /// The bytes of the stored values.
  let size: Int

  init(_ entry: Entry, in state: SwarmState) {
    settings = state.settings.settings
    premises = state.state.premises(of: entry.writes, settings: settings)
    let keys = Set(premises.map(\.key))
    var table = StateTable()
    var size = 0
    for premise in premises {
      guard let slot = state.state.liveSlot(of: premise.key) else { continue }
      let row = state.state.keys[slot]
      _ = table.keys.insert(row.record, id: premise.key, revision: row.revision)
      size += row.record.viewSize
    }
    writes = entry.writes.filter { keys.contains($0.key) }
    author = entry.author
    self.table = table
    self.size = size
    agents = state.agents
    epoch = state.epoch
    revision = state.revision + 1
    timestamp = state.nextTimestamp
  }

  /// The verdicts, of which at most one has violations. There are none if another rule refuses the writes.
  func verdicts(_ valid: ValidValues = ValidValues()) async -> [SchemaVerdict] {
    var verdicts: [SchemaVerdict] = []
    var isRefused = false
    for (premise, value, bytes) in await MergeLane.run(bytes: size, { values() }) {
      let schema = isRefused ? nil : settings.policy(for: premise.key)?.schema
      let violations = await MergeLane.run(bytes: bytes) {
        schema.map { $0.violations(of: value, besideValid: valid.value(of: premise.key, meeting: $0), bytes: bytes) }
          ?? []
      }
      if let schema, violations.isEmpty { valid.note(value, of: premise.key, meeting: schema, bytes: bytes) }
      verdicts.append(SchemaVerdict(premise: premise, violations: violations))
      isRefused = isRefused || !violations.isEmpty
    }
    return verdicts
  }

  /// The values that the writes leave in the keys that they touch, with their sizes.
  private func values() -> [(SchemaVerdict.Premise, StateValue, Int)] {
    var table = table
    var agents = agents
    var transaction = Transaction(
      epoch: epoch, revision: revision, timestamp: timestamp, author: agents.index(of: author), authorName: author)
    transaction.followsCorrectedRules = true
    transaction.reportsAllLosses = true
    guard (try? table.applyIgnoringSchemas(writes, in: &transaction, settings: settings, agents: agents)) != nil else {
      return []
    }
    let touched = Set(transaction.touchedKeys)
    return premises.compactMap { premise in
      guard let slot = table.liveSlot(of: premise.key), touched.contains(slot) else { return nil }
      return (premise, table.keys[slot].record.view(agents), table.keys[slot].record.viewSize)
    }
  }
}

/// Plans a request and prepares its rehearsal. The result is nil if the request needs no entry.
struct RehearsalOperation: LocalOperation {
  private let request: Request
  private let id: CommandID
  private let hash: UInt64
  private var past = PastValues()

  init(_ request: Request, id: CommandID, hash: UInt64) {
    self.request = request
    self.id = id
    self.hash = hash
  }

  var agent: AgentID? { request.author }

  mutating func step(_ event: OperationEvent, in swarm: inout SwarmMachine) throws(SwarmError) -> OperationStep<
    WriteRehearsal?
  > {
    switch try swarm.admit(request, id, hash, &past) {
    case .known: .done(nil)
    case .new(let entry): .done(WriteRehearsal(entry, in: swarm.core))
    case .incomplete: .read
    }
  }

  mutating func read(_ journal: ReplayableJournal) async throws(SwarmError) { try await past.read(journal) }
}
