import MoaiCRDT

extension SwarmConnection {
  /// Nil if the key is absent.
  func provenance(of key: StateKey) async throws(SwarmError) -> KeyProvenance? {
    try await inspect(otherwise: nil) { swarm throws(SwarmError) in try await swarm.storedProvenance(of: key) }
  }

  /// Whether the key has the whole answer as a write of its agent, shown or not.
  func holds(_ answer: SyncAnswer, in key: StateKey) async throws(SwarmError) -> Bool {
    try await inspect(otherwise: false) { await $0.hasStored(answer, in: key) }
  }

  /// Whether the swarm would recognize a command as a repeat.
  func remembers(_ id: CommandID, by agent: AgentID) async throws(SwarmError) -> Bool {
    try await inspect(otherwise: false) { await $0.hasOutcome(of: id, by: agent) }
  }

  /// A hub runs its own syncs and has no route for these reads, so a remote connection returns `unknown`.
  private func inspect<Value: Sendable>(
    otherwise unknown: Value, _ read: @escaping @Sendable (Swarm) async throws(SwarmError) -> Value
  ) async throws(SwarmError) -> Value {
    try await run(
      SwarmOperation<Value>(
        runLocally: read, request: { RemoteRequest.get() }, decode: { _ in .init(value: unknown) }, timeout: .zero,
        isCancellable: false))
  }
}

extension Swarm {
  fileprivate func storedProvenance(of key: StateKey) async throws(SwarmError) -> KeyProvenance? {
    guard let slot = liveSlot(of: key) else { return nil }
    let header = machine.core.state.keys[slot].record.header
    let revision = machine.core.state.keys[slot].revision
    var provenance = KeyProvenance(type: header.type, strategy: header.strategy, createdAt: header.createdAt)
    do throws(JournalError) {
      let stored = try await journal.read(after: revision - 1, entryLimit: 1, byteLimit: .max)
      if let payload = stored.first?.payload, let entry = try? Entry(decoding: payload), entry.via == .coordinator {
        provenance.lastSyncCommand = entry.id
      }
    } catch {
      guard case .trimmed = error else { throw SwarmError(error) }
    }
    return provenance
  }

  fileprivate func hasStored(_ answer: SyncAnswer, in key: StateKey) -> Bool {
    guard let slot = liveSlot(of: key), let agent = machine.core.agents.number(of: answer.agent) else { return false }
    let record = machine.core.state.keys[slot].record
    if case .counter(let counter) = record.contents {
      guard let share = counter.shares[agent] else { return false }
      return answer.response.share == share || answer.response.content == .value(.int(share))
    }
    guard case .value(let value) = answer.response.content, let whole = WholeValue(value, as: record.header.type)
    else { return false }
    let lacking = whole.operations { part in record.writes(of: part).first { $0.value.agent == agent }?.value.value }
    return lacking.isEmpty
  }

  fileprivate func hasOutcome(of id: CommandID, by agent: AgentID) -> Bool {
    machine.core.outcome(of: id, by: agent, requestHash: 0) != nil
  }

  private func liveSlot(of key: StateKey) -> Int? {
    guard let slot = machine.core.state.keys.slot(of: key) else { return nil }
    return machine.core.state.keys[slot].record.isDeleted ? nil : slot
  }
}
