import MoaiCRDT

/// Turns a request with document writes into one that the journal can apply (rule §4.14).
///
/// It runs off the swarm's actor, from snapshots of the keys. The entry that it plans holds only while those keys are
/// at the same revisions. That includes the entry that records a conflict.
struct DocumentPlanner: Sendable {
  let author: AgentID
  let job: DocumentJob
  /// By key, for each document write and each check of the job.
  let versions: [StateKey: DocumentVersions]
  /// Whether an entry can have so many bytes.
  let fits: @Sendable (Int) -> Bool

  struct Plan: Sendable {
    /// With patches in place of the document writes.
    let writes: [WriteRequest]
    var stage: Request.Stage
    /// What the author had seen of each document.
    var sights: [StateKey: DocumentSight] = [:]
    /// The job's checks, in the form that needs no history.
    var checks: [WriteRequest] = []
    /// The values that the author sent, where they differ from the merged ones.
    var sent: [StateKey: StateValue] = [:]
    /// Whether a written key has a schema or a list with unique keys.
    var needsRehearsal = false
  }

  func plan() async throws(SwarmError) -> Plan {
    let checks = try await verifiedChecks()
    var writes = job.writes
    var sights: [StateKey: DocumentSight] = [:]
    var sent: [StateKey: StateValue] = [:]
    var conflicts: [MergeConflict] = []
    var conflictCount = 0
    var counters: Set<StateKey> = []
    var intents: [Int: WriteIntent] = [:]
    for (index, write) in job.writes.enumerated() {
      guard let document = write.document, let versions = versions[write.key] else { continue }
      let field = job.field(of: index)
      if case .value(let value) = document.content, versions.snapshot.holdsCounterOrSet {
        // The snapshot would have been refused, unless a check guards the whole value.
        writes[index].change = .plain(.value(value, replacing: true))
        continue
      }
      if write.countsWithinBounds(on: versions.snapshot) {
        writes[index].change = .plain(.operations(try write.counterOperations(from: versions.currentValue())))
        counters.insert(write.key)
        intents[index] = WriteIntent(of: document, rules: EditRules(), policy: MergeRules(), from: .none, to: .none)
        continue
      }
      let placement = try await placement(ofRunIn: versions)
      if case .success(let patch)? = placement {
        // A copy's text steps show by themselves that the text is typed, which keeps the entries of typing short.
        if !patch.patch.hasTextChanges {
          intents[index] = WriteIntent(rules: job.sight(of: write.key)?.rules.stored ?? EditRules())
        }
        writes[index].change = .planned(KeyWrite(key: write.key, patch, at: versions.snapshot.revision))
        continue
      }
      let stored = versions.currentValue()
      let base = try await base(of: document, versions, stored: stored)
      let bytes = max(versions.snapshot.size, job.size(of: document))
      func evaluate(seeing sight: DocumentSight, by rules: MergeRules? = nil) async throws(SwarmError)
        -> DocumentEvaluation
      {
        try await MergeLane.run(for: versions.epoch, bytes: bytes) {
          [job, rules = rules ?? versions.snapshot.rules, schema = versions.snapshot.schema] () throws(SwarmError) in
          try document.evaluate(
            on: stored, of: write.key, seeing: sight, rules: rules, schema: schema, choices: job.choices, field: field)
        }
      }
      var sight = base.sight
      if case .copyEdit(let run) = job.origin { sight.refuseGuesses(of: run.dependence, by: versions.snapshot.rules) }
      if case .failure(.contested)? = placement { sight.run?.start = .contested }
      if let ambiguity = base.ambiguity {
        let isSafe = try await MergeLane.run(for: versions.epoch, bytes: bytes) { () throws(SwarmError) in
          guard document.dependsOnBase else { return true }
          let written = try document.applied(to: ambiguity.value, field: field)
          return ambiguity.restoringUnseenParts(in: written) == written
            && ambiguity.doubtfulChanges(in: written, on: stored).isEmpty
        }
        if isSafe { sight.certain = nil }
      }
      var evaluation = try await evaluate(seeing: sight)
      if evaluation.needsEarlierWrite, job.sight(of: write.key) == nil {
        sight.earlierWrite = try await versions.lastValue(sentBy: author, since: base.token?.revision)
        if sight.earlierWrite != nil { evaluation = try await evaluate(seeing: sight) }
      }
      if acceptsGuesses(of: evaluation, in: write.key) {
        let guessed = try await evaluate(seeing: sight, by: versions.snapshot.rules.acceptingGuesses)
        if guessed.conflictCount == 0 {
          evaluation = guessed
        } else {
          // A later edit of the write does not fit the guess, so only a side can win.
          for index in evaluation.conflicts.indices { evaluation.conflicts[index].item.guess = .none }
        }
      }
      sights[write.key] = sight
      if case .value(let written) = document.content {
        evaluation.combined += job.guessedParts.map {
          CombinedChange(path: $0, reason: .bothChanged, value: written[path: $0] ?? .null)
        }
      }
      for follower in job.followers where evaluation.conflictCount == 0 {
        let next = try await self.evaluate(follower, after: evaluation, versions)
        guard next.conflictCount == 0 else { return try await refusal(of: follower, after: evaluation, versions) }
        evaluation.append(next)
      }
      let authors = try await versions.authors(for: evaluation, since: base.token?.revision)
      conflicts += evaluation.conflicts.map(authors.naming)
      conflictCount += evaluation.conflictCount
      // A settlement and a copy's edit have their own sight, and are never repetitions.
      if job.sight(of: write.key) == nil {
        let repeated = try await versions.repeatedSums(in: document, from: base, by: author)
        conflicts += repeated
        conflictCount += repeated.count
      }
      guard conflictCount == 0 else { continue }
      var patch = try await MergeLane.run(for: versions.epoch, bytes: bytes) {
        [evaluation] () throws(SwarmError) -> PatchWrite in
        try self.patch(for: write, evaluation, stored: stored, base, versions.snapshot, field: field)
      }
      patch.report.duplicates = evaluation.duplicates.map(authors.naming)
      patch.report.dropped = evaluation.dropped.prefix(DocumentResult.conflictLimit).map {
        authors.naming($0).shortened
      }
      patch.report.droppedCount = evaluation.dropped.count
      patch.report.combined = evaluation.combined.prefix(DocumentResult.conflictLimit).map(\.shortened)
      patch.report.combinedCount = evaluation.combined.count
      if placement != nil, let run = sight.run {
        patch.noteSharedRemoval(of: run, on: stored, rules: versions.snapshot.rules.adding(sight.rules))
      }
      // The author has seen only the checked parts, so the result is no base for a whole value.
      if document.base == nil, job.checkedPaths[write.key]?.contains(.root) == false { patch.sent = nil }
      if patch.sent?.recipe != nil { sent[write.key] = evaluation.sent }
      let rules = job.followers.reduce(sight.rules) {
        $0.union($1.request.sights(keptAs: $1.id)[write.key]?.rules ?? $0) ?? $0
      }
      let intent = WriteIntent(
        of: document, rules: rules, policy: versions.snapshot.rules, from: stored, to: evaluation.value)
      intents[index] = patch.patch.isEmpty ? WriteIntent(repeats: intent.repeats) : intent
      writes[index].change = .planned(KeyWrite(key: write.key, patch, at: versions.snapshot.revision))
    }
    if conflictCount > 0, case .settlement(var settling) = job.origin, !settling.choices.isEmpty {
      // The next settlement starts without these choices, so it must see every conflict.
      settling.choices = [:]
      settling.followers = []
      var undecided = job
      undecided.origin = .settlement(settling)
      return try await DocumentPlanner(author: author, job: undecided, versions: versions, fits: fits).plan()
    }
    if conflictCount > 0, !job.recordsConflicts {
      let summary = conflicts.prefix(DocumentResult.conflictLimit).map(\.shortened)
      throw .refused(.document(.conflict(RefusedMerge(id: nil, conflicts: summary, conflictCount: conflictCount))))
    }
    guard conflictCount == 0 else { return await refusal(conflicts, count: conflictCount, sights) }
    if !writes.isEmpty { intents[0, default: WriteIntent()].checks = checks.compactMap(WriteIntent.Check.init) }
    for (index, intent) in intents where !intent.isEmpty { writes[index].intent = .value(intent) }
    var terms = job.terms
    // A patch already has its key's revision as its condition.
    let patched = Set(writes.lazy.filter { if case .planned = $0.change { true } else { false } }.map(\.key))
    terms.checks = counters.union(job.checkedPaths.keys).filter { !patched.contains($0) }.sorted().map {
      KeyRevision(key: $0, revision: versions[$0]?.snapshot.revision ?? 0)
    }
    return Plan(writes: writes, stage: .planned(terms), sights: sights, checks: checks, sent: sent)
  }

