import MoaiCRDT

/// A decision about a kept write (rule §4.17).
@nonexhaustive
public enum Settlement: Sendable, Hashable {
  /// Applies the write, with one side winning every conflict that was reported. Its other changes apply in any case.
  case prefer(MergeConflict.Side)
  /// The same with one side for each of the kept write's conflicts, in their order.
  case choose([MergeConflict.Side])
  /// Drops the whole write.
  case discard
}

extension Settlement {
  package static let fields: [JSONSchema.Field] = [
    .text("prefer", of: MergeConflict.Side.allCases.map(\.rawValue)),
    .list("choices", of: JSONForm<MergeConflict.Side>.word.schema), .flag("discard"),
  ]

  package init(fields: WireObject) throws(WireError) {
    let choices = try fields.optional("choices").map { json throws(WireError) in
      try JSONForm.list(JSONForm<MergeConflict.Side>.word).read(json, fields.place.appending("choices"))
    }
    switch (try fields.choice("prefer", of: MergeConflict.Side.self), choices, try fields.flag("discard")) {
    case (let side?, nil, false): self = .prefer(side)
    case (nil, let sides?, false): self = .choose(sides)
    case (nil, nil, true): self = .discard
    default: throw WireError(fields.place, "must have exactly one of the fields prefer, choices and discard")
    }
  }

  fileprivate var wireFields: WireFields {
    switch self {
    case .prefer(let side): WireFields(["prefer": StateValue(side.rawValue)])
    case .choose(let sides): WireFields(["choices": .array(sides.map { StateValue($0.rawValue) })])
    case .discard: WireFields(["discard": true])
    }
  }
}

extension StateSynchronizer {
  /// Settles a refused write without sending it again. The result is a write by this agent.
  ///
  /// A choice covers only the conflicts that were reported. If a part that you would replace has changed again, the
  /// settlement is refused, and the write is kept under a new ID.
  ///
  /// - Returns: one result for each write of the kept request, or none after ``Settlement/discard``.
  @discardableResult
  public func settle(
    _ conflict: Revision, _ settlement: Settlement, id: CommandID? = nil
  ) async throws(SwarmError) -> [KeyResult] {
    guard case .state(let state) = try await outcome(settling: conflict, settlement, id: id).accepted() else {
      connection.mismatch()
    }
    return state.keys
  }

  package func outcome(
    settling conflict: Revision, _ settlement: Settlement, id: CommandID?
  ) async throws(SwarmError) -> Outcome {
    // The form identifies a retry, because the kept write is gone by then.
    let request = Request(
      author: agent, via: via, id: id, form: "settle \(conflict) \(settlement.wireFields.json)", body: .write([]))
    let operation = SwarmOperation<Outcome>(
      runLocally: { swarm throws(SwarmError) in try await swarm.settle(conflict, settlement, request) },
      request: { RemoteRequest.post("conflicts", "\(conflict)", "settle", by: agent, settlement.wireFields).with(id) },
      decode: { .init(value: try Outcome(batch: $0)) }, timeout: .zero, isCancellable: false)
    return try await connection.run(operation)
  }
}

extension Swarm {
  fileprivate nonisolated func settle(
    _ conflict: Revision, _ settlement: Settlement, _ request: Request
  ) async throws(SwarmError) -> Outcome {
    let id = request.id ?? options.makeCommandID()
    guard let record = try await keptRecord(conflict) else {
      let first = ReadOperation { $0.core.outcome(of: id, by: request.author, requestHash: request.hash()) }
      return try await drive(first) ?? Outcome(revision: 0, result: .refused(.document(.unknownConflict(conflict))))
    }
    var job = DocumentJob(writes: [], command: nil, origin: .settlement(.init(id: conflict)))
    if settlement != .discard {
      let kept = try await self.request(in: record)
      // A lease fences only its holder. Another agent settles with its own authority.
      let lease = request.author == record.author ? kept.lease : nil
      let settling = DocumentJob.Settling(
        id: conflict, sights: kept.sights, choices: try settlement.choices(for: kept.conflicts))
      job = DocumentJob(writes: kept.writes, command: lease.map { .write($0, []) }, origin: .settlement(settling))
    }
    return try await perform(job, for: request, id: id, readsBack: false).outcome
  }
}

extension Settlement {
  fileprivate func choices(for conflicts: [MergeConflict]) throws(SwarmError) -> [MergeConflict: MergeConflict.Side] {
    var sides: [MergeConflict.Side] = []
    if case .prefer(let side) = self { sides = conflicts.map { _ in side } }
    if case .choose(let chosen) = self { sides = chosen }
    guard sides.count == conflicts.count else {
      throw .invalid(
        field: "/choices", "must have one choice for each conflict, which is \(conflicts.count), not \(sides.count)")
    }
    // Two conflicts can be equal but for their position. The stored side then wins if either choice says so.
    var choices = Dictionary(zip(conflicts.map(\.withoutPosition), sides)) { $0 == .stored ? $0 : $1 }
    // Giving up a change replaces nothing, so that choice holds even if the stored part changes again.
    for (conflict, side) in zip(conflicts, sides) where side == .stored { choices[conflict.ownChange] = .stored }
    return choices
  }
}
