import MoaiCRDT

/// The copy streams that are connected to this process, and the copies that are open on them.
///
/// The journal says which copy is on which stream, so every hub of a cluster serves its own streams from the same
/// entries. This runs on the swarm's actor. The patches are computed later, by the streams' readers.
struct CopyFeeds: Sendable {
  private struct WatchedKey {
    /// The value that the last update led to.
    var value: StateValue?
    var copies: [CopyStreamID: [ReplicaID]] = [:]
  }

  private struct Stream {
    let mailbox: Mailbox<CopyNews>
    var copies: [ReplicaID: StateKey] = [:]
  }

  private var streams: [CopyStreamID: Stream] = [:]
  private var keys: [StateKey: WatchedKey] = [:]
  private var streamOfCopy: [ReplicaID: CopyStreamID] = [:]

  var isEmpty: Bool { streams.isEmpty }

  func isAttached(_ copy: ReplicaID) -> Bool { streamOfCopy[copy] != nil }

  /// Returns false if the ID is taken.
  mutating func connect(_ stream: CopyStreamID, _ mailbox: Mailbox<CopyNews>) -> Bool {
    guard streams[stream] == nil else { return false }
    streams[stream] = Stream(mailbox: mailbox)
    return true
  }

  /// Returns the copies that were open on the stream, in ascending order.
  mutating func disconnect(_ id: CopyStreamID) -> [ReplicaID] {
    guard let stream = streams.removeValue(forKey: id) else { return [] }
    for key in Set(stream.copies.values) { unwatch(key, on: id) { _ in true } }
    for copy in stream.copies.keys { streamOfCopy[copy] = nil }
    return stream.copies.keys.sorted()
  }

  /// Ends every stream. After an overflow, their clients connect again.
  mutating func endAll(_ end: (Mailbox<CopyNews>) -> Void) {
    for (_, stream) in streams.sorted(by: { $0.key < $1.key }) { end(stream.mailbox) }
    keys = [:]
  }

  /// Asks the copies that are attached here to confirm.
  func ask(_ copies: [ReplicaID], for request: CommandID) {
    let attached = Dictionary(grouping: copies.filter(isAttached)) { streamOfCopy[$0] ?? 0 }
    for (stream, copies) in attached.sorted(by: { $0.key < $1.key }) { put(.sync(request, copies), in: stream) }
  }

  // MARK: Entries

  /// Sends what the entry that was just applied means to the copies here.
  mutating func publish(_ entry: Entry, _ applied: SwarmState.Applied, in core: borrowing SwarmState) {
    let touched = Set(core.copies.touched)
    let cursor = Cursor(epoch: core.epoch, revision: core.revision)
    let outcomes = touched.filter { isAttached($0) && core.copies[$0]?.newsRevision == core.revision }
    var unsent = outcomes
    // A key changes twice if it expires and the same entry writes it again. That is one update.
    var seen: Set<StateKey> = []
    for change in applied.changes where keys[change.key] != nil && seen.insert(change.key).inserted {
      let delta = advance(by: applied.changes, of: change.key, entry, core)
      let last = applied.changes.last { $0.key == change.key } ?? change
      var update = CopyUpdate(copies: [], cursor: cursor, agent: last.agent)
      update.combined = entry.guesses(about: change.key)
      if case .value = last.content { update.type = last.type }
      for (stream, copies) in keys[change.key]?.copies.sorted(by: { $0.key < $1.key }) ?? [] {
        update.copies = outcomes.isEmpty ? copies : copies.filter { !outcomes.contains($0) }
        if !update.copies.isEmpty { put(.update(update, delta), in: stream) }
        for copy in copies where unsent.remove(copy) != nil {
          put(.update(update.with(newsOf: copy, since: core.revision - 1, core), delta), in: stream)
        }
      }
    }
    for copy in unsent.sorted() {
      var update = CopyUpdate(copies: [], cursor: cursor, agent: entry.author)
      // An edit that changed nothing can still rest on a guess, if both sides changed a number alike.
      if case .state = applied.outcome.result, let key = core.copies[copy]?.key {
        update.combined = entry.guesses(about: key)
      }
      if let stream = streamOfCopy[copy] {
        put(.update(update.with(newsOf: copy, since: core.revision - 1, core), nil), in: stream)
      }
    }
    for copy in touched.sorted() { detachIfMoved(copy, by: entry, core) }
  }

