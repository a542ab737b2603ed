import MoaiCRDT

// Finds the edits that a copy made in a document which has since been deleted (rule §5.13).
extension DocumentVersions {
  /// The revision of the deletion, if an edit that began with `seen` belongs to the deleted document.
  ///
  /// - Parameters:
  ///   - mark: the copy's mark, if its key has been deleted.
  ///   - lastEdit: the revision of the copy's last decided edit, or 0.
  ///   - previous: the agent's last edit, if that belonged to a deleted document.
  func deletion(
    after seen: StateValue?, isMarked: Bool, mark: OutdatedCopies.Mark?, lastEdit: Revision,
    previous: Ghosts.OutdatedEdit?
  ) async throws(SwarmError) -> Revision? {
    guard let seen else { return nil }
    let createdAt = snapshot.record?.header.createdAt ?? .max
    if let previous, isMarked || seen.contentHash == previous.result {
      return try await search(for: seen) == .found ? nil : previous.deletedAt
    }
    // Once one edit belongs to the new document, all later ones do.
    guard let mark, lastEdit < createdAt else { return nil }
    guard case .missing(let since) = try await search(for: seen) else { return nil }
    // A plain write or a trim can end the search before it reaches the value that the author saw.
    return since <= max(createdAt, mark.seenSince ?? 0) ? mark.deletedAt : nil
  }

  /// Whether a trim has erased the document that was deleted at or after a revision.
  func isErased(deletedAt revision: Revision) async throws(SwarmError) -> Bool {
    guard revision <= snapshot.horizon else { return false }
    guard let createdAt = snapshot.record?.header.createdAt else { return snapshot.unchangedSince <= snapshot.horizon }
    if createdAt <= snapshot.horizon { return true }
    return try await value(at: snapshot.horizon) == nil
  }

  private enum Search: Equatable {
    case found
    /// The key has not had the value since this revision.
    case missing(since: Revision)
  }

  /// Searches the key's versions, back to its creation or as far as its patches lead.
  private func search(for wanted: StateValue) async throws(SwarmError) -> Search {
    var value = currentValue()
    var position = snapshot.revision
    for _ in 0..<linkLimit {
      if value == wanted { return .found }
      guard let link = try await link(at: position), link.previous > 0 else { break }
      value = try link.undone(on: value)
      position = link.previous
    }
    return value == wanted ? .found : .missing(since: position)
  }
}
