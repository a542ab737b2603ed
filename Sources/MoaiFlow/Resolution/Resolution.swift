import MoaiCRDT

/// The result of resolving versions: the ``value``, and which versions it has ``discarded``.
public struct Resolution: Sendable {
  enum Outcome: Sendable {
    /// The result equals this input.
    case input(Int)
    /// Concurrent writes that no single input has. `version` is the number of the result.
    case written(VectorState, clock: VectorClock<UTF8String>, version: Int64)
    indirect case joined(StateVersion)
  }

  /// The rule that produced the value. The metadata has its name as `resolution_strategy`.
  public enum Rule: Hashable, Sendable {
    case lww
    /// One write has seen all others.
    case vectorCausal
    /// Last-writer-wins among concurrent writes; the others are siblings.
    case vectorConcurrentLWW
    case crdt
    case custom(String)

    public var name: String {
      switch self {
      case .lww: "lww"
      case .vectorCausal: "vector_causal"
      case .vectorConcurrentLWW: "vector_concurrent_lww"
      case .crdt: "crdt"
      case .custom(let name): name
      }
    }
  }

  public let inputs: [StateVersion]
  let outcome: Outcome
  let strategy: ResolutionStrategy
  let driftBound: Int64
  let resolvedAt: Timestamp?

  /// The index of the input that won. Nil if the result combines several inputs.
  public var inputIndex: Int? {
    if case .input(let index) = outcome { index } else { nil }
  }

  /// The input that won, exactly as it was given, or else the merged version. Its metadata has no report.
  public var resolved: StateVersion {
    switch outcome {
    case .input(let index): inputs[index]
    case .written(let state, let clock, let version):
      StateVersion(
        joined: inputs[0].key, value: state.shown.value, version: version, timestamp: state.shown.timestamp,
        agent: state.shown.agent, vectorClock: clock, crdtType: nil, crdtState: .vector(state),
        metadata: Resolution.ownMetadata(of: inputs))
    case .joined(let version): version
    }
  }

  /// The result, with a report in its metadata. Pass it to a later resolution to merge more versions.
  public var version: StateVersion {
    resolved.with(metadata: metadata)
  }

  public var value: StateValue {
    switch outcome {
    case .input(let index): inputs[index].value
    case .written(let state, _, _): state.shown.value
    case .joined(let version): version.value
    }
  }

  public var rule: Rule {
    switch strategy {
    case .lww: .lww
    case .vector: carriesWrites ? .vectorConcurrentLWW : .vectorCausal
    case .crdt: .crdt
    case .custom(let strategy): .custom(strategy.name)
    }
  }

  private var carriesWrites: Bool {
    if case .vector = resolved.crdtState { true } else { false }
  }
}
