/// Merges two versions of a JSON value or a text that have a common base (rule §3.10).
///
/// The result has every change of both sides, or else the merge reports conflicts. It needs no swarm:
///
///     let outcome = DocumentMerge().merge(base: ["a"], stored: ["a", "b"], written: ["a", "c"])
///     // outcome.value is ["a", "b", "c"]
///
/// Objects merge field by field, lists item by item, and texts by lines and then by words. The cost is close to linear
/// in the size of the values. Where comparing would cost more, the merge reports a conflict.
public struct DocumentMerge: Sendable, Hashable {
  /// The rule for a change that both sides made.
  @nonexhaustive
  public enum SameChange: String, Sendable, CaseIterable {
    /// It counts once, except that a changed number is a conflict, because each side may have added to it.
    case standard
    /// It counts once, also for a number.
    case accept
    /// It is a conflict. Use this if the writer can compute its change again.
    case refuse
  }

  /// The side that wins each conflict. If nil, a conflict fails the merge.
  public var prefer: MergeConflict.Side?
  public var sameChange: SameChange

  public init(prefer: MergeConflict.Side? = nil, sameChange: SameChange = .standard) {
    self.prefer = prefer
    self.sameChange = sameChange
  }

  /// - Parameters:
  ///   - base: the version that both sides started from, or nil if both created the value.
  ///   - stored: the earlier side. Its insertions come first.
  ///   - written: the later side.
  ///   - rules: how particular parts merge, as in a key's policy.
  public func merge(base: StateValue?, stored: StateValue, written: StateValue, rules: MergeRules = MergeRules())
    -> MergeOutcome
  {
    var merger = Merger(sameChange: sameChange) { [prefer] _ in prefer }
    merger.rules = rules
    let value = merger.merge(base, stored, written)
    return MergeOutcome(
      value: merger.conflictCount == 0 ? value : .none, conflicts: merger.conflicts.map(\.item),
      dropped: merger.dropped.map(\.item), duplicates: merger.duplicates.map(\.item))
  }
}

/// The result of a ``DocumentMerge``. Its lists end early if their paths would take more than 8 MiB.
public struct MergeOutcome: Sendable, Hashable {
  /// The merged value, or nil if there are conflicts.
  public let value: StateValue?
  public let conflicts: [MergeConflict]
  /// The conflicts that ``DocumentMerge/prefer`` decided. The other side's change is not in the value.
  public let dropped: [MergeConflict]
  /// The changes that both sides made, and that count once.
  public let duplicates: [DuplicateChange]

  package init(
    value: StateValue?, conflicts: [MergeConflict], dropped: [MergeConflict], duplicates: [DuplicateChange]
  ) {
    self.value = value
    self.conflicts = conflicts
    self.dropped = dropped
    self.duplicates = duplicates
  }
}
