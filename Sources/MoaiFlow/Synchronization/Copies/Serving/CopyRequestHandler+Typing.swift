import MoaiCRDT

// Corrects what a run of typing has seen, if it continues typing that met another agent's text.
extension CopyRequestHandler {
  /// The seen value without the text that another agent has just typed in place of the characters that this run removed.
  ///
  /// A client of 0.6.0 ignores `contested`, and moves its typing past that text. Two digits would then become a number.
  func valueBeforeRival(of sight: DocumentSight, at base: RunBase?) async throws(SwarmError) -> StateValue? {
    guard let own = sight.run, own.start == .continued, own.splice.old.count == 0, let base,
      let last = record.editRevisions?.upperBound, last < base.revision,
      swarm.options.wallMilliseconds() - record.lastSeen < EditRun.rivalWindow
    else { return nil }
    let links = try await swarm.versionsWithoutReplay(of: swarm.snapshot(of: record.key)).links(after: last)
    for link in links ?? [] where link.revision <= base.revision && link.copyEdit != nil {
      guard let write = link.write, write.report.duplicates.first?.path == own.path, let rival = write.patch.onlySplice,
        rival.new.count > 0
      else { continue }
      let undo = DocumentChange(TextSplice(offset: own.splice.offset, old: rival.new, new: ""), at: own.path)
      if let before = try? [undo].applied(to: sight.value) { return before }
    }
    return nil
  }

  /// Makes a run include the rejected typing that it continues, so that both are one conflict.
  ///
  /// - Returns: the ID of that typing's kept write.
  func takeOverKeptRun(before run: EditRun, _ sight: inout DocumentSight) async throws(SwarmError) -> Revision? {
    guard let own = sight.run, own.start == .continuedAfterConflict, let step = run.firstEdit.steps.first?.splice,
      record.rejection?.last == run.numbers.lowerBound - 1,
      case .document(.conflict(let refused))? = record.rejection?.refusal,
      let id = refused.id, let keptSight = try await swarm.keptRecord(id)?.decodedRequest().sights[record.key],
      let kept = keptSight.run?.splice
    else { return nil }
    // The earlier typing ends where the first step starts or ends. Backspace removes the text before that place.
    for end in [step.range.upperBound, step.offset] where end >= kept.new.count {
      let earlier = TextSplice(offset: end - kept.new.count, old: kept.old, new: kept.new)
      let undo = DocumentChange(TextSplice(offset: earlier.offset, old: kept.new, new: kept.old), at: own.path)
      guard let before = try? [undo].applied(to: sight.value), let whole = earlier.followed(by: own.splice) else {
        continue
      }
      sight.value = before
      sight.run = TypedRun(path: own.path, splice: whole, start: own.start)
      sight.dependencies.causes = Set(sight.dependencies.causes + keptSight.dependencies.causes).subtracting([id])
        .sorted()
      sight.dependencies.addFormerIDs(keptSight.dependencies.formerIDs + [id])
      return id
    }
    return nil
  }
}

extension DocumentPatch {
  /// Nil unless the patch is one change of one text.
  fileprivate var onlySplice: TextSplice? {
    switch self {
    case .text(let changes) where changes.count == 1: changes[0].splice
    case .fields(let changes) where changes.count == 1: changes[0].patch.onlySplice
    case .items(let changes) where changes.count == 1:
      if case .edit(_, let patch) = changes[0] { patch.onlySplice } else { nil }
    default: nil
    }
  }
}
