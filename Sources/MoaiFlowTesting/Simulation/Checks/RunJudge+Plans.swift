import MoaiCRDT
import MoaiFlow

extension RunJudge {
  /// The entry must be what its author asked for, at the base that he gave: rules §4.3, §4.4, and no place of another
  /// epoch for one of this.
  mutating func judgePlan(
    of entry: Entry, at revision: Revision, inherited: Revision, epoch: Epoch, _ model: PlainModel
  ) {
    guard let command = seen.commands[entry.id], revision > inherited else { return }
    // `DocumentLedger` checks what a merge made of the request.
    guard !entry.isAboutDocuments else { return }
    switch (command.request.body, entry.command) {
    case (.settings(var asked), .settings(.replace(let planned))):
      if !asked.limits.choosesValueBytes {
        asked.limits.valueBytes = planned.limits.valueBytes
      }
      if asked != planned { violation("plan", "entry \(revision) replaces the settings by others than asked for") }
    case (.write(let asked), .state(.write(let planned))):
      judgePlan(of: planned, asked, at: revision, epoch, model)
    case (.replica(let asked), .replica(let planned)):
      if asked != planned { violation("plan", "entry \(revision) is another command of a replica than asked for") }
    case (.agent(let asked), .agent(let planned)):
      if asked != planned { violation("plan", "entry \(revision) says something else about an agent than asked for") }
    case (.message(let asked), .message(let planned, let named)):
      if asked != planned || named != epoch { violation("plan", "entry \(revision) is another mail than asked for") }
    case (.task(let asked, let writes), .task(let planned, let named)):
      if asked.withoutWrites != planned.withoutWrites || named != epoch {
        violation("plan", "entry \(revision) is another step of a task than asked for")
      }
      if let token = asked.token, token.epoch != epoch {
        violation("§9.3", "entry \(revision) was accepted with a token of another epoch, \(token)")
      }
      judgePlan(of: planned.writes, writes, at: revision, epoch, model)
    case (.consensus(let asked, let writes), .consensus(let planned, let named)):
      if asked.withoutWrites != planned.withoutWrites || named != epoch {
        violation("plan", "entry \(revision) is another proposal or vote than asked for")
      }
      guard case .propose(let specification, let made, _) = planned else { return }
      let seeing = writes.map { $0.seeing(specification.about) }
      judgePlan(of: made, seeing, at: revision, epoch, model)
    default: violation("plan", "entry \(revision) is something else than its command")
    }
  }

  private mutating func judgePlan(
    of planned: [KeyWrite], _ asked: [WriteRequest], at revision: Revision, _ epoch: Epoch, _ model: PlainModel
  ) {
    guard asked.count == planned.count else {
      return violation("plan", "entry \(revision) has \(planned.count) writes of \(asked.count) asked for")
    }
    for (index, (asked, write)) in zip(asked, planned).enumerated() {
      for case .cursor(let cursor)? in [asked.base, asked.ifRevision] where cursor.epoch != epoch {
        violation("§1.3", "entry \(revision) was accepted with a place in another epoch, \(cursor)")
      }
      let earlier = planned[..<index].filter { $0.key == asked.key }
      let write = earlier.isEmpty ? RunJudge.restoringBase(ofNoOp: write, asked, model) : write
      if let text = RunJudge.misunderstanding(asked, write, after: earlier, model) {
        violation("plan", "entry \(revision), \(asked.key): \(text)")
      }
    }
  }

  /// Restores the requested base if rule §4.7 allows the later base that the write was stored with.
  private static func restoringBase(ofNoOp planned: KeyWrite, _ asked: WriteRequest, _ model: PlainModel) -> KeyWrite {
    guard let read = (asked.base ?? asked.ifRevision)?.number, let base = planned.base, base > read,
      let last = model.history[planned.key]?.last(where: { $0.revision <= base }), last.revision <= read,
      let value = last.value
    else { return planned }
    let operations: [StateOperation] =
      switch planned.content {
      case .operations(let operations), .value(_, let operations): operations
      case .delete, .patch: []
      }
    let isNoOp = operations.allSatisfy { operation in
      switch operation {
      case .assign(let new): value == new
      case .put(let field, let new): value.objectValue?[field] == new
      case .removeField(let field): value.objectValue?[field] == nil
      case .add(let element): value.arrayValue?.contains(element) == true
      case .remove(let element): value.arrayValue?.contains(element) != true
      case .increment, .share: false
      }
    }
    guard isNoOp, !operations.isEmpty else { return planned }
    return KeyWrite(
      key: planned.key, content: planned.content, base: asked.base?.number, condition: planned.condition,
      declaredType: planned.declaredType, strategy: planned.strategy)
  }

