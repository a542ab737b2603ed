import MoaiCRDT

extension ProposalReader {
  /// Resolves the values of proposals that have timed out. It writes nothing.
  ///
  ///     let total = try await swarm.proposals.resolve([first, second], as: .counter, waiting: .seconds(5))
  ///
  /// A proposal's value is the whole value that its approval would write, or its body if it has no writes. Each value is
  /// a version by its author, and later proposals are newer.
  ///
  /// - Parameters:
  ///   - proposals: proposals about the same key, in any order.
  ///   - type: how the strategy `crdt` combines the values. Nil infers it from them.
  ///   - resolver: combines the values.
  ///   - limit: how long to wait for each proposal's decision.
  /// - Throws: `.invalid` if a proposal has not timed out or has no single value, or if the resolver refuses the values.
  public func resolve(
    _ proposals: [ProposalID], as type: CRDTType? = nil,
    using resolver: ConflictResolver = ConflictResolver(strategy: .crdt), waiting limit: Duration = .zero
  ) async throws(SwarmError) -> Resolution {
    do {
      var versions: [StateVersion] = []
      var newest = Timestamp(milliseconds: 0)
      for id in Set(proposals).sorted(by: { $0.revision < $1.revision }) {
        let proposal = try await timedOut(id, waiting: limit)
        let (key, value) = try await proposedValue(of: proposal)
        newest = max(Timestamp(milliseconds: proposal.record.openedAt), newest.successor)
        versions.append(
          try StateVersion(
            key: key, value: value, version: id.revision, timestamp: newest, agent: proposal.record.author.name,
            crdtType: type, limits: resolver.limits))
      }
      return try resolver.resolve(versions)
    } catch {
      throw error as? SwarmError ?? .invalid(field: "/proposals", "\(error)")
    }
  }

  private func timedOut(_ id: ProposalID, waiting limit: Duration) async throws(SwarmError) -> ProposalStatus {
    guard let proposal = try await status(of: id, waiting: limit) else { throw .refused(.consensus(.unknown(id))) }
    guard let decision = proposal.decision else {
      throw .invalid(field: "/proposals", "proposal \(id) is still open; wait for its decision")
    }
    guard decision == .timeout else {
      throw .invalid(field: "/proposals", "proposal \(id) was \(decision); resolve only proposals that timed out")
    }
    return proposal
  }

  /// Reads the writes from their JSON, which is the only form that a hub sends.
  private func proposedValue(of proposal: ProposalStatus) async throws -> (StateKey, StateValue) {
    let specification = proposal.record.specification
    guard let writes = proposal.onApproval.arrayValue, let write = writes.first else {
      return (try specification.subject?.key ?? StateKey(checking: "proposal"), specification.body)
    }
    let noValue = SwarmError.invalid(
      field: "/proposals",
      "proposal \(proposal.id) must write one whole value, or have its value as its body and no writes")
    guard writes.count == 1, let json = write["ops"] else { throw noValue }
    let fields = try WireObject(answer: write)
    let key = try fields.key()
    let operations = try StateOperation.list(json: json, at: fields.place, allowsShares: true)
    switch operations.last {
    case .assign(let value)?: return (key, value)
    case .share(let share)?: return (key, .int(share))
    default: break
    }
    guard let type = try fields.choice("value_of", of: CRDTType.self) else { throw noValue }
    // A whole value is stored as its difference from the value at its base.
    var value: StateValue = type == .counter ? .int(0) : type == .set ? .array([]) : .object(.empty)
    if let base = (write["base"] ?? write["if_revision"])?.intValue, base > 0 {
      value = try await connection.reading(of: key, at: .revision(base))?.value ?? value
    }
    guard let whole = operations.isEmpty ? value : StateValue.applying(operations, to: value) else { throw noValue }
    return (key, whole)
  }
}
