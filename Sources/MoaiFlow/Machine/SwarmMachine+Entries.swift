import MoaiCRDT

// The way of an entry: into the queue, and out of the journal.
extension SwarmMachine {
  /// Puts a command into the queue, or answers at once why not.
  ///
  /// - Parameters:
  ///   - readsBack: whether the answer shows what the entry left.
  ///   - reply: told once, and must not wait.
  @inline(never)  // Tools/async-frames
  mutating func accept(
    _ entry: Entry, readsBack: Bool = false,
    _ reply: @escaping @Sendable (Result<Aftermath, SwarmError>) -> Void = { _ in }
  ) {
    let item = CommandQueue.Item(entry: entry, payload: entry.encoded(), readsBack: readsBack, reply: reply)
    let bytes = item.payload.count
    // In a batch it would hold up what others send, or be held up by it for ever.
    if let error = options.refusal(ofBytes: bytes) { return reply(.failure(error)) }
    guard queue.pending.count < options.pendingEntries, queue.bytes + bytes <= options.pendingBytes else {
      return reply(.failure(.busy))
    }
    queue.append(item)
  }

  /// Hands the next batch to the journal.
  mutating func takeBatch() -> [CommandQueue.Item] {
    resumeLeasesAfterPause()
    return queue.takeBatch(entryLimit: options.batchEntries, byteLimit: options.batchBytes)
  }

  /// Applies the next entry of the journal, whoever wrote it, and tells everybody whom it concerns.
  ///
  /// - Returns: what the caller who waits for it is to be told.
  private mutating func take(
    _ entry: Entry, revision: Revision, appendedAt: Int64, payload: [UInt8]
  ) -> CommandQueue.Answer? {
    let applied = core.apply(entry, revision: revision, appendedAt: appendedAt, payloadHash: payload.stableHash)
    bytesSinceCheckpoint += payload.count
    if case .journal(.resumed) = entry.command { supervisedAt = instant }
    if case .journal(.trim) = entry.command { latestWrites.forget(upTo: core.horizon.revision) }
    publish(applied)
    let item = queue.takeWritten(entry)
    // What other hubs write is looked at, too: one of them may go, and its clients come here with what they were not answered.
    let isKept = item?.readsBack != false && applied.outcome.keyLeftSmall(in: core.state) != nil
    let readsBack = (item?.readsBack ?? isKept) && !applied.outcome.isRepeat
    let answers = readsBack ? answers(about: entry.command.agent, applied.outcome) : nil
    if isKept, let answers { latestWrites.note(answers, to: entry.author, at: revision) }
    return item.map { CommandQueue.Answer(item: $0, aftermath: Aftermath(applied.outcome, answers)) }
  }

  /// The same for what the engine took of a batch; the rest goes to the head of the next one.
  mutating func take(_ batch: [CommandQueue.Item], _ appended: Appended) throws(JournalError) {
    // Who follows the journal may have come further meanwhile.
    let known = Int(core.revision + 1 - appended.firstRevision)
    let answered = batch.count - queue.written.count
    guard 0...answered ~= known || core.remembered.isShared && known > 0, 1...batch.count ~= appended.count else {
      throw .corrupt(
        revision: core.revision + 1,
        "the engine stored \(appended.count) of \(batch.count) entries from revision \(appended.firstRevision) on")
    }
    // Callers go on at once, on another thread. Told one by one they would wake it for each entry, and have it sleep in between.
    var answers: [CommandQueue.Answer] = []
    answers.reserveCapacity(appended.count)
    for index in min(known, appended.count)..<appended.count {
      if batch[index].isLarge {
        for answer in answers { answer.tell() }
        answers.removeAll(keepingCapacity: true)
      }
      let answer = take(
        batch[index].entry, revision: appended.firstRevision + Revision(index), appendedAt: appended.appendedAt,
        payload: batch[index].payload)
      if let answer { answers.append(answer) }
    }
    queue.prepend(queue.takeRest())
    for answer in answers { answer.tell() }
  }

