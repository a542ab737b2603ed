import MoaiCRDT

// Each edit of a copy has its own scope, because concurrent handlers can share a copy (rule §9.42).
extension CopyRequestHandler {
  /// Applies a request's edits in their scopes, up to the first whose lease or lock has ended.
  ///
  /// If that edit is the next one, one entry rejects it together with its successors of the same scope.
  func applyInScopes(_ request: CopyEdits) async throws(SwarmError) {
    let undecided = request.edits.drop { $0.number <= record.decided }
    var scopes: [UInt64: Entry.Scope] = [:]
    for edit in undecided {
      guard var scope = edit.scope else { continue }
      if scope.step != nil, edit.streamsText(by: rules) { scope.purpose = .stream }
      scopes[edit.number] = scope
    }
    guard !scopes.isEmpty else {
      return try await HandlerScope.with(nil) { () throws(SwarmError) in try await apply(request) }
    }
    try await HandlerScope.with(HandlerScope(ofCopyEdits: scopes)) { () throws(SwarmError) in
      guard let (index, refusal) = await swarm.firstFenced(of: undecided, by: record.owner) else {
        return try await apply(request)
      }
      guard index == undecided.startIndex else {
        return try await apply(CopyEdits(base: request.base, edits: Array(request.edits[..<index])))
      }
      let fenced = undecided.prefix { $0.scope == undecided[index].scope }
      var stamp = stamp(request.edits[fenced.endIndex - 1].number)
      stamp.count = UInt64(fenced.count)
      stamp.ghosts = await ghosts(leftBy: fenced.indices, of: request)
      try await reject(stamp, because: .refused(refusal))
    }
  }

  private func apply(_ request: CopyEdits) async throws(SwarmError) {
    if request.edits.first?.isPatch == true { try await merge(request) } else { try await write(request.edits) }
  }

  /// Without exact ghosts, the rejection would make the other handlers' pending edits conflict (rule §5.12).
  private func ghosts(leftBy fenced: Range<Int>, of request: CopyEdits) async -> GhostUpdate? {
    guard case .patch(let first) = request.edits[fenced.lowerBound].content, let base = request.base,
      let (start, size) = try? await swarm.value(of: record.key, at: base, for: copy)
    else { return nil }
    let versions = await swarm.versions(of: swarm.snapshot(of: record.key))
    return await MergeLane.run(for: versions.epoch, bytes: versions.snapshot.size) { () -> GhostUpdate? in
      let context = EditDependence.Context(
        stored: versions.currentValue(), rules: rules.adding(first.rules), schema: versions.snapshot.schema)
      var applier = StepApplier(valueBytes: size ?? start?.encodedSize ?? 0)
      var (seen, written, isMarked) = (start, start, false)
      var update: GhostUpdate?
      for index in 0..<fenced.upperBound {
        guard case .patch(let patch) = request.edits[index].content else { return nil }
        do {
          written = try applier.apply(patch.from, to: written)
          if index == fenced.lowerBound || !patch.from.isEmpty { (seen, isMarked) = (written, patch.followsRejected) }
          written = try applier.apply(patch.steps, to: written)
        } catch { return nil }
        // A `from` is not the author's change, so the edits before and after it leave separate ghosts.
        guard index >= fenced.lowerBound else { continue }
        if index + 1 < fenced.upperBound, case .patch(let next) = request.edits[index + 1].content, next.from.isEmpty {
          continue
        }
        update = EditDependence(
          of: .init(copy: copy, number: request.edits[index].number), from: seen, to: written, isMarked: isMarked,
          followsUnknownRefusal: update == nil && followsUnknownRefusal, ghosts: update?.ghosts ?? ghosts, in: context
        ).update(ifRefusedFor: .invalid)
      }
      return update
    }
  }
}

extension Swarm {
  /// The first edit whose lease or lock has ended for good.
  fileprivate func firstFenced(of edits: ArraySlice<CopyEdit>, by agent: AgentID) -> (index: Int, refusal: Refusal)? {
    step { machine in
      for index in edits.indices where index == edits.startIndex || edits[index].scope != edits[index - 1].scope {
        // This hub may not have applied the entry that gave a token.
        let known = edits[index].scope?.filter {
          machine.core.hasIssued($0) && ($0.epoch != machine.epoch || $0.revision <= machine.core.revision)
        }
        if let known, let refusal = machine.core.refusal(of: known, by: agent) { return (index, refusal) }
      }
      return nil
    }
  }
}

extension CopyEdit {
  /// Whether the edit changes a typed text, or creates a document that has only such texts.
  fileprivate func streamsText(by policy: MergeRules) -> Bool {
    guard case .patch(let patch) = content else { return false }
    let rules = policy.adding(patch.rules)
    return patch.steps.contains { step in
      if step.offset != nil || step.new?.text != nil { return rules.isTyped(step.path) }
      guard step.path.isRoot, step.old == nil, let fields = step.new?.objectValue?.fields else { return false }
      return !fields.isEmpty
        && fields.allSatisfy { $0.value.text != nil && rules.isTyped(DocumentPath(segments: [$0.name])) }
    }
  }
}
