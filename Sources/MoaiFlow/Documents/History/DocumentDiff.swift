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

extension DocumentVersions {
  /// The most runs whose authors a diff tells apart.
  private static let runLimit = 32
  /// The bytes of all versions that one diff may rebuild, which takes about a second.
  private static let rebuiltBytesLimit = 256 << 20

  func diff(from start: Revision, to end: Revision, for reader: AgentID, skipping known: Set<Revision>)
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
