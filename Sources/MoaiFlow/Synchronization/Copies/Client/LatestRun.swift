import MoaiCRDT

/// A copy's latest run of typing (`docs/internals/CopyProtocol.md`, "The rest of a refused run").
struct LatestRun: Sendable {
  /// The pause that ends a refused run, in milliseconds. Its author has then had time to see the refusal.
  private static let refusedPause: Int64 = 2_000

  let firstEdit: UInt64
  /// Its last step, as the author made it.
  private var step: DocumentChange
  /// The bytes that it has added.
  private var length = 0
  /// The time of its last rejection or refused edit.
  var refusedAt: Int64?

  init(_ step: DocumentChange, ofEdit number: UInt64) {
    firstEdit = number
    self.step = step
    extend(by: step)
  }

  mutating func extend(by next: DocumentChange) {
    length = max(0, length - (next.splice?.old.count ?? 0)) + (next.splice?.new.count ?? 0)
    step = next
  }

  func isRefused(at time: Int64) -> Bool { refusedAt.map { time - $0 < Self.refusedPause } ?? false }

  /// The step that adds an editor's insertion to the run, if that lies where the run was.
  ///
  /// - Parameter result: the value after the run's last edit.
  func continuation(with insertion: DocumentChange, in shown: StateValue?, after result: StateValue?)
    -> DocumentChange?
  {
    guard insertion.path == step.path, let added = insertion.splice, added.old.count == 0, let end = step.end?.offset,
      let refused = result?[path: step.path]?.text, let text = shown?[path: step.path]?.text
    else { return nil }
    var diff = TextDiff()
    var first = end - length
    var last = end
    let undoing = diff.splices(from: refused, to: text, takesWords: true)
    // If nothing differs there, the conflict has been settled for this run.
    guard undoing.contains(where: { $0.offset <= end && $0.range.upperBound >= end - length }) else { return nil }
    for undo in undoing.reversed() {
      first = first > undo.range.upperBound ? first + undo.growth : min(first, undo.offset)
      if last >= undo.offset { last = max(last, undo.range.upperBound) + undo.growth }
    }
    guard first <= added.offset, added.offset <= last else { return nil }
    return DocumentChange(TextSplice(offset: end, old: "", new: added.new), at: step.path, continuesRun: true)
  }
}
