import MoaiCRDT

/// A copy's kept edit, as a member of a chain of refusals (rule §5.15).
struct KeptEdit: Sendable {
  let id: Revision
  let author: AgentID
  let sight: DocumentSight

  /// Nil unless the request is the edit of a copy.
  init?(_ id: Revision, _ request: KeptRequest, by author: AgentID) {
    guard let sight = request.sights.values.first, sight.isFromCopy else { return nil }
    self.id = id
    self.author = author
    self.sight = sight
  }

  /// Its former IDs and its current one.
  var ids: [Revision] { sight.dependencies.formerIDs + [id] }

  /// The later edits that were refused because of this one, or for the same cause, in the order of their refusals.
  func followers(among edits: [KeptEdit]) -> [KeptEdit] {
    let ownCauses = Set(sight.dependencies.causes).subtracting([0])
    var chain = Set(ids)
    return edits.filter { $0.ids[0] > ids[0] }.sorted { $0.ids[0] < $1.ids[0] }.filter { edit in
      let causes = edit.sight.dependencies.causes
      // A deletion is a cause for the edits of all agents.
      guard !chain.isDisjoint(with: causes) || edit.author == author && !ownCauses.isDisjoint(with: causes) else {
        return false
      }
      chain.formUnion(edit.ids)
      return true
    }
  }
}

extension KeptRequest {
  /// The sights for a settlement. If it is refused, they link the write's new ID to this one.
  func sights(keptAs id: Revision) -> [StateKey: DocumentSight] {
    sights.mapValues { sight in
      var sight = sight
      if sight.isFromCopy { sight.dependencies.addFormerIDs([id]) }
      return sight
    }
  }
}
