import MoaiCRDT

/// Names the authors of the stored parts that a merge reported.
struct ConflictAuthors {
  fileprivate let snapshot: DocumentSnapshot
  /// The key's latest patches, oldest first. Change n of ``authorship`` is element n - 1, and change 0 is older.
  fileprivate var links: [DocumentLink] = []
  fileprivate var authorship = Authorship(0)
  /// The author of the change before ``links``.
  fileprivate var earlier: AgentID?
  /// Whether the key is unchanged since the write's base.
  fileprivate var isBaseCurrent = false

  func naming(_ finding: Merger.Finding<MergeConflict>) -> MergeConflict {
    var conflict = finding.item
    conflict.key = snapshot.key
    // The author's own refused edit caused this conflict.
    if conflict.reason == .followsRejected { return conflict }
    // An ambiguous base has its positions in the base.
    if conflict.reason == .ambiguousBase, !isBaseCurrent { return conflict }
    if conflict.reason != .notFound || conflict.stored != nil { conflict.agent = author(at: finding.position) }
    return conflict
  }

  func naming(_ finding: Merger.Finding<DuplicateChange>) -> DuplicateChange {
    var duplicate = finding.item
    duplicate.agent = author(at: finding.position)
    return duplicate
  }

  private func author(at position: StoredPosition) -> AgentID? {
    let change = authorship.lastChange(at: position)
    if change > 0 { return links[change - 1].author }
    // A map knows the last writer of each top-level field, which is exact unless a patch has changed the field since.
    if case .field(let name)? = position.steps.first, snapshot.type == .map, authorship.fields[name] == nil,
      let written = snapshot.record?.writes(of: .field(name)).shown(snapshot.agents)
    {
      return snapshot.agents[written.agent]
    }
    return earlier
  }
}

extension DocumentVersions {
  /// How many patches are searched for an author. The lower bound covers a base that does not tell what was seen.
  static let authorSearch = 256...4_096

  /// Reads the key's recent patches, if the evaluation has anything to attribute.
  ///
  /// - Parameter base: the revision of the write's base.
  func authors(for evaluation: DocumentEvaluation, since base: Revision?) async throws(SwarmError) -> ConflictAuthors {
    var authors = ConflictAuthors(snapshot: snapshot)
    guard !(evaluation.conflicts.isEmpty && evaluation.dropped.isEmpty && evaluation.duplicates.isEmpty) else {
      return authors
    }
    authors.isBaseCurrent = base ?? 0 >= snapshot.revision
    authors.earlier = snapshot.record.map { snapshot.agents[$0.header.agent] }
    var position = snapshot.unchangedSince
    while true {
      guard let link = try await link(at: position) else {
        if !authors.links.isEmpty { authors.earlier = nil }
        break
      }
      // The key's header is more exact for the last change, which a vote may have made in another agent's name.
      if !authors.links.isEmpty || authors.earlier == nil { authors.earlier = link.author }
      guard link.previous > 0, snapshot.record != nil else { break }
      let search = DocumentVersions.authorSearch
      guard authors.links.count < (position > base ?? .max ? search.upperBound : search.lowerBound) else {
        authors.earlier = nil
        break
      }
      authors.links.append(link)
      position = link.previous
    }
    authors.links.reverse()
    for (index, link) in authors.links.enumerated() {
      authors.authorship.apply(link.write?.patch ?? .unchanged, as: index + 1)
    }
    return authors
  }
}
