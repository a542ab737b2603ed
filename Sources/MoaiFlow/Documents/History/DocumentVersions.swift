import MoaiCRDT

/// The change that one entry made to a key, as a link to the key's previous version.
struct DocumentLink: Sendable {
  let revision: Revision
  let author: AgentID
  let change: Change
  /// The key's revision before the entry. It is 0 if the key was absent, or if there is no patch.
  let previous: Revision
  /// Set if the entry is the edit of a copy.
  var copyEdit: CopyEditStamp?
  var isSettlement = false

  enum Change: Sendable {
    /// The entry did not write the key.
    case none
    case patch(PatchWrite)
    /// The operations on the key if it is a map, and the revision that their author claimed to have seen.
    case plain([StateOperation], base: Revision?, isConditional: Bool)
    case rewind
  }

  /// Nil if the entry did not write the key as a document.
  var write: PatchWrite? { if case .patch(let write) = change { write } else { nil } }
}

extension DocumentLink {
  /// - Parameter writes: the entry's writes of the key.
  init(_ writes: [KeyWrite], by author: AgentID, at revision: Revision) {
    switch writes.first?.content {
    case nil: self.init(revision: revision, author: author, change: .none, previous: 0)
    case .patch(let write)?:
      self.init(revision: revision, author: author, change: .patch(write), previous: writes[0].condition ?? 0)
    case .operations?, .value?, .delete?:
      let operations = writes.flatMap(\.operations).filter { $0.type == .map }
      let change = Change.plain(
        operations, base: writes[0].base ?? writes[0].condition,
        isConditional: writes[0].base == nil && writes[0].condition != nil)
      self.init(revision: revision, author: author, change: change, previous: 0)
    }
  }

  init(_ entry: Entry, of key: StateKey, at revision: Revision) {
    switch entry.action {
    case .command(.state(.rewind)) where entry.restoresParts(of: key),
      .write(.state(.rewind), _) where entry.restoresParts(of: key):
      self.init(revision: revision, author: entry.author, change: .rewind, previous: 0)
    case .command, .write: self.init(entry.writes.filter { $0.key == key }, by: entry.author, at: revision)
    case .approval(_, let plan): self.init(plan.writes.filter { $0.key == key }, by: plan.author, at: revision)
    case .conflict, .copies, .settingsChange, .failedCheck, .failedBound, .questionPrune, .submission, .selectiveClaim,
      .erasure, .notificationClaim,
      .agentSweep:
      self.init([], by: entry.author, at: revision)
    }
    copyEdit = entry.action.copyEdit
    isSettlement = entry.action.settles != nil
  }

  /// An estimate of the memory that it retains.
  var approximateSize: Int {
    switch change {
    case .patch(let write): write.patch.approximateSize + (write.sent?.recipe?.patch.approximateSize ?? 0)
    case .plain(let operations, _, _): operations.reduce(0) { $0 + $1.approximateSize }
    case .none, .rewind: 0
    }
  }
}

extension Entry {
  /// Whether a rewind changes the key by anything other than a patch.
  fileprivate func restoresParts(of key: StateKey) -> Bool {
    stateKeys.contains(key) && !writes.contains { $0.key == key && $0.document != nil }
  }
}

/// Rebuilds earlier versions of one key by undoing its own patches (rule §4.15).
///
/// Each patch names the key's previous revision, so the cost depends on the key's changes and not on the swarm's. A
/// plain write has no such link. Going back across one uses the key's recent changes, or else ``PastKey``.
struct DocumentVersions: Sendable {
  /// The patches that are held before they are undone. Up to then, a cached version can still save the work.
  private static let pendingLimit = 256

  let snapshot: DocumentSnapshot
  let journal: any Journal
  let cache: DocumentCache
  /// Finds a value that the key's patches and recent changes do not give.
  let past: @Sendable (Revision) async throws(SwarmError) -> StateValue?

  var epoch: Epoch { journal.epoch }

  func place(_ revision: Revision, _ kind: DocumentCache.Place.Kind = .stored) -> DocumentCache.Place {
    DocumentCache.Place(
      key: snapshot.key, revision: revision, kind: kind, horizon: revision > snapshot.horizon ? 0 : snapshot.horizon)
  }

