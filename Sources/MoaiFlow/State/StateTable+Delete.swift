import MoaiCRDT

extension StateTable {
  /// Deletes what the writer had seen of a key (rule §4.8): all of it if nothing was written since, else the writes that
  /// were visible at his base, so that the key lives on with the others. A counter with increments that the writer had
  /// not seen stays as it is.
  ///
  /// `sight`: nil if the writer gave no base; then he means the key as it is. Costs the parts of the value where
  /// something was written since the base, else nothing.
  mutating func delete(_ slot: Int, seenBy sight: Sight?, in transaction: inout Transaction, agents: Agents) {
    guard let sight, keys[slot].record.touchedAt > sight.base else { return delete(slot, in: &transaction) }
    // The writer did not mean to delete a newer incarnation. A replica's own writes may be part of it, and those go.
    let knowsIncarnation = sight.contains(keys[slot].record.header)
    guard knowsIncarnation || sight.offline != nil && transaction.rules.contains(.deletesSeenOfflineWrites) else {
      return
    }
    switch keys[slot].record.contents {
    case .deleted: return
    case .counter(let counter):
      if knowsIncarnation, !counter.hasIncrements(unseenBy: sight, of: transaction.author) {
        delete(slot, in: &transaction)
      }
    case .register(let writes):
      let unseen = writes.unseen(by: sight).count
      if unseen == 0 { return delete(slot, in: &transaction) }
      guard knowsIncarnation || unseen < writes.count else { return }
      begin(slot, in: &transaction)
      erase(.whole, of: slot, sight, in: &transaction, agents: agents)
    case .parts(let parts):
      var seen: [Part] = []
      var hasUnseen = false
      for (part, writes) in parts {
        let unseen = writes.unseen(by: sight).count
        if unseen > 0 { hasUnseen = true }
        if unseen < writes.count { seen.append(part) }
      }
      guard hasUnseen || !knowsIncarnation else { return delete(slot, in: &transaction) }
      guard !seen.isEmpty else { return }
      begin(slot, in: &transaction)
      for part in seen.sorted(by: { $0.precedes($1) }) {
        erase(part, of: slot, sight, in: &transaction, agents: agents)
      }
    }
  }
}
