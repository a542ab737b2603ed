import MoaiCRDT

/// The result of setting one key policy.
public struct PolicyChange: Sendable, Hashable {
  /// False if the swarm already had this policy.
  public let isChanged: Bool
  /// The rules that the replaced policy had and the new one lacks, such as `the merge rule at "/cost"`.
  public let dropped: [String]
  /// The first 20 stored documents that do not fit the policy's schema. A write to one must make it fit.
  public internal(set) var misfits: [SchemaMisfit] = []
  /// The number of examined documents that do not fit.
  public internal(set) var misfitCount = 0
  /// Whether the search for misfits stopped at its limit of 10,000 keys or 32 MiB.
  public internal(set) var isSearchIncomplete = false

  package static let form = JSONRecord<PolicyChange>(
    .field("changed", \.isChanged, .flag), .field("dropped", \.dropped, .list(.string))
  ) { PolicyChange(isChanged: $0, dropped: $1) }
  .adding(\.misfits) { .some("misfits", $0, SchemaMisfit.form.form) }
  .adding(\.nonzeroMisfitCount) { .optional("misfit_count", $0, .count) }
  .adding(\.isSearchIncomplete) { .mark("misfits_incomplete", $0) }

  private var nonzeroMisfitCount: Int? {
    get { misfitCount == 0 ? nil : misfitCount }
    set { misfitCount = newValue ?? 0 }
  }
}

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

extension SettingsRefusal {
  /// The settings are no longer those that the entry replaces. Only the log shows it, because the swarm tries again.
  static let changedMeanwhile = SettingsRefusal.limit("the settings were changed at the same time")
}

extension SwarmSettings {
  /// A stable hash of the stored form.
  var fingerprint: UInt64 {
    var writer = ByteWriter()
    encode(into: &writer)
    return writer.bytes.stableHash
  }

  /// A key uses its first matching policy, so the policy must come before any whose pattern covers its own.
  fileprivate func setting(_ policy: KeyPolicy) -> SwarmSettings {
    var settings = self
    let covering = policies.firstIndex { $0.pattern.matches(policy.pattern.text) }
    settings.policies.removeAll { $0.pattern == policy.pattern }
    settings.policies.insert(policy, at: covering ?? settings.policies.count)
    return settings
  }
}

extension KeyPolicy {
  private static let droppedLimit = 50

  /// Names the settings, merge rules and schema properties that this policy has and another lacks.
  fileprivate func rules(absentFrom other: KeyPolicy) -> [String] {
    let new = other.json
    var names: [String] = []
    for field in json.objectValue?.fields ?? [] {
      if field.name == "merge" {
        let lost = field.value.objectValue?.fields.filter { new["merge"]?[$0.name.string] == nil } ?? []
        names += lost.map { "the merge rule at \(StateValue.string($0.name))" }
      } else if new[field.name.string] == nil {
        names.append(field.name == "schema" ? "the schema" : "the setting \(field.name)")
      }
    }
    if let old = schema?.json, let new = other.schema?.json {
      names += DroppedProperties(of: old, absentFrom: new).paths.map { "the schema at \(StateValue($0.description))" }
    }
    let rest = names.count - KeyPolicy.droppedLimit
    return rest > 0 ? names.prefix(KeyPolicy.droppedLimit) + ["\(rest) more rules"] : names
  }
}
