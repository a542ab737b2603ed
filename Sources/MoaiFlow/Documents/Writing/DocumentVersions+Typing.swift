import MoaiCRDT

/// Why a run of typing must be merged instead of placed.
enum UnplacedRun: Error {
  /// Another agent has removed some of the text that it removes.
  case contested
  /// It collides in another way, or the changes since its base are not known.
  case unknown
}

/// Connects the value that a copy's edit began with to a revision of its key.
struct RunBase: Sendable, Hashable {
  let revision: Revision
  /// Other agents' steps, which lead from the copy's value to the key's value at the revision.
  var missed: [DocumentChange] = []
}

extension DocumentVersions {
  /// The most changes that a run is moved past, the most bytes that rebuilding their versions may copy, and the most
  /// pairs of steps.
  private static let movingLimit = (changes: 4_096, bytes: 256 << 20, pairs: 1 << 20)

  /// Adds a copy's steps in typed texts to the current value, at their exact places (rule §3.13).
  ///
  /// A diff cannot tell which of two equal letters is new, so the steps are moved past the key's stored patches instead.
  func place(_ run: CopyWrite) async throws(SwarmError) -> Result<PatchWrite, UnplacedRun> {
    let rules = snapshot.rules.adding(run.sight.rules)
    let isTyping = { (step: DocumentChange) in step.splice != nil && rules.isTyped(step.path) }
    guard let type = snapshot.type, run.steps.allSatisfy(isTyping), !run.sight.followsRejected, !run.sight.isRecreated,
      run.sight.dependencies.isEmpty, run.dependence.guesses.isEmpty
    else { return .failure(.unknown) }
    var steps = run.steps
    let stored = currentValue()
    if run.sight.value != stored {
      switch try await moving(run, upTo: snapshot.revision) {
      case .success(let moved) where moved.value == stored && moved.own.allSatisfy(isTyping): steps = moved.own
      case .success: return .failure(.unknown)
      case .failure(let reason): return .failure(reason)
      }
    }
    guard steps.count == 1, let splice = steps[0].splice, splice.old != splice.new else {
      return await MergeLane.run(for: epoch, bytes: snapshot.size) { [steps] in
        guard let value = try? steps.applied(to: stored) else { return .failure(.unknown) }
        return .success(PatchWrite(type: type, patch: DocumentPatch(from: stored, to: value).compacted(on: stored)))
      }
    }
    guard let patch = DocumentPatch(splice, at: steps[0].path.segments[...], in: stored) else {
      return .failure(.unknown)
    }
    var write = PatchWrite(type: type, patch: patch)
    if steps[0].isContested { write.noteSharedRemoval(at: steps[0].path) }
    return .success(write)
  }

  /// The base of the edit that follows a run in its request. Nil if the run has collided with another change.
  ///
  /// - Parameter entry: the revision of the run's entry.
  func base(after run: CopyWrite, at entry: Revision) async throws(SwarmError) -> RunBase? {
    guard case .success(let moved) = try await moving(run, upTo: entry - 1) else { return nil }
    return RunBase(revision: entry, missed: moved.foreign)
  }

  /// The most patches that one search reads.
  var linkLimit: Int { min(Self.movingLimit.changes, Self.movingLimit.bytes / max(1, snapshot.size)) }

  /// The key's patches after a revision, oldest first. Nil if they are too many, or one change was not a patch.
  func links(after base: Revision) async throws(SwarmError) -> [DocumentLink]? {
    guard snapshot.record != nil else { return nil }
    var links: [DocumentLink] = []
    var position = snapshot.revision
    while position > base {
      guard links.count < linkLimit, let link = try await link(at: position), link.previous > 0 else { return nil }
      links.append(link)
      position = link.previous
    }
    return links.reversed()
  }

  private struct MovedRun: Sendable {
    var own: [DocumentChange]
    var foreign: [DocumentChange]
    /// The value that the run's moved steps apply to.
    var value: StateValue?
  }

  private func moving(_ run: CopyWrite, upTo last: Revision) async throws(SwarmError) -> Result<
    MovedRun, UnplacedRun
  > {
    guard let base = run.base, let links = try await links(after: base.revision) else { return .failure(.unknown) }
    let rules = snapshot.rules.adding(run.sight.rules)
    return await MergeLane.run(for: epoch, bytes: snapshot.size) {
      var moved = MovedRun(own: run.steps, foreign: base.missed, value: try? base.missed.applied(to: run.sight.value))
      for link in links where link.revision <= last {
        guard let steps = link.write?.exactSteps(advancing: &moved.value, rules: rules) else {
          return .failure(.unknown)
        }
        moved.foreign += steps
      }
      guard moved.own.count * moved.foreign.count <= Self.movingLimit.pairs else { return .failure(.unknown) }
      // After a change of identity, the same place is in another record.
      let ids = moved.foreign.filter { [fields = rules.idFields] in $0.path.segments.last.map(fields.contains) == true }
      guard !ids.contains(where: { id in moved.own.contains { id.path.mayIdentifyParent(of: $0.path) } }) else {
        return .failure(.unknown)
      }
      guard let collision = moved.own.move(past: &moved.foreign) else { return .success(moved) }
      return .failure(collision.isWithRemoval ? .contested : .unknown)
    }
  }
}

extension PatchWrite {
  fileprivate mutating func noteSharedRemoval(at path: DocumentPath) {
    report.duplicates = [DuplicateChange(path: path, index: nil, line: nil, isNumber: false)]
  }

  /// Marks a merged run like a placed one, if another agent had already removed the characters that it replaces.
  mutating func noteSharedRemoval(of run: TypedRun, on stored: StateValue?, rules: MergeRules) {
    guard run.splice.old.count > 0, rules.isTyped(run.path),
      let steps = patch.exactSteps(on: stored, isTyped: rules.isTyped), steps.count == 1, let splice = steps[0].splice,
      splice.old.count == 0, splice.new == run.splice.new,
      let exact = DocumentPatch(splice, at: steps[0].path.segments[...], in: stored)
    else { return }
    patch = exact
    noteSharedRemoval(at: steps[0].path)
  }

  /// Applies the patch to a value, and returns its exact steps. Nil if it does not fit.
  func exactSteps(advancing value: inout StateValue?, rules: MergeRules) -> [DocumentChange]? {
    guard let next = try? patch.applied(to: value), var steps = patch.exactSteps(on: value, isTyped: rules.isTyped)
    else { return nil }
    value = next
    if steps.count == 1, steps[0].offset != nil { steps[0].isContested = !report.duplicates.isEmpty }
    return steps
  }
}

extension DocumentPath {
  /// Whether this field can be in an object that holds another path. Any two indices match, because items move.
  fileprivate func mayIdentifyParent(of other: DocumentPath) -> Bool {
    segments.count <= other.segments.count
      && zip(segments.dropLast(), other.segments).allSatisfy {
        $0 == $1 || Int($0.string) != nil && Int($1.string) != nil
      }
  }
}