  /// Attaches a copy that was opened on a stream of this process.
  mutating func attach(_ opening: CopyOpening, _ snapshot: DocumentSnapshot, in core: borrowing SwarmState) {
    guard let record = core.copies[opening.copy], streams[record.stream] != nil, !isAttached(opening.copy) else {
      return
    }
    if keys[record.key] == nil { keys[record.key] = WatchedKey(value: snapshot.record?.view(core.agents)) }
    keys[record.key]?.copies[record.stream, default: []].append(opening.copy)
    streams[record.stream]?.copies[opening.copy] = record.key
    streamOfCopy[opening.copy] = record.stream
    let known = opening.cursor.flatMap { $0.epoch == core.epoch && $0.revision < core.revision ? $0.revision : nil }
    var update = CopyUpdate(copies: [], cursor: Cursor(epoch: core.epoch, revision: core.revision), isOpening: true)
    update.type = snapshot.record?.header.type
    // After a restore, the copy has already heard of the losses that the backup had.
    let heard = known ?? core.pastEpochs.last?.last ?? 0
    let missed = MissedChanges(
      snapshot: snapshot, value: keys[record.key]?.value, since: opening.wantsWholeValue ? nil : known)
    put(.opening(update.with(newsOf: opening.copy, since: heard, core), missed), in: record.stream)
  }

  /// Moves a watched key's value forward, and returns how to compute the patch.
  private mutating func advance(
    by changes: [StateChange], of key: StateKey, _ entry: Entry, _ core: borrowing SwarmState
  ) -> KeyDelta {
    let own = changes.filter { $0.key == key }
    let old = keys[key]?.value
    var new = old
    for change in own {
      switch change.content {
      case .deleted: new = .none
      case .value(let value): new = value
      case .operations(let operations): new = StateValue.applying(operations, to: new)
      }
    }
    keys[key]?.value = new
    if own.count == 1, own[0].content != .deleted, let write = entry.writes.first(where: { $0.key == key })?.document,
      let steps = write.patch.allChanges
    {
      return KeyDelta(steps, bytes: write.patch.approximateSize)
    }
    let size = core.state.keys.slot(of: key).map { core.state.keys[$0].record.viewSize } ?? 0
    return KeyDelta(from: old, to: new, bytes: size)
  }

  /// Detaches a copy that the journal no longer has on its stream here.
  private mutating func detachIfMoved(_ copy: ReplicaID, by entry: Entry, _ core: borrowing SwarmState) {
    guard let stream = streamOfCopy[copy], core.copies[copy]?.stream != stream else { return }
    streamOfCopy[copy] = nil
    if let key = streams[stream]?.copies.removeValue(forKey: copy) { unwatch(key, on: stream) { $0 == copy } }
    if case .copies(.close, _) = entry.action, entry.author != .journal { return }
    // The connection is dead, or a delayed request has taken the copy from it. In that case the client reconnects.
    streams[stream]?.mailbox.overflow()
  }

  private mutating func unwatch(_ key: StateKey, on stream: CopyStreamID, where isGone: (ReplicaID) -> Bool) {
    keys[key]?.copies[stream]?.removeAll(where: isGone)
    if keys[key]?.copies[stream]?.isEmpty == true { keys[key]?.copies[stream] = nil }
    if keys[key]?.copies.isEmpty == true { keys[key] = nil }
  }

  private func put(_ news: CopyNews, in stream: CopyStreamID) {
    _ = streams[stream]?.mailbox.put(news, weight: news.weight)
  }
}

extension Entry {
  fileprivate func guesses(about key: StateKey) -> [CombinedChange] {
    version == Entry.guessesVersion ? writes.first { $0.key == key }?.document?.report.combined ?? [] : []
  }
}

extension CopyUpdate {
  /// The update for one copy, with the outcomes and losses of its edits after a revision.
  fileprivate func with(newsOf copy: ReplicaID, since revision: Revision, _ core: borrowing SwarmState) -> CopyUpdate {
    var update = self
    update.copies = [copy]
    guard let record = core.copies[copy] else { return update }
    update.decided = record.decided
    if record.rejection?.last == record.decided { update.rejection = record.rejection }
    update.lost = record.losses.filter { $0.noticedAt > revision }.map(\.edit).filter {
      $0.agent == record.owner && $0.reason != .rejected
    }
    return update
  }
}

extension SwarmMachine {
  /// Serves the copies and the full syncs of this process, after an entry was applied.
  mutating func serveCopies(after entry: Entry, _ applied: SwarmState.Applied) {
    if !copyFeeds.isEmpty { copyFeeds.publish(entry, applied, in: core) }
    guard case .copies(let command, _) = entry.action, case .journal = applied.outcome.result else { return }
    switch command {
    case .open(let openings, _, _):
      for opening in openings { copyFeeds.attach(opening, snapshot(of: opening.key), in: core) }
      for (request, copies) in copyRounds.waiting(for: openings.map(\.copy)) { copyFeeds.ask(copies, for: request) }
    case .close(let closed): copyRounds.stopWaiting(for: closed)
    // A copy that was only slow may have confirmed while this entry was queued. It must show that again.
    case .mark(let copies, isPresent: false, stream: nil): copyFeeds.ask(copies, for: CopyRounds.presenceCheck)
    case .mark, .reject: break
    }
  }
}
