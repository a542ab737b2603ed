import MoaiCRDT

/// Why a run of typing must be merged instead of placed.
enum UnplacedRun: Error {
  /// Another agent has removed some of the text that it removes.
  case contested
  /// It collides in another way, or the changes since its base are not known.
  case unknown
}

extension DocumentVersions {
  /// The most changes that a run is moved past, and the most bytes that rebuilding their versions may copy.
  private static let movingLimit = (changes: 4_096, bytes: 256 << 20)

  /// Adds a copy's run of typing to the current value, at its exact place (rule §3.13).
  ///
  /// A diff cannot tell which of two equal letters is new, so the run is moved past the key's stored patches instead.
  ///
  /// - Parameter base: a revision at which the key had the value in the sight.
  func place(_ sight: DocumentSight, from base: Revision?) async throws(SwarmError) -> Result<
    DocumentPatch, UnplacedRun
  > {
    let rules = snapshot.rules.adding(sight.rules)
    guard let run = sight.run, !sight.followsRejected, run.splice.old != run.splice.new, rules.hasTypedTexts
    else { return .failure(.unknown) }
    var step = DocumentChange(run.splice, at: run.path, continuesRun: run.start == .continued)
    let stored = currentValue()
    if sight.value != stored {
      guard let base, let links = try await links(after: base) else { return .failure(.unknown) }
      let move = await MergeLane.run(bytes: snapshot.size) { [step] in
        self.moving(step, past: links, from: sight.value, rules: rules)
      }
      switch move {
      case .success(let moved): step = moved
      case .failure(let reason): return .failure(reason)
      }
    }
    guard rules.isTyped(step.path), let splice = step.splice,
      let patch = DocumentPatch(splice, at: step.path.segments[...], in: stored)
    else { return .failure(.unknown) }
    return .success(patch)
  }

  /// The key's patches after a revision, oldest first. Nil if they are too many, or one change was not a patch.
  private func links(after base: Revision) async throws(SwarmError) -> [DocumentLink]? {
    let limit = min(Self.movingLimit.changes, Self.movingLimit.bytes / max(1, snapshot.size))
    guard snapshot.record != nil else { return nil }
    var links: [DocumentLink] = []
    var position = snapshot.revision
    while position > base {
      guard links.count < limit, let link = try await link(at: position), link.previous > 0 else { return nil }
      links.append(link)
      position = link.previous
    }
    return links.reversed()
  }

  private func moving(_ step: DocumentChange, past links: [DocumentLink], from base: StateValue?, rules: MergeRules)
    -> Result<DocumentChange, UnplacedRun>
  {
    var own = [step]
    var value = base
    for link in links {
      guard let patch = link.write?.patch, let steps = patch.textSteps(on: value, isTyped: rules.isTyped),
        let next = try? patch.applied(to: value)
      else { return .failure(.unknown) }
      for var foreign in steps {
        if let collision = own.move(past: &foreign) { return .failure(collision.isWithRemoval ? .contested : .unknown) }
      }
      value = next
    }
    return .success(own[0])
  }
}
