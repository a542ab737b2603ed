import MoaiCRDT

extension SwarmConnection {
  /// Adds a key policy, or replaces the one with the same pattern, and keeps all other settings.
  ///
  /// The change is atomic, so it never undoes a concurrent one. The policy goes before any with a broader pattern.
  ///
  /// - Parameters:
  ///   - policy: the new policy.
  ///   - refusingDrops: whether to throw `.invalid` instead of dropping rules of the replaced policy.
  public func setPolicy(_ policy: KeyPolicy, refusingDrops: Bool = false) async throws(SwarmError) -> PolicyChange {
    try await run(
      SwarmOperation<PolicyChange>(
        runLocally: { swarm throws(SwarmError) in
          try await swarm.setPolicy(policy, refusingDrops: refusingDrops, by: .operator, via: nil)
        },
        request: {
          RemoteRequest(
            method: .put, path: ["policy"], body: ["policy": policy.json, "refuse_drops": .bool(refusingDrops)])
        },
        decode: { .init(value: try PolicyChange.form.read($0)) }, timeout: .zero, isCancellable: false))
  }
}

extension Swarm {
  /// How often one call reads the settings and tries to replace them, before it fails with `busy`.
  private static let policyAttempts = 64

  package func setPolicy(_ policy: KeyPolicy, refusingDrops: Bool, by author: AgentID, via: AgentID?)
    async throws(SwarmError) -> PolicyChange
  {
    do { _ = try policy.schema.map { schema throws(WireError) in try KeySchema(schema.json) } } catch {
      throw .invalid(field: "/policy/schema\(error.field)", error.problem)
    }
    var change = try await store(policy, refusingDrops: refusingDrops, by: author, via: via)
    try await findMisfits(of: policy, into: &change)
    return change
  }

  private func store(_ policy: KeyPolicy, refusingDrops: Bool, by author: AgentID, via: AgentID?)
    async throws(SwarmError) -> PolicyChange
  {
    for _ in 0..<Swarm.policyAttempts {
      let old = try await settings().settings
      let new = old.setting(policy)
      let dropped = old.policies.first { $0.pattern == policy.pattern }?.rules(absentFrom: policy) ?? []
      if refusingDrops, !dropped.isEmpty {
        throw .invalid(field: "/policy", "would drop \(dropped.joined(separator: ", ")); nothing was changed")
      }
      // In a cluster, only an entry can tell whether this hub's settings are current.
      guard new != old || !otherHubs.isEmpty else { return PolicyChange(isChanged: false, dropped: []) }
      var request = Request(author: author, via: via, body: .settings(new))
      request.stage = .replacingSettings(old.fingerprint)
      switch try await perform(request).result {
      case .refused(.settings(.changedMeanwhile)): continue
      case .refused(let refusal): throw .refused(refusal)
      default: return PolicyChange(isChanged: new != old, dropped: dropped)
      }
    }
    throw .busy
  }
}
