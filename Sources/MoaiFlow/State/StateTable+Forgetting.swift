import MoaiCRDT

/// Keys that were deleted stay as a memory that they were, for readers who do not know yet. Once the horizon has passed
/// the deletion every such reader gets a snapshot, and the memory goes (rule §4.10, decision 0019).
extension StateTable {
  /// A key that is gone without a trace.
  struct ForgottenKey {
    let slot: Int
    let key: StateKey
    let type: CRDTType
  }

  /// Notes that an entry has left the key deleted.
  mutating func bury(_ slot: Int) {
    burials.append(slot, at: keys[slot].record.touchedAt) { [keys] in keys.isCurrent($0) }
  }

  /// Puts deleted keys that came from a checkpoint into the order of their deletions. O(keys)
  mutating func finishLoading(_ reading: inout CheckpointReading) {
    keys.finishLoading()
    let deleted = keys.slots.filter { keys[$0].record.isDeleted }
    liveKeys = keys.count - deleted.count
    for slot in deleted.sorted(by: { keys[$0].record.touchedAt < keys[$1].record.touchedAt }) { bury(slot) }
  }

  /// Forgets the keys whose deletion lies at or before `horizon`. Costs what goes.
  mutating func forgetDeletions(upTo horizon: Revision) -> [ForgottenKey] {
    var forgotten: [ForgottenKey] = []
    while let place = burials.popFirst(upTo: horizon) {
      guard keys.isCurrent(place) else { continue }
      let slot = Int(place.slot)
      forgotten.append(ForgottenKey(slot: slot, key: keys.id(of: slot), type: keys[slot].record.header.type))
      lastForgotten = max(lastForgotten, keys[slot].revision)
      renewals[keys.id(of: slot)] = nil
      keys.remove(slot, leaving: .none)
      order.remove(slot)
    }
    return forgotten
  }

  /// Gives the memory of forgotten keys back, if that costs no more than forgetting them did. Slots change.
  ///
  /// - Returns: whether it did.
  mutating func closeGaps() -> Bool {
    guard keys.hasManyGaps else { return false }
    burials.dropOutdated { [keys] in keys.isCurrent($0) }
    let slots = keys.closeGaps()
    burials.move(to: slots)
    order.move(to: slots)
    return true
  }
}

extension Table<StateKey, KeyRecord> {
  /// Whether the place is that of a deletion after which nothing touched the key.
  fileprivate func isCurrent(_ place: TombstoneQueue.Place) -> Bool {
    let slot = Int(place.slot)
    return !isGap(slot) && self[slot].record.isDeleted && self[slot].record.touchedAt == place.revision
  }
}

extension KeyRecord {
  /// What stands where no key is.
  static let none = KeyRecord(
    header: Header(
      type: .register, strategy: .lww, created: Dot(ReplicaID(0), 0), createdAt: 0, version: 0, agent: 0,
      timestamp: Timestamp(milliseconds: 0), contentSize: 0),
    contents: .deleted, recent: RecentChanges(since: 0))
}
