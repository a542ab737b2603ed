import MoaiCRDT

/// A write's base, with the value that it names.
struct ResolvedBase: Sendable {
  var sight = DocumentSight()
  /// Names the same value for a later rebuild. Nil if the value did not come from the swarm.
  var token: DocumentBase.Token?
  var ambiguity: AmbiguousBase?
}

extension DocumentVersions {
  /// The most writes in a row that an author can make without a read, and still have its base rebuilt from the journal.
  private static let recipeLimit = 10_000

  func resolve(_ base: DocumentBase?, of author: AgentID, current: StateValue?) async throws(SwarmError) -> ResolvedBase
  {
    var resolved = ResolvedBase()
    switch base?.kind {
    case nil: return resolved
    case .value(let value):
      resolved.sight.value = value
      return resolved
    case .token(let token):
      let value = try await value(of: token)
      resolved.sight = DocumentSight(value: value, scope: token.isAmbiguous ? nil : token.scope)
      resolved.token = token
      if token.isAmbiguous { resolved.ambiguity = try await ambiguity(of: value, at: token.revision, for: author) }
    case .reference(let reference):
      let revision = reference.number
      guard let value = try await value(at: revision) else { return resolved }
      resolved.sight = DocumentSight(value: value)
      resolved.ambiguity = try await ambiguity(of: value, at: revision, for: author)
      let hash = DocumentBase.Token.hash(of: value, in: snapshot.key)
      resolved.token = .init(isSent: false, revision: revision, hash: hash, scope: nil)
    }
    if let ambiguity = resolved.ambiguity {
      resolved.sight.certain = ambiguity.certain
      resolved.sight.scope = DocumentBase.Token.ambiguousScope
    }
    if let token = resolved.token, let record = snapshot.record {
      resolved.sight.isRecreated = record.header.createdAt > token.revision
    }
    return resolved
  }

  /// The value that a base names. Nil if the key was absent.
  func value(of base: DocumentBase) async throws(SwarmError) -> StateValue? {
    switch base.kind {
    case .value(let value): return value
    case .token(let token): return try await value(of: token)
    case .reference(let reference): return try await value(at: reference.number)
    }
  }

  private func value(of token: DocumentBase.Token) async throws(SwarmError) -> StateValue {
    let value = token.isSent ? try await sentValue(at: token.revision) : try await value(at: token.revision)
    guard let value, DocumentBase.Token.hash(of: value, in: snapshot.key) == token.hash else {
      throw DocumentVersions.staleBase("it is mistyped, or is from another key or from before a restore")
    }
    return value
  }

  /// The value that an author's latest document write sent. Nil if it has made none since the base.
  ///
  /// - Parameter base: the revision of the base, if it has one.
  func lastValue(sentBy author: AgentID, since base: Revision?) async throws(SwarmError) -> StateValue? {
    var position = snapshot.revision
    for _ in 0..<(base == nil ? DocumentVersions.authorSearch.lowerBound : DocumentVersions.authorSearch.upperBound) {
      guard position > base ?? 0, let link = try await link(at: position) else { break }
      if link.author == author, let sent = link.write?.sent {
        do { return sent.recipe == nil ? try await value(at: position) : try await sentValue(at: position) } catch {
          guard case .trimmed = error else { throw error }
          break
        }
      }
      position = link.previous
    }
    return nil
  }

  /// The value that the write at a revision sent. Nil if that write left no way to rebuild it.
  func sentValue(at revision: Revision) async throws(SwarmError) -> StateValue? {
    var patches: [DocumentPatch] = []
    var position = revision
    var value = cached(position, .sent)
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
      value = cached(position, .sent)
    }
    for patch in patches.reversed() { value = try? patch.applied(to: value) }
    if let value, !patches.isEmpty { remember(value, at: revision, .sent, bytes: value.encodedSize) }
    return value
  }
}

extension RevisionReference {
  package var number: Revision {
    switch self {
    case .revision(let revision): revision
    case .cursor(let cursor): cursor.revision
    }
  }
}
