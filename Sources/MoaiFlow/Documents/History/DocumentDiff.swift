import MoaiCRDT

/// The changes to a document between two revisions, for an agent that knew the first version (rule §4.15).
package struct DocumentDiff: Sendable {
  package struct Change: Sendable {
    package let change: ReadableChange
    /// It has several authors only if their writes are too many to tell apart.
    package let authors: [AgentID]
    /// Whether the reader had written the changed part.
    package let touchesReader: Bool
  }

  /// In the order in which they were made, because a later change can replace an earlier one.
  package let changes: [Change]
  /// Names the last version, for edits of its parts only.
  package let base: DocumentBase
}

/// Consecutive writes that a diff shows together.
private struct WriteRun: Sendable {
  var authors: [AgentID]
  var links: [DocumentLink]
  /// Whether the reader made the writes, and so needs no diff of them.
  let isKnown: Bool
}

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

extension DocumentVersions {
  /// The most runs whose authors a diff tells apart.
  private static let runLimit = 32
  /// The bytes of all versions that one diff may rebuild, which takes about a second.
  private static let rebuiltBytesLimit = 256 << 20

  fileprivate func diff(from start: Revision, to end: Revision, for reader: AgentID, skipping known: Set<Revision>)
    async throws(SwarmError) -> DocumentDiff?
  {
    guard let record = snapshot.record, record.header.createdAt <= start, start <= end,
      snapshot.type == .map || snapshot.type == .register, record.siblings(snapshot.agents) == nil,
      let history = try await links(reachingBackTo: start), let first = try await value(at: start)
    else { return nil }
    var runs: [WriteRun] = []
    var afterPlainWrites: (value: StateValue, authors: [AgentID])?
    if history.earliest > start {
      guard history.earliest <= end, let value = try await value(at: history.earliest) else { return nil }
      afterPlainWrites = (value, try await authors(after: start, through: history.earliest))
    }
    for link in history.links where link.revision > start && link.revision <= end {
      let isKnown = known.contains(link.revision)
      if runs.last?.authors != [link.author] || runs.last?.isKnown != isKnown {
        runs.append(WriteRun(authors: [link.author], links: [], isKnown: isKnown))
      }
      runs[runs.count - 1].links.append(link)
    }
    if runs.count > DocumentVersions.runLimit {
      runs = [WriteRun(authors: Set(runs.flatMap(\.authors)).sorted(), links: runs.flatMap(\.links), isKnown: false)]
    }
    let creator = try await link(at: history.earliest)?.author
    let work = DiffWork(
      reader: reader, earlier: history.links.filter { $0.revision <= start },
      earlierAuthor: history.earliest == record.header.createdAt ? creator : nil, first: first,
      afterPlainWrites: afterPlainWrites, runs: runs)
    let key = snapshot.key
    return await MergeLane.run(for: epoch, bytes: snapshot.size * (1 + runs.count)) {
      guard let result = work.run() else { return nil }
      let token = DocumentBase.Token(
        isSent: false, revision: end, hash: DocumentBase.Token.hash(of: result.value, in: key),
        scope: DocumentBase.Token.diffScope)
      return DocumentDiff(changes: result.changes, base: DocumentBase(.token(token)))
    }
  }

  /// The key's patches since a revision and some before it, oldest first, and the revision that they start from.
  private func links(reachingBackTo start: Revision) async throws(SwarmError) -> (
    links: [DocumentLink], earliest: Revision
  )? {
    let limit = min(
      DocumentVersions.authorSearch.upperBound, DocumentVersions.rebuiltBytesLimit / max(1, snapshot.size))
    var links: [DocumentLink] = []
    var olderCount = 0
    var position = snapshot.revision
    while olderCount < DocumentVersions.authorSearch.lowerBound, let link = try await link(at: position),
      link.previous > 0
    {
      if position <= start { olderCount += 1 } else if links.count == limit { return nil }
      links.append(link)
      position = link.previous
    }
    return (links.reversed(), position)
  }

  /// The key's writers in a part of the journal. Empty if that part is too long to read.
  private func authors(after start: Revision, through end: Revision) async throws(SwarmError) -> [AgentID] {
    guard end - start <= DocumentVersions.authorSearch.lowerBound else { return [] }
    var authors: Set<AgentID> = []
    for revision in start + 1...end {
      guard let link = try await link(at: revision) else { return [] }
      if case .none = link.change { continue }
      authors.insert(link.author)
    }
    return authors.sorted()
  }
}

/// The pure part of a diff.
private struct DiffWork: Sendable {
  let reader: AgentID
  /// Patches before the first version, which tell who wrote its parts.
  let earlier: [DocumentLink]
  /// The author of the parts that those patches did not write.
  let earlierAuthor: AgentID?
  let first: StateValue
  /// The version after the last write that has no patch, if there is one since the first version.
  let afterPlainWrites: (value: StateValue, authors: [AgentID])?
  let runs: [WriteRun]

  /// The changes, and the last version.
  func run() -> (changes: [DocumentDiff.Change], value: StateValue)? {
    var authorship = Authorship(0)
    var authors = [earlierAuthor]
    func note(_ patch: DocumentPatch, by author: AgentID?) {
      authorship.applyKeepingMovedParts(patch, as: authors.count)
      authors.append(author)
    }
    var changes: [DocumentDiff.Change] = []
    var value = first
    func show(_ new: StateValue, by writers: [AgentID]) {
      changes += ReadableChange.changes(from: value, to: new).map { change in
        let isReaders = change.old != .none && authors[authorship.lastChange(at: change.position)] == reader
        return DocumentDiff.Change(change: change, authors: writers, touchesReader: isReaders && writers != [reader])
      }
    }
    for link in earlier { note(link.write?.patch ?? .unchanged, by: link.author) }
    if let plain = afterPlainWrites {
      show(plain.value, by: plain.authors)
      note(DocumentPatch(from: value, to: plain.value), by: plain.authors.count == 1 ? plain.authors[0] : nil)
      value = plain.value
    }
    for run in runs {
      var new = value
      for link in run.links {
        guard let next = try? link.write?.patch.applied(to: new) else { return nil }
        new = next
      }
      if !run.isKnown { show(new, by: run.authors) }
      for link in run.links { note(link.write?.patch ?? .unchanged, by: link.author) }
      value = new
    }
    return (changes, value)
  }
}
