public import MoaiCRDT

/// A version whose value the result does not show, in whole or in part.
public struct Discarded: Hashable, Sendable {
  public let agent: UTF8String
  public let version: Int64
  /// The rule that decided.
  ///
  /// * `timestamp`, `agent_id`, `version`, `value` or `rest`: that comparison of the last-writer-wins order.
  /// * `vector_clock`: a later write had seen this version.
  /// * `superseded`: the same agent has a newer version.
  /// * `custom`: a custom strategy returned a value that does not contain this version's value.
  public let rule: String
}

extension Discarded {
  package var json: StateValue {
    ["agent_id": .string(agent), "rule": StateValue(rule), "version": .int(version)]
  }
}

/// Rule §3.2.
extension Resolution {
  /// The versions whose values the result does not show, in whole or in part, without duplicates. Siblings count as
  /// shown.
  public var discarded: [Discarded] {
    switch strategy {
    case .lww: losers
    case .vector: dominated
    case .crdt: lostContributions
    case .custom: omitted
    }
  }

  private var losers: [Discarded] {
    let winner = resolved
    return unique(
      inputs.lazy.filter { !$0.isSameVersion(as: winner) }.map {
        Discarded(agent: $0.agent, version: $0.version, rule: $0.ruleBelow(winner).rawValue)
      })
  }

  private var dominated: [Discarded] {
    struct Write: Hashable {
      let clock: VectorClock<UTF8String>
      let value: StateValue
    }
    let elements =
      if case .vector(let state) = resolved.crdtState { state.elements } else { [resolved.write] }
    let kept = Set(elements.map { Write(clock: $0.clock, value: $0.value) })
    let writes = inputs.flatMap { input -> [VectorState.Element] in
      if case .vector(let state) = input.crdtState { state.elements } else { [input.write] }
    }
    return unique(
      writes.lazy.filter { !kept.contains(Write(clock: $0.clock, value: $0.value)) }.map {
        Discarded(agent: $0.agent, version: $0.version, rule: "vector_clock")
      })
  }

  private var lostContributions: [Discarded] {
    let kept =
      if case .crdt(let state) = resolved.crdtState { state } else {
        SnapshotState(joining: [resolved.contribution], declared: resolved.crdtType)
      }
    let given = inputs.flatMap { input -> [SnapshotState.Contribution] in
      if case .crdt(let state) = input.crdtState { state.contributions } else { [input.contribution] }
    }
    let present = Set(kept.contributions)
    let superseded: [Discarded] = given.filter { !present.contains($0) }.map {
      Discarded(agent: $0.agent, version: $0.version, rule: "superseded")
    }
    return unique(superseded + kept.hiddenContributions)
  }

  /// A custom strategy is opaque, so the report compares its result with each of its inputs.
  private var omitted: [Discarded] {
    guard case .custom(let state) = resolved.crdtState else { return [] }
    let result = value
    let lost: [Discarded] = state.inputs.filter { !result.shows($0.value) }.map {
      Discarded(agent: $0.agent, version: $0.version, rule: "custom")
    }
    return unique(lost)
  }

  private func unique(_ all: some Sequence<Discarded>) -> [Discarded] {
    var seen: Set<Discarded> = []
    return all.filter { seen.insert($0).inserted }
  }
}

extension SnapshotState {
  /// The contributions that lose to another agent: as a whole in a register, or in at least one field of a map.
  fileprivate var hiddenContributions: [Discarded] {
    switch type {
    case .counter, .set: return []
    case .register:
      let winner = newest
      return contributions.filter { $0.agent != winner.agent }.map { $0.losing(to: winner) }
    case .map:
      var winners: [UTF8String: Contribution] = [:]
      for contribution in contributions {
        for field in contribution.fields {
          if let winner = winners[field.name], Contribution.isNewer(winner, than: contribution) { continue }
          winners[field.name] = contribution
        }
      }
      return contributions.compactMap { contribution -> Discarded? in
        for field in contribution.fields {
          guard let winner = winners[field.name], let shown = winner.value.objectValue?[field.name] else { continue }
          if shown != field.value { return contribution.losing(to: winner) }
        }
        return nil
      }
    }
  }
}

extension SnapshotState.Contribution {
  fileprivate var fields: [StateObject.Field] { value.objectValue?.fields ?? [] }

  fileprivate func losing(to winner: Self) -> Discarded {
    let rule: LWWRule = timestamp == winner.timestamp ? .agent : .timestamp
    return Discarded(agent: agent, version: version, rule: rule.rawValue)
  }
}

extension StateValue {
  /// Whether this value equals the other value, has it as an element, or has all of its fields or elements.
  fileprivate func shows(_ other: StateValue) -> Bool {
    switch (self, other) {
    case (.object(let object), .object(let wanted)):
      return wanted.fields.allSatisfy { field in object[field.name]?.shows(field.value) ?? false }
    case (.array(let elements), .array(let wanted)):
      return elements.contains(other) || Set(elements).isSuperset(of: wanted)
    case (.array(let elements), _): return elements.contains(other)
    default: return self == other
    }
  }
}
