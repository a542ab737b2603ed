/// How a ``ConflictResolver`` merges the versions of a key.
public enum ResolutionStrategy: Sendable {
  /// Last write wins: the newest version is kept, and all others are lost. Use it for values that are always written
  /// whole, by agents whose clocks agree.
  case lww
  /// Vector clocks: a version replaces those that its author had seen. Of concurrent versions, the newest is the value
  /// and the others are its siblings.
  case vector
  /// Combines each agent's newest value by the key's ``CRDTType``. Counters add up, sets form their union, and maps
  /// merge by field.
  case crdt
  /// Your own function.
  case custom(CustomStrategy)

  /// Returns nil unless the name is `lww`, `vector` or `crdt`.
  public init?(name: String) {
    switch name {
    case "lww": self = .lww
    case "vector": self = .vector
    case "crdt": self = .crdt
    default: return nil
    }
  }

  public var name: String {
    switch self {
    case .lww: "lww"
    case .vector: "vector"
    case .crdt: "crdt"
    case .custom(let strategy): strategy.name
    }
  }
}

/// A named function that merges distinct versions into a value.
///
/// The function must depend only on its argument. A result carries its inputs, so a later resolution calls the function
/// with all of them again.
public struct CustomStrategy: Sendable {
  /// The most distinct versions that a result carries. More is an error, because dropping some would make the result
  /// depend on their order.
  public static let maxInputs = 64

  public let name: String
  let decide: @Sendable ([StateVersion]) -> StateValue

  /// - Parameters:
  ///   - name: identifies the strategy in its results.
  ///   - decide: gets at least two versions, oldest first. The resolution fails if its value exceeds the limits.
  public init(name: String, decide: @escaping @Sendable ([StateVersion]) -> StateValue) {
    self.name = name
    self.decide = decide
  }
}
