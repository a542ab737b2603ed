import MoaiCRDT

extension Swarm {
  /// Nil if the history is gone or too long, or if the key is not a document or was created after `start`.
  ///
  /// - Parameter known: the revisions of the reader's own writes that it need not see.
  package nonisolated func diff(
    of key: StateKey, from start: Revision, to end: Revision, for reader: AgentID, skipping known: Set<Revision> = []
  ) async -> DocumentDiff? {
    let versions = versionsWithoutReplay(of: await step { $0.snapshot(of: key) })
    return try? await versions.diff(from: start, to: end, for: reader, skipping: known)
  }

  /// The version that a base started from, and the writes that its author has made from it since.
  ///
  /// - Parameter isKnown: whether the author has learned the whole stored value at the revision of one of its writes.
  /// - Returns: nil if the base does not tell.
  package nonisolated func origin(of base: DocumentBase, in key: StateKey, isKnown: (Revision) -> Bool) async
    -> (revision: Revision, writes: Set<Revision>, isWhole: Bool)?
  {
    if case .reference(let reference) = base.kind { return (reference.number, [], false) }
    guard case .token(var token) = base.kind else { return nil }
    let versions = versionsWithoutReplay(of: await step { $0.snapshot(of: key) })
    var writes: Set<Revision> = []
    while token.isSent, !isKnown(token.revision) {
      guard writes.count < DocumentVersions.authorSearch.lowerBound,
        let origin = try? await versions.link(at: token.revision)?.write?.sent?.recipe?.origin,
        writes.insert(token.revision).inserted
      else { return nil }
      token = origin
    }
    let isWhole = token.isSent || token.scope == nil || token.scope == DocumentBase.Token.diffScope
    let isAmbiguous = if case .token(let first) = base.kind { first.isAmbiguous } else { false }
    return (token.revision, writes, isWhole && !isAmbiguous)
  }

  /// Keeps a document's current value in the cache, so that a later diff can start from it across plain writes.
  ///
  /// - Returns: its base, or nil unless the key is a document at this revision.
  package func retainVersion(of key: StateKey, at revision: Revision) -> DocumentBase? {
    let snapshot = step { $0.snapshot(of: key) }
    let versions = versionsWithoutReplay(of: snapshot)
    guard snapshot.revision == revision, canMerge(key), let value = versions.currentValue() else { return nil }
    documentCache.retain(value, at: versions.place(revision), bytes: snapshot.size)
    let hash = DocumentBase.Token.hash(of: value, in: key)
    return DocumentBase(.token(.init(isSent: false, revision: revision, hash: hash, scope: nil)))
  }
}
