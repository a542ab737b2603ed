/// The deleted keys in the order in which they were last touched, so that those behind the horizon are found without a
/// look at any other (rule §4.10).
///
/// A log of (revision, slot). A key that was touched again leaves its older places to be skipped; they are dropped when
/// they are about half of the log.
struct TombstoneQueue: Sendable {
  struct Place: Sendable {
    let revision: Revision
    let slot: Int32
  }

  /// From `head` on; before it is room that was given up.
  private var places: [Place] = []
  private var head = 0
  /// So many places are looked through for outdated ones.
  private var limit = TombstoneQueue.few
  private static let few = 64

  /// Places in the log, outdated ones included.
  var placesKept: Int { places.count - head }

  /// Notes a key that an entry has left deleted. Revisions never descend.
  mutating func append(_ slot: Int, at revision: Revision, isCurrent: (Place) -> Bool) {
    places.append(Place(revision: revision, slot: Int32(slot)))
    guard places.count - head > limit else { return }
    dropOutdated(isCurrent: isCurrent)
    limit = max(TombstoneQueue.few, 2 * places.count)
  }

  /// Takes the next place at or before `horizon`. Amortised O(1).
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

  /// Whether a place is at or before `horizon`.
  func hasPlace(upTo horizon: Revision) -> Bool { head < places.count && places[head].revision <= horizon }

  mutating func dropOutdated(isCurrent: (Place) -> Bool) {
    places = places[head...].filter(isCurrent)
    head = 0
  }

  /// Follows ``Table/closeGaps()``, before which the outdated places were dropped.
  mutating func move(to slots: [Int32]) {
    places = places.map { Place(revision: $0.revision, slot: slots[Int($0.slot)]) }
  }
}
