import MoaiCRDT

extension SwarmState {
  mutating func apply(_ command: CopyCommand, by author: AgentID) throws {
    switch command {
    case .open(let openings, let stream, let isInProcess):
      for opening in openings where !mayOpen(opening, as: author) { throw CopyRefusal.notYours(opening.copy) }
      copies.makeRoom(for: openings.count { copies[$0.copy] == nil })
      for opening in openings where copies.closed[opening.copy] == nil {
        open(opening, for: author, on: stream, isInProcess: isInProcess)
      }
    case .close(let closed) where author == .journal: for copy in closed { copies.forget(copy) }
    case .close(let closed):
      for copy in closed where copies[copy]?.owner ?? author != author { throw CopyRefusal.notYours(copy) }
      for copy in closed { copies.close(copy, at: time) }
    case .suspend(let suspended, let stream):
      for copy in suspended where copies[copy]?.owner ?? author != author { throw CopyRefusal.notYours(copy) }
      for copy in suspended where copies[copy]?.stream == stream {
        copies.update(copy) { [time] record in
          record.stream = CopyRecord.suspendedStream
          record.lastSeen = time
          // It counts as absent since before any clock's start, which is longer than any expiry.
          record.absentSince = .min / 2
        }
        copies.touched.append(copy)
      }
    case .mark(let marked, let isPresent, let stream):
      for copy in marked where stream == nil || copies[copy]?.stream == stream {
        copies.update(copy) { [time] record in
          record.absentSince = isPresent ? nil : record.absentSince ?? time
          record.lastSeen = time
        }
      }
    case .reject(let refusal): throw refusal.facet
    }
  }

  private func mayOpen(_ opening: CopyOpening, as author: AgentID) -> Bool {
    // The ID names the dots of the copy's edits, which must differ from all others.
    guard let record = copies[opening.copy] else {
      return replicas.replicas.slot(of: opening.copy) == nil
        && opening.copy != pastEpochs.epoch(of: revision, else: epoch).replica
    }
    return record.owner == author && record.key == opening.key
  }

  private mutating func open(_ opening: CopyOpening, for owner: AgentID, on stream: CopyStreamID, isInProcess: Bool) {
    if copies[opening.copy] == nil {
      var record = CopyRecord(owner: owner, key: opening.key, stream: stream, isInProcess: isInProcess, lastSeen: time)
      // If this journal has the copy's position, it once knew the copy. Otherwise it was restored from before that.
      // A store that was backed up before its first connection has no position.
      let current = pastEpochs.epoch(of: revision, else: epoch)
      if let sent = opening.sent, opening.cursor?.revision ?? 0 < revision, opening.cursor?.epoch ?? current == current
      {
        record.decided = sent
        record.rejection = CopyRejection(first: 1, last: sent, refusal: .copy(.forgotten))
      }
      copies.insert(record, as: opening.copy)
    }
    copies.update(opening.copy) { [time] record in
      record.stream = stream
      record.lastSeen = time
      record.absentSince = nil
    }
    copies.touched.append(opening.copy)
    markIfOutdated(opening)
  }

  // MARK: Edits

  /// Refuses an edit that is not the copy's next. A request may skip numbers, which a restore has lost.
  func admit(_ edit: CopyEditStamp, of entry: Entry) throws(CopyRefusal) {
    guard let record = copies[edit.copy] else { throw .unknown(edit.copy) }
    guard record.owner == entry.author, entry.writes.allSatisfy({ $0.key == record.key }) else {
      throw .notYours(edit.copy)
    }
    guard edit.start == max(record.decided + 1, edit.first), record.rejection?.last ?? 0 < edit.first else {
      throw .notNext(edit.copy)
    }
  }

  /// Records the outcome of an admitted edit.
  mutating func decide(_ edit: CopyEditStamp, after result: Outcome.Result) {
    guard edit.isDecided(by: result), let record = copies[edit.copy] else { return }
    copies.update(edit.copy) { [time, revision] record in
      record.decided = edit.number
      record.lastSeen = time
      record.absentSince = nil
      record.editRevisions = (record.editRevisions?.lowerBound ?? revision)...revision
      guard let refusal = result.copyEditRefusal else { return }
      record.rejection = CopyRejection(first: edit.start, last: edit.number, refusal: refusal)
    }
    copies.touched.append(edit.copy)
    if let update = edit.ghosts, update.isAfterRefusal == (result.copyEditRefusal != nil) {
      ghosts.replace(with: update.ghosts, of: record.key, by: record.owner, at: revision)
    }
    if result.copyEditRefusal != nil {
      let lost = LostEdit(agent: record.owner, revision: revision, reason: .rejected, winner: nil, path: .root)
      copies.note(lost, of: edit.copy, at: revision)
    }
    guard case .state(let outcome) = result else { return }
    // An edit with `overwrites` has won these conflicts. The entries that lost are unknown, so this one is named.
    for conflict in outcome.onlyKey?.document?.dropped ?? [] {
      let loser = conflict.agent ?? record.owner
      let lost = LostEdit(
        agent: loser, revision: revision, reason: .overwritten, winner: record.owner, path: conflict.path)
      let others = loser == record.owner ? [] : copies.copies(of: record.key).filter { copies[$0]?.owner == loser }
      for copy in others.isEmpty ? [edit.copy] : others { copies.note(lost, of: copy, at: revision) }
    }
  }

  /// Gives each lost write of the current entry to the copy that made it.
  ///
  /// The loss of another writer goes to the copy whose edit won, so that a full sync can report it.
  mutating func assignLosses(after edit: CopyEditStamp?) {
    var authors: [StateKey: [AgentID: [ReplicaID]]] = [:]
    for lost in state.losses {
      var losers: [ReplicaID] = []
      if let replica = lost.replica, copies[replica]?.key == lost.key {
        losers = [replica]
      } else {
        // The edit of a document has no dot of its copy.
        let owners =
          authors[lost.key] ?? Dictionary(grouping: copies.copies(of: lost.key)) { copies[$0]?.owner ?? .journal }
        authors[lost.key] = owners
        losers = (owners[lost.edit.agent] ?? []).filter { copy in
          copies[copy]?.editRevisions?.contains(lost.edit.revision) == true
        }
      }
      if losers.isEmpty, let edit { losers = [edit.copy] }
      for copy in losers { copies.note(lost.edit, of: copy, at: revision) }
    }
  }
}
