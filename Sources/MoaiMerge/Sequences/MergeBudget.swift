/// The work that one merge may still do. Its attempts share it, so a second attempt does not double the worst case.
final class MergeBudget {
  var diff = SequenceDiff()
  /// The bytes that may still be compared to pair edited lines.
  var pairing = 12_000_000
  /// The words that may still be compared to find a part's likeness.
  var likeness = 12_000_000
  /// How often the author's earlier write may still be searched for a part.
  var earlierLookups = 200

  /// A budget with which the same work can be repeated, with the same result.
  func copy() -> MergeBudget {
    let copy = MergeBudget()
    copy.diff = diff
    copy.pairing = pairing
    copy.likeness = likeness
    copy.earlierLookups = earlierLookups
    return copy
  }
}
