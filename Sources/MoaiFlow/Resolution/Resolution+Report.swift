import MoaiCRDT

/// Rule §3.2.
extension Resolution {
  /// The result's metadata, with this resolution's report in place of any earlier one.
  public var metadata: StateObject {
    var metadata = Resolution.withoutReport(resolved.metadata)
    metadata = metadata.setting("resolution_strategy", to: StateValue(rule.name))
    let discarded = discarded
    if !discarded.isEmpty { metadata = metadata.setting("discarded", to: .array(discarded.map(\.json))) }
    if let state = resolved.crdtState {
      metadata = metadata.setting("merged_from_agents", to: .array(state.agents.map(StateValue.string)))
    }
    if let inferredType { metadata = metadata.setting("inferred", to: StateValue(inferredType.rawValue)) }
    if let skew { metadata = metadata.setting("skew_ms", to: .int(skew)) }
    if let resolvedAt { metadata = metadata.setting("resolved_at", to: StateValue(resolvedAt.rfc3339)) }
    return metadata
  }

  private static let reportFields: [UTF8String] = [
    "discarded", "inferred", "resolution_strategy", "resolved_at", "skew_ms",
  ]

  /// `merged_from_agents` stays: it says that a version without `crdt_state` must not be joined again.
  static func withoutReport(_ metadata: StateObject) -> StateObject {
    reportFields.reduce(metadata) { $0.removing($1) }
  }

  /// Fields that describe one input, and would be wrong for a join.
  private static let inputFields = Set(reportFields + ["crdt_type", "merged_from_agents", "vector_clock"])

  /// The metadata that a join takes from its inputs: each field from the newest version that has it.
  ///
  /// A join must be a valid input. If the fields take more than half of the size limit, which leaves room for the
  /// report, the oldest that do not fit are left out.
  static func ownMetadata(of versions: [StateVersion]) -> StateObject {
    let newestFirst = versions.filter { !$0.metadata.isEmpty }.sorted { left, right in
      let order = StateVersion.lwwOrder(left, right)
      return (order != 0 ? order : StateValue.canonicalOrder(.object(left.metadata), .object(right.metadata))) > 0
    }
    guard !newestFirst.isEmpty else { return .empty }
    var taken = inputFields
    var room = ValueLimits.default.encodedBytes / 2
    var fields: [StateObject.Field] = []
    for field in newestFirst.flatMap(\.metadata.fields) where taken.insert(field.name).inserted {
      let size = StateValue.string(field.name).encodedSize + field.value.encodedSize + 2
      guard size <= room else { continue }
      room -= size
      fields.append(field)
    }
    return StateObject(ascending: fields.sorted { $0.name < $1.name })
  }

  /// The milliseconds by which the winner is newer than all other versions, if that exceeds the resolver's
  /// ``ConflictResolver/driftBound``. An agent whose clock runs fast wins every time, and this reveals it.
  public var skew: Int64? {
    let chosen: Timestamp
    let others: [Timestamp]
    switch (strategy, resolved.crdtState) {
    case (.lww, _):
      let winner = resolved
      chosen = winner.timestamp
      others = inputs.filter { !$0.isSameVersion(as: winner) }.map(\.timestamp)
    case (.vector, .vector(let state)):
      chosen = state.elements[0].timestamp
      others = state.siblings.map(\.timestamp)
    case (.crdt, .crdt(let state)) where state.type == .register:
      let newest = state.newest
      chosen = newest.timestamp
      others = state.contributions.filter { $0.agent != newest.agent }.map(\.timestamp)
    default: return nil
    }
    guard let second = others.max() else { return nil }
    let skew = chosen.milliseconds - second.milliseconds
    return skew > driftBound ? skew : nil
  }

  /// The type that the strategy `crdt` has inferred from the values, if no version declared one.
  public var inferredType: CRDTType? {
    guard case .crdt = strategy, case .crdt(let state) = resolved.crdtState, state.declared == nil else { return nil }
    return state.type
  }
}
