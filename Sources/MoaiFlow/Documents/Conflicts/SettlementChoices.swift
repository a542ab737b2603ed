import MoaiCRDT

/// Finds the side that a settlement chose for each conflict of the repeated merge.
struct SettlementChoices {
  /// The most comparisons of a conflict with a wider one.
  private static let comparisonLimit = 2_000

  private let choices: [MergeConflict: MergeConflict.Side]
  private let stored: StateValue?
  private var comparisons = 0

  /// - Parameter choices: by ``MergeConflict/withoutPosition``, and by ``MergeConflict/ownChange`` if the stored side wins.
  init(_ choices: [MergeConflict: MergeConflict.Side], on stored: StateValue?) {
    self.choices = choices
    self.stored = stored
  }

  /// Nil if the settlement does not cover the conflict.
  mutating func winner(of conflict: MergeConflict) -> MergeConflict.Side? {
    guard !choices.isEmpty else { return nil }
    if let side = choices[conflict.withoutPosition] ?? choices[conflict.ownChange] { return side }
    // A write that release 0.5.0 refused can have a wider conflict, such as the line around the words that collide.
    comparisons += choices.count
    guard comparisons <= SettlementChoices.comparisonLimit else { return nil }
    let sides = choices.filter { covers($0.key, conflict, winner: $0.value) }.values
    return sides.contains(.stored) ? .stored : sides.first
  }

  private func covers(_ shown: MergeConflict, _ conflict: MergeConflict, winner: MergeConflict.Side) -> Bool {
    guard shown.key == conflict.key, shown.path == conflict.path, conflict.line != nil, !conflict.isMistake,
      shown.base.contains(conflict.base), shown.written.contains(conflict.written)
    else { return false }
    // The written side may replace only text that was shown, and that is still stored as it was.
    return winner == .stored
      || shown.stored.contains(conflict.stored) && conflict.stored != ""
        && (stored?[path: shown.path]).contains(shown.stored)
  }
}

extension StateValue? {
  /// Whether both are strings, and the other is a part of this one.
  fileprivate func contains(_ other: StateValue?) -> Bool {
    guard let text = self?.text, let part = other?.text else { return false }
    return part.count == 0 || !text.offsets(of: part, limit: 1).isEmpty
  }
}