  /// The cache is shared, so it holds only the versions that are in the journal.
  func cached(_ revision: Revision, _ kind: DocumentCache.Place.Kind = .stored) -> StateValue? {
    snapshot.isStored(revision) ? cache.value(at: place(revision, kind)) : nil
  }

  func remember(_ value: StateValue, at revision: Revision, _ kind: DocumentCache.Place.Kind = .stored, bytes: Int) {
    if snapshot.isStored(revision) { cache.note(value, at: place(revision, kind), bytes: bytes) }
  }

  /// The value in the snapshot. It is cached, because it is about to become the base of other writers.
  func currentValue() -> StateValue? {
    guard let record = snapshot.record else { return nil }
    if let known = cached(snapshot.revision) { return known }
    let value = record.view(snapshot.agents)
    remember(value, at: snapshot.revision, bytes: snapshot.size)
    return value
  }

  /// The key's value at a revision, or nil if it was absent.
  ///
  /// - Throws: `.trimmed` if that needs history from before the horizon.
  func value(at revision: Revision) async throws(SwarmError) -> StateValue? {
    if revision == 0 { return nil }
    if revision >= snapshot.unchangedSince { return currentValue() }
    if let known = cached(revision) { return known }
    var value = try await undoingPatches(after: revision)
    if value == nil { value = try await acrossPlainWrites(at: revision) }
    if let value { remember(value, at: revision, bytes: value.encodedSize) }
    return value
  }

  /// Nil if a change after the revision is not a patch.
  private func undoingPatches(after revision: Revision) async throws(SwarmError) -> StateValue? {
    guard let record = snapshot.record, record.header.createdAt <= revision else { return nil }
    var value = currentValue()
    var pending: [DocumentLink] = []
    var position = snapshot.revision
    while position > revision {
      guard let link = try await link(at: position), link.previous > 0 else { return nil }
      pending.append(link)
      position = link.previous
      if let known = cached(position) {
        value = known
        pending = []
      } else if position <= revision || pending.count == DocumentVersions.pendingLimit {
        for link in pending { value = try link.undone(on: value) }
        pending = []
      }
    }
    return value
  }

  private func acrossPlainWrites(at revision: Revision) async throws(SwarmError) -> StateValue? {
    if let record = snapshot.record, record.header.type != .register, let changed = record.recent.shown(at: revision) {
      if record.header.type == .counter { return changed[.whole] ?? currentValue() }
      return StateValue.applying(changed.map { $0.key.operation(showing: $0.value) }, to: currentValue())
    }
    guard revision >= snapshot.horizon else {
      throw DocumentVersions.staleBase("history is trimmed to revision \(snapshot.horizon)")
    }
    return try await past(revision)
  }

  /// Nil if the entry is behind the horizon.
  func link(at revision: Revision) async throws(SwarmError) -> DocumentLink? {
    guard revision > snapshot.horizon else { return nil }
    guard snapshot.isStored(revision) else { return snapshot.queuedLinks.first { $0.revision == revision } }
    if let known = cache.link(of: snapshot.key, at: revision) { return known }
    let stored: JournalEntry?
    do { stored = try await journal.read(after: revision - 1, entryLimit: 1, byteLimit: 1).first } catch .trimmed {
      return nil
    } catch {
      throw SwarmError(error)
    }
    guard let entry = try stored?.entry(after: revision - 1) else { return nil }
    let link = DocumentLink(entry, of: snapshot.key, at: revision)
    cache.note(link, of: snapshot.key)
    return link
  }

  static func staleBase(_ reason: String) -> SwarmError {
    .trimmed("the base cannot be used, because \(reason); read the key again, and use its base")
  }
}

extension DocumentVersions {
  /// For a caller that has a cheaper way than reading the swarm's past.
  init(withoutPastOf snapshot: DocumentSnapshot, journal: any Journal, cache: DocumentCache) {
    self.init(snapshot: snapshot, journal: journal, cache: cache) { _ throws(SwarmError) in
      throw DocumentVersions.staleBase("the key was not written as a document since")
    }
  }
}

extension DocumentLink {
  /// The value before the entry.
  func undone(on value: StateValue?) throws(SwarmError) -> StateValue? {
    do { return try write?.patch.reversed.applied(to: value) } catch {
      throw .engine(.failed("the patch of entry \(revision) does not match the value of its key"))
    }
  }
}
