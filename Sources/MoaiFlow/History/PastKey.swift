import MoaiCRDT

/// Reads one key at an earlier revision, at a cost that depends on the key and not on the swarm.
///
/// It applies the key's changes from the history index to its last whole value, or to its record in a checkpoint. If
/// that fails for any reason, it replays the swarm, which also reports the real errors.
struct PastKey: Sendable {
  private struct NeedsReplay: Error {}

  private enum Version {
    /// The key has not changed since the checkpoint. Nil if it was absent.
    case saved(StateReading?)
    case deleted
    /// The strategy is known if the checkpoint has the same incarnation of the key.
    case changed(StateValue, by: HistoryPage.Change, KeyStrategy?)
  }

  /// Undoing a patch needs a read of the journal, whereas the index returns whole pages. A document is therefore
  /// rebuilt backwards only if at most this share of its changes lies after the revision.
  private static let undoneShare = 0.25

  let snapshot: DocumentSnapshot
  let revision: Revision
  let journal: ReplayableJournal
  let indexer: HistoryIndexer?

  private var cursor: Cursor { Cursor(epoch: journal.entries.epoch, revision: revision) }

  /// Nil if the key was absent.
  func value() async throws(SwarmError) -> StateValue? {
    switch try? await rebuiltForwards() {
    case .saved(let reading)?: return reading?.value
    case .deleted?: return .none
    case .changed(let value, _, _)?: return value
    case nil: return try await replayed()?.value
    }
  }

  /// Nil if the key was absent.
  ///
  /// - Parameter header: the key's current header, or that of its tombstone.
  func reading(header: KeyRecord.Header?, cache: DocumentCache) async throws(SwarmError) -> StateReading? {
    var version = try? await rebuiltBackwards(cache)
    if version == nil { version = try? await rebuiltForwards() }
    switch version {
    case .saved(let reading)?: return reading
    case .deleted?: return nil
    case .changed(let value, let change, let saved)?:
      // The index has neither strategies nor siblings.
      let strategy = saved ?? header.flatMap { $0.createdAt <= revision ? $0.strategy : nil }
      guard strategy == .lww else { return try await replayed() }
      return StateReading(
        key: snapshot.key, value: value, type: change.type, strategy: .lww, version: change.version,
        revision: change.revision, timestamp: change.timestamp, agent: change.agent, siblings: nil, cursor: cursor)
    case nil: return try await replayed()
    }
  }

  private func replayed() async throws(SwarmError) -> StateReading? {
    let past = try await SwarmState.past(of: journal, at: revision)
    return past.state.reading(of: snapshot.key, agents: past.agents, cursor: cursor)
  }

  /// Nil unless the revision is a recent version of a document.
  private func rebuiltBackwards(_ cache: DocumentCache) async throws -> Version? {
    guard let header = snapshot.record?.header, header.createdAt <= revision, !snapshot.holdsCounterOrSet,
      snapshot.horizon < revision,
      let change = try await changes(in: (snapshot.horizon + 1)...revision, limit: 1).last,
      Double(header.version - change.version) <= Double(header.version) * PastKey.undoneShare
    else { return nil }
    let versions = DocumentVersions(withoutPastOf: snapshot, journal: journal.entries, cache: cache)
    return try await versions.value(at: revision).map { .changed($0, by: change, nil) }
  }

  private func rebuiltForwards() async throws -> Version {
    guard indexer != nil else { throw NeedsReplay() }
    let checkpoint = try await journal.entries.checkpoints().last { $0.revision <= revision }?.revision ?? 0
    // The index lists the newest changes first. Keeping only each page's range bounds the memory.
    var pages: [ClosedRange<Revision>] = []
    var latest: HistoryPage.Change?
    var whole: HistoryPage.Change?
    var end = revision
    while whole == nil, end > checkpoint {
      let page = try await changes(in: (checkpoint + 1)...end, limit: pages.isEmpty ? 1 : HistorySearch.pageLimit)
      whole = page.last(where: \.replacesValue)
      guard let oldest = whole ?? page.first else { break }
      latest = latest ?? page.last
      pages.append(oldest.revision...end)
      end = oldest.revision - 1
    }
    var saved: StateReading?
    if whole == nil, checkpoint > 0 {
      saved = try await journal.entries.reading(of: snapshot.key, inCheckpoint: checkpoint, at: revision)
    }
    var value = saved?.value
    for page in pages.reversed() {
      let all = try await changes(in: page, limit: HistorySearch.pageLimit)
      guard all.first?.revision == page.lowerBound else { throw NeedsReplay() }
      value = try await applying(all, to: value)
    }
    // A trim may have taken a part of what was read.
    guard try await journal.entries.horizon() <= checkpoint else { throw NeedsReplay() }
    guard let latest else { return .saved(saved) }
    return value.map { .changed($0, by: latest, saved?.strategy) } ?? .deleted
  }

  /// The changes of the newest entries in a range, oldest first.
  private func changes(in revisions: ClosedRange<Revision>, limit: Int) async throws -> [HistoryPage.Change] {
    try Task.checkCancellation()
    let search = HistorySearch(subject: .key(snapshot.key), revisions: revisions, limit: limit)
    guard let records = try await indexer?.find(search, in: journal) else { throw NeedsReplay() }
    return try records.prefix(limit).reversed().flatMap { try $0.changes() }
  }

  private func applying(_ changes: [HistoryPage.Change], to start: StateValue?) async throws -> StateValue? {
    var value = start
    // Applying operations copies the value, so a run of small ones is applied at once.
    var pending: [StateOperation] = []
    func applyPending() throws {
      guard !pending.isEmpty else { return }
      guard let next = StateValue.applying(exchange(&pending, with: []), to: value) else { throw NeedsReplay() }
      value = next
    }
    for indexed in changes[(changes.lastIndex(where: \.replacesValue) ?? 0)...] {
      let change = try await indexed.addingContent(of: snapshot.key, from: journal).change
      switch change.content {
      case .deleted: value = .none
      case .value(let whole): value = whole
      case .operations(let operations): pending += operations
      }
      if change.documentPatch != nil || indexed.journalContent != nil { try applyPending() }
      if let patch = change.documentPatch { value = try patch.applied(to: value) }
    }
    try applyPending()
    return value
  }
}

extension HistoryPage.Change {
  /// Whether the value after the change is independent of the value before it.
  fileprivate var replacesValue: Bool {
    guard case .operations = content, journalContent != .value else { return true }
    return type == .register && documentPatch == nil && journalContent != .patch
  }
}
