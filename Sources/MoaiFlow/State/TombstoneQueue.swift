/// Deleted keys in the order of their last change, so that tombstones behind the horizon can be collected without
/// scanning all keys (rule §4.10).
///
/// It is a log of (revision, slot) pairs. Changing a key again makes its older pairs stale, and callers must skip
/// those. Stale pairs are dropped when they make up about half of the log.
struct TombstoneQueue: Sendable {
  struct Place: Sendable {
    let revision: Revision
    let slot: Int32
  }

  /// The elements before `head` have been popped.
  private var places: [Place] = []
  private var head = 0
  /// The length above which stale pairs are dropped.
  private var limit = TombstoneQueue.few
  private static let few = 64

  /// The length of the log, including stale pairs.
  var placesKept: Int { places.count - head }

  /// Records a tombstone. Revisions must not decrease.
  mutating func append(_ slot: Int, at revision: Revision, isCurrent: (Place) -> Bool) {
    places.append(Place(revision: revision, slot: Int32(slot)))
    guard places.count - head > limit else { return }
    dropOutdated(isCurrent: isCurrent)
    limit = max(TombstoneQueue.few, 2 * places.count)
  }

  /// Removes the next pair at or before `horizon`. Amortized O(1).
  mutating func popFirst(upTo horizon: Revision) -> Place? {
    guard head < places.count, places[head].revision <= horizon else { return nil }
    defer {
      head += 1
      if head == places.count || head > TombstoneQueue.few && head * 2 > places.count {
        places = Array(places[head...])
        head = 0
      }
    }
    return places[head]
  }

  mutating func dropOutdated(isCurrent: (Place) -> Bool) {
    places = places[head...].filter(isCurrent)
    head = 0
  }

  /// Renumbers the slots after ``Table/closeGaps()``. Stale pairs must have been dropped before that.
  mutating func move(to slots: [Int32]) {
    places = places.map { Place(revision: $0.revision, slot: slots[Int($0.slot)]) }
  }
}