  /// Whether the job is a settlement that has accepted the guess of each conflict, exactly as the merge now makes it.
  private func acceptsGuesses(of evaluation: DocumentEvaluation, in key: StateKey) -> Bool {
    guard case .settlement(let settling) = job.origin, evaluation.conflictCount > 0 else { return false }
    return evaluation.conflicts.allSatisfy { finding in
      var conflict = finding.item.guessWithoutPosition
      conflict.key = key
      return settling.acceptedGuesses.contains(conflict)
    }
  }

  private func verifiedChecks() async throws(SwarmError) -> [WriteRequest] {
    var verified: [WriteRequest] = []
    for request in job.requests {
      guard let check = request.check, let versions = versions[request.key] else { continue }
      verified.append(WriteRequest(request.key, change: .check(try await versions.verify(check))))
    }
    return verified
  }

  /// Whether the job's checks cover everything that the write can replace. Its author has then seen those parts.
  private func isCoveredByChecks(_ write: DocumentWrite, of key: StateKey, stored: StateValue?) -> Bool {
    guard let checked = job.checkedPaths[key]?.map({ CheckedPart($0, in: stored).path }) else { return false }
    guard case .edits(let edits) = write.content else { return checked.contains(.root) }
    let covered = Set(checked)
    return edits.filter(\.needsBase).allSatisfy { edit in
      let path = DocumentPath(edit.path) ?? .root
      return (0...path.segments.count).contains { covered.contains(path.prefix($0)) }
    }
  }