  /// - Parameter earlier: what the same entry writes to the key before.
  private static func misunderstanding(
    _ asked: WriteRequest, _ planned: KeyWrite, after earlier: [KeyWrite], _ model: PlainModel
  ) -> String? {
    if asked.key != planned.key { return "it writes \(planned.key)" }
    if case .value(.int(let sum), false) = asked.content, asked.base == nil, asked.ifRevision == nil,
      planned.content == .value(.counter, [.increment(sum)])
    {
      return planned.condition == 0 ? nil : "it sets a counter that may exist"
    }
    if asked.ifRevision?.number != planned.condition { return "its condition is another one" }
    if asked.type != planned.declaredType || asked.strategy != planned.strategy { return "its type is another one" }
    switch (asked.content, planned.content) {
    case (.delete, .delete): return asked.base?.number == planned.base ? nil : "its base is another one"
    case (.operations(let asked0), .operations(let planned0)):
      if asked.base?.number != planned.base { return "its base is \(planned.base.map { "\($0)" } ?? "now")" }
      return asked0 == planned0 ? nil : "its operations are others"
    case (.share(let share), .value(.counter, let operations)):
      return operations == [.share(share)] ? nil : "its share is another one"
    case (.value(let value, let replacing), .value(let type, let operations)):
      if let base = asked.base, base.number != planned.base {
        return "its base is \(planned.base.map { "\($0)" } ?? "now"), not \(base.number)"
      }
      if asked.base == nil, asked.ifRevision != nil || !replacing, let base = planned.base {
        return "it has no base, and is taken to have seen \(base)"
      }
      if !earlier.isEmpty {
        return isRefused(planned, model) ? nil : misunderstanding(of: value, after: earlier + [planned], model)
      }
      return expected(value, type, replacing, planned, model).flatMap { expected in
        Set(operations) == Set(expected) && operations.count == expected.count
          ? nil : "\(value) became \(operations), expected is \(expected)"
      }
    default: return "it is something else"
    }
  }

  /// Whether its condition cannot hold: what it would have meant may be forgotten with the key's history.
  private static func isRefused(_ planned: KeyWrite, _ model: PlainModel) -> Bool {
    guard planned.base == nil, let condition = planned.condition, condition > 0,
      let last = model.history[planned.key]?.last
    else { return false }
    return last.value == nil || last.revision > condition
  }

  /// The operations that a whole value means; nil where the key was of another type at the base.
  private static func expected(
    _ value: StateValue, _ type: CRDTType, _ replacing: Bool, _ planned: KeyWrite, _ model: PlainModel
  ) -> [StateOperation]? {
    if type == .register { return [.assign(value)] }
    if isRefused(planned, model) { return nil }
    let base = planned.base ?? planned.condition
    let past = base.flatMap { model.past(of: planned.key, at: $0) }
    if let past, past.type != type { return nil }
    let removes = base != nil
    switch (type, value) {
    case (.counter, .int(let now)):
      guard case .int(let then) = past?.value ?? 0, base != nil else { return nil }
      return [.increment(now &- then)]
    case (.set, .array(let wanted)):
      let seen = past?.value.arrayValue ?? []
      var operations: [StateOperation] = []
      for element in wanted where !seen.contains(element) && !operations.contains(.add(element)) {
        operations.append(.add(element))
      }
      return operations + (removes ? seen.filter { !wanted.contains($0) }.map { .remove($0) } : [])
    case (.map, .object(let wanted)):
      let seen = past?.value.objectValue ?? .empty
      let puts = wanted.fields.filter { seen[$0.name] != $0.value }.map {
        StateOperation.put(field: $0.name, $0.value)
      }
      let gone =
        removes ? seen.fields.filter { wanted[$0.name] == nil }.map { StateOperation.removeField($0.name) } : []
      return puts + gone
    default: return nil
    }
  }
}

extension TaskCommand {
  /// What it says beside its writes, which are planned.
  fileprivate var withoutWrites: TaskCommand {
    switch self {
    case .complete(let token, let result, _, let messages):
      .complete(token, result: result, writes: [], messages: messages)
    case .write(let token, _): .write(token, [])
    default: self
    }
  }
}

extension ConsensusCommand {
  fileprivate var withoutWrites: ConsensusCommand {
    guard case .propose(let specification, _, _) = self else { return self }
    return .propose(specification, writes: [], proposed: nil)
  }
}

extension WriteRequest {
  /// A proposal's write of what it is about has seen that.
  fileprivate func seeing(_ about: (key: StateKey, revision: Revision)?) -> WriteRequest {
    guard let about, about.key == key, about.revision > 0, base == nil, ifRevision == nil else { return self }
    return WriteRequest(key, content, ifRevision: .revision(about.revision), type: type, strategy: strategy)
  }
}

extension RevisionReference {
  var number: Revision {
    switch self {
    case .revision(let revision): revision
    case .cursor(let cursor): cursor.revision
    }
  }
}
