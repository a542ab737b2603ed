/// The records that moving the horizon removes, in addition to the history before it (decision 0019).
package enum HorizonRelease: Sendable, Comparable {
  case nothing
  /// The records of deleted keys (rule §4.10).
  case deletions
  /// Those, and the stored responses to writes (rule §4.11).
  case answers
}
