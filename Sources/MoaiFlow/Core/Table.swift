import MoaiCRDT

/// Records by id, indexed by the revision that last changed them.
///
/// A record keeps its slot until ``closeGaps()`` moves it, so that other structures refer to it by a small integer. "What
/// changed after revision r" costs as much as what changed: the index is a log of (revision, slot) in which a record's
/// older places are skipped, and which is rewritten when more than half of it is stale.
///
/// A record that is removed leaves a gap, which the next new record fills. When a quarter of the slots are gaps, closing
/// them costs about as much as making them did.
///
/// `ID` and `Record` are values; the table is the only owner, so records change in place.
struct Table<ID: Hashable & Sendable, Record: Sendable>: Sendable {
  struct Row: Sendable {
    /// The last revision whose entry changed the record visibly; 0 before the first commit, and -1 in a gap.
    var revision: Revision
    var record: Record

    fileprivate static var gap: Revision { -1 }
  }

  private struct Change: Sendable {
    let revision: Revision
    let slot: Int32
  }

  private(set) var rows: [Row] = []
  private var ids = KeyTable<ID>()
  private var changes: [Change] = []
  /// By slot: changed, visibly or not, since the last checkpoint.
  private var isDirty: [Bool] = []
  private var dirtySlots: [Int32] = []
  private var gaps = 0
  /// Records that are gone, and that the last checkpoint may hold.
  private var removed: [ID] = []

  var count: Int { rows.count - gaps }
  /// Records that changed since the last checkpoint.
  var dirtyCount: Int { dirtySlots.count }
  /// The slots that hold a record.
  var slots: [Int] { rows.indices.filter { !isGap($0) } }
  /// Whether so many slots are gaps that closing them costs no more than making them did.
  var hasManyGaps: Bool { gaps > 64 && gaps * 4 > rows.count }
  /// Places in the index, stale ones included; at most twice the records and some.
  var changesKept: Int { changes.count }

  func slot(of id: ID) -> Int? {
    ids.slot(of: id, mark: KeyTable<ID>.mark(of: id))
  }

  func id(of slot: Int) -> ID { ids.keys[slot] }

  /// The row in a slot, for reading and for changing its record in place. O(1).
  subscript(slot: Int) -> Row {
    _read { yield rows[slot] }
    _modify { yield &rows[slot] }
  }

  /// Adds a record that no revision has changed yet and returns its slot.
  mutating func insert(_ record: Record, id: ID, revision: Revision = 0) -> Int {
    let slot = ids.insert(id, mark: KeyTable<ID>.mark(of: id))
    let row = Row(revision: revision, record: record)
    if slot < rows.count {
      rows[slot] = row
      gaps -= 1
    } else {
      rows.append(row)
      isDirty.append(false)
    }
    return slot
  }

  /// Takes a record away; `rest` stands in its slot until another record takes it.
  mutating func remove(_ slot: Int, leaving rest: Record) {
    removed.append(ids.keys[slot])
    takeBack(slot, leaving: rest)
  }

  func isGap(_ slot: Int) -> Bool { rows[slot].revision == Row.gap }

  /// Takes back an insertion that no checkpoint knows of.
  mutating func takeBack(_ slot: Int, leaving rest: Record) {
    ids.remove(slot: slot)
    rows[slot] = Row(revision: Row.gap, record: rest)
    gaps += 1
  }

  /// Moves the records together, so that the memory of those that are gone is free again. Their order stays. O(records)
  ///
  /// - Returns: the new slot of each old one; -1 for a gap.
  mutating func closeGaps() -> [Int32] {
    var moved = Table()
    moved.rows.reserveCapacity(count)
    moved.isDirty.reserveCapacity(count)
    let places = rows.indices.map { slot -> Int32 in
      guard !isGap(slot) else { return -1 }
      return Int32(moved.insert(rows[slot].record, id: ids.keys[slot], revision: rows[slot].revision))
    }
    moved.changes = changes.compactMap { change in
      let slot = places[Int(change.slot)]
      return rows[Int(change.slot)].revision == change.revision ? Change(revision: change.revision, slot: slot) : nil
    }
    moved.removed = removed
    for slot in takeDirty() { moved.markDirty(Int(places[slot])) }
    self = moved
    return places
  }

  /// Notes that the record's bytes changed and belong into the next checkpoint.
  mutating func markDirty(_ slot: Int) {
    guard !isDirty[slot] else { return }
    isDirty[slot] = true
    dirtySlots.append(Int32(slot))
  }

  /// Notes that the entry at `revision` changed the record visibly, once however often it did. Revisions never descend.
  mutating func touch(_ slot: Int, at revision: Revision) {
    guard rows[slot].revision != revision else { return }
    rows[slot].revision = revision
    changes.append(Change(revision: revision, slot: Int32(slot)))
    if changes.count > 2 * count + 64 { dropStaleChanges() }
  }

  /// Calls `body` with the slots changed after `revision`, each once, in the order of their last revisions, until it
  /// returns false. O(log n + what changed).
  func forEachChanged(after revision: Revision, _ body: (Int) -> Bool) {
    var index = changes.partitioningIndex { $0.revision > revision }
    while index < changes.count {
      let change = changes[index]
      index += 1
      let slot = Int(change.slot)
      if rows[slot].revision == change.revision, !body(slot) { return }
    }
  }

  /// The slots changed since the last call, in the order of their first change; they count as saved from now on.
  mutating func takeDirty() -> [Int] {
    let taken = dirtySlots.map(Int.init)
    for slot in taken { isDirty[slot] = false }
    dirtySlots.removeAll(keepingCapacity: true)
    return gaps == 0 ? taken : taken.filter { !isGap($0) }
  }

  /// The records removed since the last call, some of which may be there again.
  mutating func takeRemoved() -> [ID] {
    defer { removed = [] }
    return removed
  }

  /// Takes back ``takeRemoved()`` after a checkpoint that was not saved.
  mutating func restoreRemoved(_ ids: [ID]) {
    removed = ids + removed
  }

  /// Puts rows that came from a checkpoint into the order of their revisions.
  mutating func finishLoading() {
    changes = slots.filter { rows[$0].revision > 0 }
      .map { Change(revision: rows[$0].revision, slot: Int32($0)) }
      .sorted { $0.revision == $1.revision ? $0.slot < $1.slot : $0.revision < $1.revision }
  }

  private mutating func dropStaleChanges() {
    changes.removeAll { [rows] in rows[Int($0.slot)].revision != $0.revision }
  }
}