  /// The same for entries as the journal keeps them; those that are applied already are left out.
  ///
  /// - Throws: `.corrupt` naming the first that is missing or cannot be decoded.
  mutating func take(_ page: [JournalEntry]) throws(SwarmError) {
    var answers: [CommandQueue.Answer] = []
    defer { for answer in answers { answer.tell() } }
    for stored in page where stored.revision > core.revision {
      let entry = try stored.entry(after: core.revision)
      let answer = take(entry, revision: stored.revision, appendedAt: stored.appendedAt, payload: stored.payload)
      if let answer { answers.append(answer) }
    }
  }

  /// Goes on from a checkpoint, because entries that this process had not read are no longer kept. Whoever follows catches up
  /// from there, and commands that are in it are answered.
  mutating func replace(with loaded: SwarmState, checkpoint: Revision, floor: Revision) {
    let known = core.revision
    guard loaded.revision > known else { return }
    core = loaded
    lastClaimableAt = core.revision
    (checkpointRevision, savedRevision) = (checkpoint, checkpoint)
    self.floor = max(self.floor, floor)
    (bytesSinceCheckpoint, isSaving) = (0, false)
    for agent in health.watched where core.roster[agent] == nil { health.dismiss(agent) }
    admitAgents()
    trustHolders()
    tellUnseen(after: known)
    for subscriber in subscribers { subscriber.sink.overflow() }
    subscribers = []
    waitQueues.wakeAll()
    while let item = queue.written.first,
      let outcome = core.outcome(of: item.entry.id, by: item.entry.author, requestHash: item.entry.requestHash)
    {
      _ = queue.takeWritten(item.entry)
      item.reply(.success(Aftermath(outcome, nil)))
    }
  }

  // MARK: What was not taken

  /// Answers the callers of a batch that the engine has refused.
  mutating func settle(after error: JournalError) {
    switch error {
    case .corrupt, .damaged, .closed:
      let reason = SwarmError(error)
      stop(reason)
      for item in queue.takeRest() { item.reply(.failure(reason)) }
    default:
      let rest = queue.takeRest()
      // What is wrong with all of them together need not be with each.
      if case .invalid(let what) = error, rest.count > 1 { return refuse(rest, after: .failed(what)) }
      refuse(rest, after: error)
    }
  }

  /// The journal has told that the rest of a batch of unknown outcome is not in it.
  mutating func dropRest(because what: String) {
    for item in queue.takeRest() { item.reply(.failure(.engine(.failed(what)))) }
  }

  /// The journal could not tell.
  mutating func leaveInDoubt(_ what: String, after error: JournalError) {
    if case .corrupt = error { stop(SwarmError(error)) }
    let rest = queue.takeRest()
    doubt = UncertainAppend(rest.map(\.entry), cause: what)
    for item in rest { item.reply(.failure(.outcomeUnknown(what))) }
  }

  /// Answers the callers of commands that the engine did not take.
  mutating func refuse(_ items: some Sequence<CommandQueue.Item>, after error: JournalError) {
    for item in items { item.reply(.failure(refusal(of: item.entry, after: error))) }
  }

  /// What the caller of a command is told that the engine did not take.
  private func refusal(of entry: Entry, after error: JournalError) -> SwarmError {
    answer(to: entry.id, by: entry.author, after: .engine(error))
  }

  /// What the caller of a command is told after an error, which says that nothing was done: that is not known of what is in doubt.
  func answer(to id: CommandID, by author: AgentID, after error: SwarmError) -> SwarmError {
    if let doubt, doubt.covers(id, by: author) { .outcomeUnknown(doubt.cause) } else { error }
  }

  /// Remembers since when nothing can be written, and tells whoever watches over the storage.
  ///
  /// - Parameters:
  ///   - error: nil after a success. What speaks of one swarm's own journal says nothing about the disk.
  ///   - batch: what was written, or was to be.
  mutating func noteWriting(_ error: JournalError?, of batch: some Collection<CommandQueue.Item>) {
    switch error {
    case nil: writesFailSince = nil
    case .full, .readOnly, .failed, .uncertain: writesFailSince = writesFailSince ?? instant.monotonic
    default: return
    }
    options.writingWatcher?(error, batch.reduce(0) { $0 + $1.payload.count })
  }
}
