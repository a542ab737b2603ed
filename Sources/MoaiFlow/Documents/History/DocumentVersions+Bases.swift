import MoaiCRDT

/// A write's base, with the value that it names.
struct ResolvedBase: Sendable {
  var sight = DocumentSight()
  /// Names the same value for a later rebuild. Nil if the value did not come from the swarm.
  var token: DocumentBase.Token?
}

extension DocumentVersions {
  /// The most writes in a row that an author can make without a read, and still have its base rebuilt from the journal.
  private static let recipeLimit = 10_000
  /// How many earlier changes are checked for what an edit without a base had not seen.
  private static let unseenLimit = 32

  func resolve(_ base: DocumentBase?, of author: AgentID, current: StateValue?) async throws(SwarmError) -> ResolvedBase
  {
    var resolved = ResolvedBase()
    switch base?.kind {
    case nil: return resolved
    case .value(let value):
      resolved.sight.value = value
      return resolved
    case .token(let token):
      let value = token.isSent ? try await sentValue(at: token.revision) : try await value(at: token.revision)
      guard let value, DocumentBase.Token.hash(of: value, in: snapshot.key) == token.hash else {
        throw DocumentVersions.staleBase("it is mistyped, or is from another key or from before a restore")
      }
      resolved.sight = DocumentSight(value: value, scope: token.scope)
      resolved.token = token
    case .reference(let reference):
      let revision = reference.number
      guard let value = try await value(at: revision) else { return resolved }
      resolved.sight = DocumentSight(value: value, certain: try await certainValue(at: revision, value, of: author))
      let hash = DocumentBase.Token.hash(of: value, in: snapshot.key)
      resolved.token = .init(isSent: false, revision: revision, hash: hash, scope: nil)
    }
    if let token = resolved.token, let record = snapshot.record {
      resolved.sight.isRecreated = record.header.createdAt > token.revision
    }
    return resolved
  }

  /// The value that the write at a revision sent. Nil if that write left no way to rebuild it.
  private func sentValue(at revision: Revision) async throws(SwarmError) -> StateValue? {
    var patches: [DocumentPatch] = []
    var position = revision
    var value = cache.value(at: place(position, .sent))
    while value == nil {
      guard patches.count < DocumentVersions.recipeLimit else {
        throw DocumentVersions.staleBase("it follows \(DocumentVersions.recipeLimit) writes without a read")
      }
      guard let link = try await link(at: position) else {
        throw DocumentVersions.staleBase("history is trimmed to revision \(snapshot.horizon)")
      }
      guard let recipe = link.write?.sent?.recipe else { return nil }
      patches.append(recipe.patch)
      guard let origin = recipe.origin, origin.isSent, origin.revision < position else {
        value = try await self.value(at: min(position, recipe.origin?.revision ?? position))
        break
      }
      position = origin.revision
      value = cache.value(at: place(position, .sent))
    }
    for patch in patches.reversed() { value = try? patch.applied(to: value) }
    if let value, !patches.isEmpty { cache.note(value, at: place(revision, .sent), bytes: value.encodedSize) }
    return value
  }

  /// If a plain revision is that of the author's own merged write, returns the value that the author had for certain.
  private func certainValue(at revision: Revision, _ value: StateValue, of author: AgentID) async throws(SwarmError)
    -> StateValue?
  {
    if let sent = cache.value(at: place(revision, .unchanged(author))) { return sent }
    guard revision <= snapshot.revision, let link = try await link(at: revision), link.author == author,
      let write = link.write, !write.patch.isEmpty
    else { return nil }
    guard let sent = write.sent else { return try await withoutOthersChanges(before: link, value) }
    return sent.recipe == nil ? nil : try await sentValue(at: revision)
  }

  /// An edit without a base shows its author nothing. This undoes what other agents changed shortly before it.
  private func withoutOthersChanges(before edit: DocumentLink, _ value: StateValue) async throws(SwarmError)
    -> StateValue?
  {
    var certain: StateValue? = value
    var after = try edit.undone(on: value)
    var position = edit.previous
    var merger = Merger(sameChange: .accept) { _ in .stored }
    merger.removalKeepsAdditions = true
    for _ in 0..<DocumentVersions.unseenLimit {
      guard let link = try await link(at: position), link.previous > 0 else { break }
      if link.author == edit.author, let sent = link.write?.sent, sent.recipe == nil { break }
      let before = try link.undone(on: after)
      if link.author != edit.author { certain = merger.merge(after, certain, before) }
      after = before
      position = link.previous
    }
    return certain == value ? nil : certain
  }
}

extension RevisionReference {
  fileprivate var number: Revision {
    switch self {
    case .revision(let revision): revision
    case .cursor(let cursor): cursor.revision
    }
  }
}
