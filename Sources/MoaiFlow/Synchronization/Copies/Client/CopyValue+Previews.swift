import MoaiCRDT

// Shows other agents' changes beside the pending edits (`docs/internals/CopyProtocol.md`, "The value that a copy shows").
extension CopyValue {
  /// The confirmed value with the previews, and with the parts of `shown` that edits without a preview hold.
  mutating func valueWithPreviews(keeping shown: StateValue?) -> StateValue? {
    var value = if let previewed { previewed.value } else { applyPreviews() }
    previewed = .value(value)
    for path in keptPaths.paths { StateValue.graft(shown, onto: &value, at: path.segments[...]) }
    return value
  }

  /// Applies all previews to the confirmed value. An edit loses a preview that does not fit.
  private mutating func applyPreviews() -> StateValue? {
    if let all = try? pending.flatMap({ $0.preview ?? [] }).combiningRuns.applied(to: confirmed) { return all }
    var value = confirmed
    for index in pending.indices {
      guard let preview = pending[index].preview else { continue }
      if !keptPaths.overlaps(pending[index].paths), let next = try? preview.applied(to: value) {
        value = next
      } else {
        previews.remove(pending[index])
        pending[index].preview = nil
        previews.insert(pending[index])
      }
    }
    return value
  }

  /// Applies steps to ``previewed``, so that a backlog of edits need not be applied again.
  mutating func advancePreviewed(by steps: [DocumentChange]) {
    guard let old = previewed, !steps.isEmpty else { return }
    do { previewed = .value(try steps.applied(to: old.value)) } catch { previewed = nil }
  }

  /// Moves the previews past foreign steps, and returns those steps as they apply after the previews.
  mutating func movePreviews(past steps: [DocumentChange]) -> [DocumentChange] {
    var foreign = steps
    if steps.contains(where: previews.isAffected) {
      previews = PreviewIndex()
      for index in pending.indices where !pending[index].followsRejected {
        let hadPreview = pending[index].preview != nil
        if keptPaths.overlaps(pending[index].paths) { pending[index].preview = nil }
        pending[index].movePreview(past: &foreign, policy)
        if hadPreview, pending[index].preview == nil { previewed = nil }
        previews.insert(pending[index])
      }
    }
    advancePreviewed(by: foreign)
    return foreign
  }

  /// Keeps a run contested after its shared removal is accepted, until the run adds text.
  mutating func passOnContest(of accepted: Edit) {
    guard let steps = accepted.preview, steps.count == 1, steps[0].isContested, steps[0].new == "" else { return }
    if pending.isEmpty { runEnd?.isContested = true }
    if pending.first?.preview?.first?.continuesRun == true {
      pending[pending.startIndex].preview?[0].isContested = true
    }
  }
}

extension CopyValue.Edit {
  /// Moves the preview and the foreign steps past each other. After a collision, the edit has no preview.
  mutating func movePreview(past foreign: inout [DocumentChange], _ policy: CopyPolicy) {
    if !rules.isEmpty, foreign.contains(where: { rules.isIndivisible($0.path) }) { preview = nil }
    guard let collision = preview?.move(past: &foreign) else { return }
    isContested = collision.isWithRemoval && policy.isTyped(collision.path)
    preview = nil
  }
}

extension DocumentChange {
  /// For a text step, the empty step at the end of its new text.
  var end: DocumentChange? {
    splice.map {
      DocumentChange(TextSplice(offset: $0.offset + $0.new.count, old: "", new: ""), at: path, continuesRun: true)
    }
  }

  /// Whether this is a text step whose old text starts or ends at an ``end``.
  func touches(_ end: DocumentChange) -> Bool {
    path == end.path && splice.map { $0.offset == end.offset || $0.range.upperBound == end.offset } == true
  }

  /// This step after others. Nil if one collides with it.
  func following(_ steps: [DocumentChange]) -> DocumentChange? {
    var own = [self]
    for var step in steps {
      guard own.move(past: &step) == nil else { return nil }
    }
    return own[0]
  }
}

extension [DocumentChange] {
  /// The same change with one step for each run, so that applying it copies a text once for each run.
  var combiningRuns: [DocumentChange] {
    var runs: [DocumentChange] = []
    for step in self {
      if let run = runs.last?.followed(by: step) { runs[runs.count - 1] = run } else { runs.append(step) }
    }
    return runs
  }

  /// The value after the steps of a copy's own edits, which together may exceed one work budget. Nil if they do not fit.
  func replayed(on value: StateValue?) -> StateValue? {
    let runs = combiningRuns
    return (try? runs.applied(to: value)) ?? (try? runs.reduce(value) { try [$1].applied(to: $0) })
  }
}

extension StateValue {
  /// Replaces the part at a path with the source's. If a parent is not an object in both, it replaces that parent.
  static func graft(_ source: StateValue?, onto value: inout StateValue?, at path: ArraySlice<UTF8String>) {
    guard let name = path.first, let fields = source?.objectValue, var object = value?.objectValue else {
      value = source
      return
    }
    value = .none
    var part = object.take(name)
    graft(fields[name], onto: &part, at: path.dropFirst())
    object.set(name, to: part)
    value = .object(object)
  }
}