  /// Nil unless the job is a copy's edit.
  private func placement(ofRunIn versions: DocumentVersions) async throws(SwarmError) -> Result<
    PatchWrite, UnplacedRun
  >? {
    guard case .copyEdit(let run) = job.origin else { return nil }
    return try await versions.place(run)
  }

  private func base(of write: DocumentWrite, _ versions: DocumentVersions, stored: StateValue?) async throws(SwarmError)
    -> ResolvedBase
  {
    if let sight = job.sight(of: versions.snapshot.key) { return ResolvedBase(sight: sight, token: nil) }
    if write.base == nil, isCoveredByChecks(write, of: versions.snapshot.key, stored: stored) {
      return ResolvedBase(sight: DocumentSight(value: stored), token: nil)
    }
    return try await versions.resolve(write.base, of: author, current: stored)
  }

  private func patch(
    for write: WriteRequest, _ evaluation: DocumentEvaluation, stored: StateValue?, _ base: ResolvedBase,
    _ snapshot: DocumentSnapshot, field: String
  ) throws(SwarmError) -> PatchWrite {
    let isObject = evaluation.value?.objectValue != nil
    let type = snapshot.type ?? write.type ?? (isObject ? .map : .register)
    guard type != .map || isObject || evaluation.value == nil else {
      throw .invalid(field: "\(field)/merge", "the key holds a map, so the value must be an object")
    }
    var patch = PatchWrite(type: type, patch: DocumentPatch(from: stored, to: evaluation.value).compacted(on: stored))
    let depth = patch.patch.writtenDepth
    guard depth <= ValueLimits.default.depth || depth <= stored?.depth ?? 0 else {
      throw .invalid(field: field, "\(ValueError.depth(limit: ValueLimits.default.depth))")
    }
    guard patch.operationCount <= StatePlanner.operationLimit else {
      throw .invalid(
        field: field, "one write can change at most \(StatePlanner.operationLimit) top-level fields; split it")
    }
    // A copy needs no base for its next edit.
    guard job.terms.copyEdit == nil, let sent = evaluation.sent, let value = evaluation.value else { return patch }
    patch.report.isMerged = sent != value
    // The next base stays ambiguous, which the swarm can tell only through the origin of a recipe.
    let isAmbiguous = evaluation.scope == DocumentBase.Token.ambiguousScope
    guard !isAmbiguous || base.token != nil else { return patch }
    var recipe: PatchWrite.Recipe?
    if sent != value || isAmbiguous {
      // A patch from the base is as small as the author's own edit. One from the result grows with the others' edits.
      let origin = base.token == nil ? value : base.sight.value
      recipe = .init(origin: base.token, patch: DocumentPatch(from: origin, to: sent).compacted(on: origin))
    }
    guard fits(Entry.frameBytes + patch.patch.approximateSize + (recipe?.patch.approximateSize ?? 0)) || recipe == nil
    else { return patch }
    patch.sent = .init(hash: DocumentBase.Token.hash(of: sent, in: write.key), scope: evaluation.scope, recipe: recipe)
    return patch
  }

