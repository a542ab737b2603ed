import MoaiCRDT

// Corrects what a run of typing has seen, if it continues typing that was rejected.
extension CopyRequestHandler {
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
