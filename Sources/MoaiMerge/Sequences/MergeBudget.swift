/// The work that one merge may still do. All its parts and attempts share it, so no input takes more than a second.
///
/// A part that the budget does not cover is a conflict with the reason `too_complex`. `make bench-merge` has the
/// inputs from which these numbers come.
final class MergeBudget {
  /// The cost of each kind of work. Checking one line of one side costs 1.
  enum Cost {
    /// Added to each check of a text.
    static let check = 150
    /// Merging as an outline, as a multiple of a check.
    static let outlineFactor = 4
    static let wordMerge = 16
    static let jsonFile = 400
    /// Writing one field or item of a JSON file again.
    static let jsonMember = 10
    /// Merging a list without IDs.
    static let list = 40
    /// Identifying one item of a list, or searching for it in other lists.
    static let item = 5
  }

  /// In the units of ``Cost``. One check of a text with 180,000 lines fits.
  static let standardWork = 360_000

  var diff = SequenceDiff()
  /// The bytes that may still be compared to pair edited lines.
  var pairing = 12_000_000
  /// The words that may still be compared to find a part's likeness.
  var likeness = 4_000_000
  /// How often the author's earlier write may still be searched for a part.
  var earlierLookups = 200
  private(set) var work = MergeBudget.standardWork

  /// A budget that grows with the size of the values, for files above the size limit of a swarm.
  convenience init(forBytes count: Int) {
    self.init()
    let factor = max(1, (count + ValueLimits.default.encodedBytes - 1) / ValueLimits.default.encodedBytes)
    likeness *= factor
    work *= factor
  }

  /// Returns false, and takes nothing, if too little is left.
  func spend(_ cost: Int) -> Bool {
    guard cost <= work else { return false }
    work -= cost
    return true
  }

  /// A budget with which the same work can be repeated, with the same result.
  func copy() -> MergeBudget {
    let copy = MergeBudget()
    copy.diff = diff
    copy.pairing = pairing
    copy.likeness = likeness
    copy.earlierLookups = earlierLookups
    copy.work = work
    return copy
  }
}