  private func evaluate(
    _ follower: FollowerSettlement, after earlier: DocumentEvaluation, _ versions: DocumentVersions,
    usesChoices: Bool = true
  ) async throws(SwarmError) -> DocumentEvaluation {
    let bytes = max(versions.snapshot.size, follower.request.writes.first?.document?.size ?? 0)
    return try await MergeLane.run(for: versions.epoch, bytes: bytes) { () throws(SwarmError) in
      try follower.evaluate(after: earlier, in: versions.snapshot, usesChoices: usesChoices)
    }
  }

  /// The entry that keeps a follower again with all its conflicts, and leaves the other edits as they are.
  private func refusal(of follower: FollowerSettlement, after earlier: DocumentEvaluation, _ own: DocumentVersions)
    async throws(SwarmError) -> Plan
  {
    let evaluation = try await evaluate(follower, after: earlier, own, usesChoices: false)
    let authors = try await own.authors(for: evaluation, since: nil)
    let job = DocumentJob(writes: follower.request.writes, command: nil, origin: .settlement(.init(id: follower.id)))
    return await DocumentPlanner(author: author, job: job, versions: versions, fits: fits).refusal(
      evaluation.conflicts.map(authors.naming), count: evaluation.conflictCount,
      follower.request.sights(keptAs: follower.id))
  }

  /// The entry for a conflict.
  private func refusal(_ conflicts: [MergeConflict], count: Int, _ sights: [StateKey: DocumentSight]) async -> Plan {
    let checks = job.writes.compactMap { write -> KeyWrite? in
      guard let snapshot = versions[write.key]?.snapshot else { return nil }
      return KeyWrite(
        key: write.key, PatchWrite(type: snapshot.type ?? .register, patch: .unchanged), at: snapshot.revision)
    }
    let size = versions.values.reduce(0) { $0 + $1.snapshot.size }
    var refusal = await MergeLane.run(for: versions.first?.value.epoch, bytes: size) { [job, fits, versions] in
      let summary = conflicts.prefix(DocumentResult.conflictLimit).map(\.shortened)
      let cause: Ghost.Cause = conflicts.allSatisfy { $0.reason == .followsRejected } ? .dependence : .rival
      let stamp = job.stamp(ifRefusedFor: cause, stored: versions.first?.value.currentValue())
      var refusal = RecordedConflict(checks: checks, conflicts: summary, count: count, copyEdit: stamp)
      var room = ConflictTable.recordByteLimit
      let areSmall = conflicts.allSatisfy { conflict in
        let values = [conflict.base, conflict.stored, conflict.written, conflict.guess]
        room -= values.reduce(0) { $0 + ($1?.encodedSize ?? 0) }
        return room >= 0
      }
      guard areSmall, job.isWorthKeeping(after: conflicts) else { return refusal }
      var request = KeptRequest(writes: job.writes, sights: sights, lease: job.lease, conflicts: conflicts)
      for write in job.writes {
        guard let document = write.document, let sight = sights[write.key], let own = versions[write.key] else {
          continue
        }
        request.bases[write.key] = KeptBase(of: document, seeing: sight, own)
      }
      let kept = request.encoded()
      let bytes = Entry.frameBytes + kept.count + summary.reduce(0) { $0 + $1.json.encodedSize } + 600 * checks.count
      if kept.count <= ConflictTable.recordByteLimit, fits(bytes), (try? KeptRequest(decoding: kept)) != nil {
        refusal.kept = kept
      }
      return refusal
    }
    // A settlement that is refused and not kept must leave the first write in place.
    if refusal.kept != nil { refusal.replaces = job.supersedes }
    return Plan(writes: checks.map { WriteRequest($0.key, change: .planned($0)) }, stage: .conflicted(refusal))
  }
}
