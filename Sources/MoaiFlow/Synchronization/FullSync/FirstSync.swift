import MoaiCRDT

/// Merges the answers without a base into a key that did not exist (rule §5.10).
///
/// The answers are written oldest first, each as its agent's entry. Once the first has created the key, the others
/// look like the answers of agents that have adopted a result, which must not count. So each entry's ID carries a digest
/// of the answers that follow it. A sync that gathers those same answers can then finish the work after a crash, or
/// alongside the sync that began it.
actor FirstSync {
  /// The incarnation of the key that the answers go into.
  private struct Origin {
    let type: CRDTType
    let strategy: KeyStrategy
    let revision: Revision
  }

  private struct Step {
    let answer: SyncAnswer
    /// The digest of the answers after this one.
    let rest: UInt64
  }

  /// Describes a key that this sync has created, so that a late answer can be merged into it.
  private struct Creation {
    let origin: Origin
    let result: StateValue?
    var newest: Timestamp?
  }

  private let connection: any SwarmConnection
  private let key: StateKey
  private let strategy: ResolutionStrategy?
  private let id: CommandID
  private var creation: Creation?

  init(of key: StateKey, strategy: ResolutionStrategy?, id: CommandID, connection: any SwarmConnection) {
    self.connection = connection
    self.key = key
    self.strategy = strategy
    self.id = id
  }

  /// Writes the answers that belong to the key's first sync. The caller handles those that are not returned.
  func merge(_ answers: [SyncAnswer]) async throws(SwarmError) -> [WrittenAnswer] {
    let steps = steps(for: answers)
    guard !steps.isEmpty else { return [] }
    guard try await connection.reading(of: key) == nil else { return try await resume(steps) }
    let kind = try await connection.kind(ofNew: key, for: answers, strategy: strategy)
    var written: [WrittenAnswer] = []
    for (index, step) in steps.enumerated() {
      let attempt = try await create(kind, with: step)
      // Another writer has created the key meanwhile, perhaps a concurrent sync.
      if attempt.contribution.fate == .withoutBase { return try await written + resume(Array(steps[index...])) }
      written.append(attempt)
      guard let aftermath = attempt.aftermath, aftermath.answers != nil, let reading = aftermath.reading else {
        continue
      }
      let origin = Origin(type: reading.type, strategy: reading.strategy, revision: aftermath.outcome.revision)
      // A retry under the same sync ID may have gathered answers from after the result.
      if aftermath.outcome.isRepeat { return try await written + resume(Array(steps[(index + 1)...])) }
      for step in steps[(index + 1)...] { written.append(try await add(step, to: origin)) }
      let result = written.last { $0.aftermath?.answers != nil }?.aftermath?.reading?.value
      creation = Creation(origin: origin, result: result, newest: steps.last?.answer.response.timestamp)
      break
    }
    return written
  }

  /// Writes an answer that missed the timeout. Returns nil if it does not belong to the first sync.
  func mergeLate(_ answer: SyncAnswer) async throws(SwarmError) -> WrittenAnswer? {
    guard let creation else { return try await merge([answer]).first }
    guard answer.response.share == nil, let step = steps(for: [answer]).first,
      let current = try await connection.reading(of: key),
      try await connection.provenance(of: key)?.createdAt == creation.origin.revision
    else { return nil }
    if try await connection.holds(answer, in: key) { return answer.unwritten(.alreadyThere) }
    switch creation.origin.type {
    case .counter:
      // The agent may have read the total meanwhile.
      if case .value(let value) = answer.response.content, value == current.value || value == creation.result {
        return answer.unwritten(.withoutBase)
      }
    case .map, .register:
      // The last write is shown, so an older value would hide a newer one.
      if let newest = self.creation?.newest, answer.response.timestamp.map({ $0 < newest }) ?? true { return nil }
      self.creation?.newest = answer.response.timestamp
    case .set: break
    }
    return try await add(step, to: creation.origin)
  }

  private func steps(for answers: [SyncAnswer]) -> [Step] {
    let own = answers.filter { $0.response.base == nil && $0.response.content != .nothing }
    var rest = Array(key.name.string.utf8).stableHash
    var steps: [Step] = []
    for answer in own.sorted(by: { $1.isOlder(than: $0) }) {
      steps.append(Step(answer: answer, rest: rest))
      rest = answer.digest(followedBy: rest)
    }
    return steps.reversed()
  }

  /// Writes the answers that the key's last entry has announced, if they are all among `steps`.
  private func resume(_ steps: [Step]) async throws(SwarmError) -> [WrittenAnswer] {
    guard let stored = try await connection.provenance(of: key), let announced = stored.lastSyncCommand?.low,
      let next = steps.firstIndex(where: { $0.answer.digest(followedBy: $0.rest) == announced })
    else { return [] }
    let origin = Origin(type: stored.type, strategy: stored.strategy, revision: stored.createdAt)
    var written: [WrittenAnswer] = []
    for step in steps[next...] { written.append(try await add(step, to: origin)) }
    return written
  }

  private func create(_ kind: KeyKind, with step: Step) async throws(SwarmError) -> WrittenAnswer {
    guard var content = step.answer.response.writeContent else { return step.answer.unwritten(.alreadyThere) }
    if kind.type == .counter, case .value(.int(let share), _) = content { content = .share(share) }
    let write = WriteRequest(key, content, ifRevision: .revision(0), type: kind.type, strategy: kind.strategy)
    return try await perform(write, for: step, named: "create/\(id)")
  }

  private func add(_ step: Step, to origin: Origin) async throws(SwarmError) -> WrittenAnswer {
    let operations: [StateOperation]
    switch step.answer.response.content {
    case .nothing: operations = []
    case .operations(let given): operations = given
    case .value(.int(let share)) where origin.type == .counter: operations = [.share(share)]
    case .value(let value):
      guard let whole = WholeValue(value, as: origin.type) else {
        return step.answer.unwritten(.refused(WholeValue.mismatchMessage(for: origin.type)))
      }
      operations = whole.operations { _ in nil }
    }
    guard !operations.isEmpty else { return step.answer.unwritten(.alreadyThere) }
    // This base makes the write concurrent with the other answers.
    let write = WriteRequest(key, .operations(operations), base: .revision(origin.revision - 1))
    let written = try await perform(write, for: step, named: "add/\(origin.revision)")
    guard case .state(.tooManySiblings)? = written.refusal, origin.strategy != .vector else { return written }
    // Only `vector` shows concurrent writes, so the others can make room.
    return try await perform(WriteRequest(key, .operations(operations)), for: step, named: "replace/\(origin.revision)")
  }

  private func perform(_ write: WriteRequest, for step: Step, named name: String) async throws(SwarmError)
    -> WrittenAnswer
  {
    let command = CommandID(high: CommandID(hashing: "sync/\(name)").high, low: step.rest)
    let request = Request(author: step.answer.agent, via: .coordinator, id: command, body: .write([write]))
    return try await connection.perform(request, for: step.answer)
  }
}

extension SyncAnswer {
  /// Orders by timestamp and then by agent, as the resolver does. An answer without a timestamp is the oldest.
  func isOlder(than other: SyncAnswer) -> Bool {
    guard response.timestamp != other.response.timestamp else { return agent < other.agent }
    guard let own = response.timestamp, let others = other.response.timestamp else { return response.timestamp == nil }
    return own < others
  }

  fileprivate func digest(followedBy rest: UInt64) -> UInt64 {
    var writer = ByteWriter()
    writer.fixed64(rest)
    writer.string(agent.name.string)
    response.content.encode(into: &writer)
    return writer.bytes.stableHash
  }
}
