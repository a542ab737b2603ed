import MoaiCRDT

/// For each copy, how far back its client may have moved pending typing past other changes (rule §5.14).
///
/// A client that moves typing past a changed ID puts it into another record. The hub then responds with `stale_base`,
/// and the client sends what its author saw. A copy without an anchor is doubted, so the anchors need not be stored.
struct PreviewAnchors: Sendable {
  enum Anchor: Sendable, Equatable {
    /// No pending edit has been moved past a changed ID up to this revision.
    case trusted(Revision)
    /// The revision becomes trusted once the edits that were pending there are decided.
    case doubted(Revision)
  }

  private static let limit = 2 * CopyTable.limit

  private var anchors: [ReplicaID: Anchor] = [:]

  subscript(copy: ReplicaID) -> Anchor? {
    get { anchors[copy] }
    set {
      if anchors.count >= PreviewAnchors.limit { anchors = [:] }
      anchors[copy] = newValue
    }
  }
}

extension CopyRequestHandler {
  /// Refuses a request of typed previews that may have been moved into another record or document.
  func checkPreviews(of request: CopyEdits, on value: StateValue?) async throws(SwarmError) {
    guard let base = request.base?.revision, case .patch(let first)? = request.edits.first?.content,
      first.from.isEmpty, !first.steps.isEmpty
    else { return }
    let rules = rules.adding(first.rules)
    guard first.steps.allSatisfy({ $0.offset != nil && rules.isTyped($0.path) }) else { return }
    var mayBeOutdated = ghosts.outdatedEdit != nil
    if outdatedMark != nil, await lastEdit < swarm.snapshot(of: record.key).record?.header.createdAt ?? .max {
      mayBeOutdated = true
    }
    let texts = Set(request.edits.flatMap(\.steps).map(\.path))
    guard mayBeOutdated || texts.contains(where: { value?.hasID(above: $0, in: rules.idFields) == true }) else {
      return
    }
    var isTrusted = false
    if !mayBeOutdated, case .trusted(let anchor)? = anchor, record.rejectionRevisions.last ?? 0 <= anchor {
      isTrusted = try await keepsIDs(from: anchor, to: base, ending: value, fields: rules.idFields)
    }
    await swarm.setAnchor(isTrusted ? .trusted(base) : .doubted(base), of: copy)
    if !isTrusted { throw .refused(.copy(.staleBase(copy))) }
  }

  /// Whether no patch that the client can have received between two revisions changes an ID.
  private func keepsIDs(from anchor: Revision, to base: Revision, ending value: StateValue?, fields: Set<UTF8String>)
    async throws(SwarmError) -> Bool
  {
    guard anchor < base else { return true }
    let versions = await swarm.versionsWithoutReplay(of: swarm.snapshot(of: record.key))
    guard let links = try await versions.links(after: anchor) else { return false }
    let patches = links.filter { $0.revision <= base && $0.copyEdit?.copy != copy }.compactMap(\.write?.patch)
    if patches.contains(where: { $0.changesID(in: fields) }) { return false }
    guard patches.contains(where: \.removesContainer) else { return true }
    // After a reconnection, the client gets one difference, which can show a removal and an addition as an edit.
    guard let old = try? await versions.value(at: anchor) else { return false }
    return await MergeLane.run(for: swarm.epoch, bytes: versions.snapshot.size) {
      !DocumentPatch(from: old, to: value).changesID(in: fields)
    }
  }
}

extension Swarm {
  func setAnchor(_ anchor: PreviewAnchors.Anchor, of copy: ReplicaID) { step { $0.previewAnchors[copy] = anchor } }
}

extension StateValue {
  /// Whether an object on the way to a path has an ID.
  fileprivate func hasID(above path: DocumentPath, in fields: Set<UTF8String>) -> Bool {
    var part: StateValue? = self
    for segment in path.segments {
      if let object = part?.objectValue, fields.contains(where: { object[$0] != nil }) { return true }
      part = part?.step(to: segment).flatMap { part?[step: $0] }
    }
    return false
  }
}

extension DocumentPatch {
  fileprivate func changesID(in fields: Set<UTF8String>) -> Bool {
    switch self {
    case .fields(let changes): changes.contains { fields.contains($0.name) || $0.patch.changesID(in: fields) }
    case .items(let changes):
      changes.contains { if case .edit(_, let patch) = $0 { patch.changesID(in: fields) } else { false } }
    case .replace, .lines, .text: false
    }
  }

  /// Whether it removes or replaces an object, a list or an item.
  fileprivate var removesContainer: Bool {
    switch self {
    case .replace(let old, _): old?.isContainer == true
    case .fields(let changes): changes.contains(where: \.patch.removesContainer)
    case .items(let changes):
      changes.contains { change in
        switch change {
        case .splice(_, let old, _): !old.isEmpty
        case .edit(_, let patch): patch.removesContainer
        }
      }
    case .lines, .text: false
    }
  }
}
