package import MoaiCRDT

/// What a plain write without a base would replace. The MCP tools report it, because a model rarely knows.
package struct PlainOverwrites: Sendable {
  package struct Replaced: Sendable {
    /// Nil for a register.
    package let field: UTF8String?
    /// Nil if the author's own last write was merged with changes that it had not seen.
    package let agent: AgentID?
    package let revision: Revision
  }

  /// The key's version at the time of the look, or 0 if it was absent.
  package let version: Int64
  package let parts: [Replaced]

  /// The other agents' writes, each once, in the form of a response's `overwrote` field.
  package var overwrote: StateValue {
    var writes: [Overwritten] = []
    for part in parts where writes.count < Overwritten.limit {
      guard let agent = part.agent else { continue }
      let write = Overwritten(agent: agent, revision: part.revision)
      if !writes.contains(write) { writes.append(write) }
    }
    return .array(writes.map(\.json))
  }
}

extension Swarm {
  /// Whether the key is absent, or a map or register without siblings.
  package func canMerge(_ key: StateKey) -> Bool {
    let snapshot = step { $0.snapshot(of: key) }
    guard snapshot.type != .counter, snapshot.type != .set else { return false }
    return snapshot.record?.siblings(snapshot.agents) == nil
  }

  package func isRegister(_ key: StateKey) -> Bool { step { $0.snapshot(of: key) }.type == .register }

  /// The places where a conditional plain write would lose or revert what its author may not have seen (rule §4.15).
  ///
  /// - Parameter change: returns the value that the write leaves.
  package nonisolated func unseenLosses(
    in key: StateKey, ifRevision revision: Revision, by author: AgentID, _ change: @Sendable (StateValue) -> StateValue?
  ) async throws(SwarmError) -> [String] {
    let versions = versionsWithoutReplay(of: await step { $0.snapshot(of: key) })
    let snapshot = versions.snapshot
    guard snapshot.revision == revision, snapshot.type == .map || snapshot.type == .register,
      let value = versions.currentValue(), let base = try await versions.ambiguity(of: value, at: revision, for: author)
    else { return [] }
    let written = change(value)
    return await MergeLane.run(for: epoch, bytes: snapshot.size) {
      DocumentPatch(from: written, to: base.restoringUnseenParts(in: written)).changes.map(\.place)
    }
  }

  /// The parts with other agents' changes that the operations would replace or remove.
  ///
  /// - Parameter operations: for a whole value, one assignment.
  package func overwrites(by operations: [StateOperation], of key: StateKey, as author: AgentID) async
    -> PlainOverwrites
  {
    let snapshot = step { $0.snapshot(of: key) }
    guard let record = snapshot.record else { return PlainOverwrites(version: 0, parts: []) }
    var operations = operations
    if record.header.type == .map, operations.count == 1, case .assign(.object(let object)) = operations[0] {
      operations = object.fields.map { .put(field: $0.name, $0.value) }
    }
    let versions = versionsWithoutReplay(of: snapshot)
    func replaced(by operation: StateOperation) async -> PlainOverwrites.Replaced? {
      guard operation.type == record.header.type, operation.type != .set, let part = operation.part,
        let shown = record.writes(of: part).shown(snapshot.agents), part.operation(showing: shown.value) != operation
      else { return nil }
      let field: UTF8String? = if case .field(let name) = part { name } else { nil }
      guard snapshot.agents[shown.agent] == author else {
        return .init(field: field, agent: snapshot.agents[shown.agent], revision: shown.entered)
      }
      // A write of the same value does not make its author the owner.
      let writer = snapshot.agents[record.header.agent]
      if part == .whole, writer != author { return .init(field: nil, agent: writer, revision: snapshot.revision) }
      guard let write = try? await versions.link(at: shown.entered)?.write, !write.sentStoredValue
      else { return nil }
      return .init(field: field, agent: nil, revision: shown.entered)
    }
    var parts: [PlainOverwrites.Replaced] = []
    for operation in operations { if let part = await replaced(by: operation) { parts.append(part) } }
    return PlainOverwrites(version: record.header.version, parts: parts)
  }
}
