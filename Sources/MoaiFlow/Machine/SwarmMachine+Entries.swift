import Logging
import MoaiCRDT

// The life cycle of an entry: it is queued, appended in a batch, and applied in journal order.
extension SwarmMachine {
  /// Queues a command, or fails it at once if it is too large or unreadable, the queue is full or the state is stale.
  ///
  /// Every request reaches the journal through this function.
  ///
  /// - Parameters:
  ///   - readsBack: whether the reply includes the state that the entry produced.
  ///   - reply: called exactly once. It must not block.
  @inline(never)  // Keeps the caller's async frame small.
  mutating func accept(
    _ entry: Entry, readsBack: Bool = false,
    _ reply: @escaping @Sendable (Result<Aftermath, SwarmError>) -> Void = { _ in }
  ) {
    guard !isStale else { return reply(.failure(answer(to: entry.id, by: entry.author, after: .notCurrent))) }
    let item = queueItem(for: entry, readsBack: readsBack, reply)
    let bytes = item.payload.count
    // In a batch, an oversized entry would hold up the other commands, or never be written itself.
    if let error = options.refusal(ofBytes: bytes) { return reply(.failure(error)) }
    guard queue.pending.count < options.pendingEntries, queue.bytes + bytes <= options.pendingBytes else {
      return reply(.failure(.busy))
    }
    if let error = growthRefusal(of: entry, bytes: bytes) {
      return reply(.failure(answer(to: entry.id, by: entry.author, after: error)))
    }
    // One entry that cannot be decoded would make the journal and its backups unreadable (rule §10.4).
    do { _ = try Entry(decoding: item.payload) } catch {
      return reply(.failure(.invalid(field: "", "the request exceeds a limit of the journal: \(error)")))
    }
    queue.append(item)
  }

  /// Encodes an entry. In a cluster, the entry also says when it was sent, or when an outage may have begun.
  func queueItem(
    for entry: Entry, readsBack: Bool = false,
    _ reply: @escaping @Sendable (Result<Aftermath, SwarmError>) -> Void = { _ in }
  ) -> CommandQueue.Item {
    var entry = entry
    if stalenessLimit != nil { entry.sentAt = instant.wall - lead + lag - overdue }
    return CommandQueue.Item(entry: entry, payload: entry.encoded(), readsBack: readsBack, reply: reply)
  }

  /// Compares this process's clock with the journal's, using an append that began at `began`.
  mutating func noteClocks(began: Instant, appendedAt: Int64) {
    lead = max(0, began.wall - appendedAt)
    // A slow append would make a delay look like a difference between the clocks.
    if instant.monotonic - began.monotonic <= Entry.delayLimit { lag = max(0, appendedAt - began.wall) }
  }

  /// Starts the next batch. It is empty if the state is stale.
  mutating func takeBatch() -> [CommandQueue.Item] {
    cutOffIfStale()
    if !queue.pending.isEmpty { resumeLeasesAfterPause() }
    return queue.takeBatch(entryLimit: options.batchEntries, byteLimit: options.batchBytes)
  }

  /// Applies the next journal entry, from any hub, and publishes its events.
  ///
  /// - Returns: the reply to deliver, if a caller in this process waits for the entry.
  private mutating func take(
    _ entry: Entry, revision: Revision, appendedAt: Int64, payload: [UInt8]
  ) -> CommandQueue.Answer? {
    let applied = core.apply(entry, revision: revision, appendedAt: appendedAt, payloadHash: payload.stableHash)
    bytesSinceCheckpoint += payload.count
    meter.added += payload.count + SwarmState.keyOverhead * applied.changes.count
    if entry.action.heldChange != nil { meter.added += PartOrigins.bytesPerPart * entry.writes[0].operations.count }
    options.historyIndexer?.note(entry, applied, in: core)
    if case .journal(.resumed) = entry.command { (supervisedAt, contact.owesResumption) = (instant, false) }
    if core.remembered.isShared { volatileMemory.forget(keysWrittenBy: entry, applied) }
    if entry.newHorizon != nil { forgetTrimmedHistory() }
    if case .erasure(let erasure) = entry.action, erasure.scope != .expired { erasedAt = revision }
    options.logger?.log(applied, of: entry, in: core)
    publish(applied)
    serveCopies(after: entry, applied)
    let item = queue.takeWritten(entry)
    // Results of other hubs' entries are cached too. If such a hub fails, its clients retry here.
    let isKept = item?.readsBack != false && applied.outcome.keyLeftSmall(in: core.state) != nil
    let readsBack = (item?.readsBack ?? isKept) && !applied.outcome.isRepeat
    // As an argument, this expression would make the optimizer copy the whole machine.
    let (agent, outcome) = (entry.command?.agent, applied.outcome)
    let answers = readsBack ? answers(about: agent, outcome) : nil
    if isKept, let answers { latestWrites.note(answers, to: entry.author, at: revision) }
    return item.map { CommandQueue.Answer(item: $0, aftermath: Aftermath(applied.outcome, answers)) }
  }

  /// Applies the part of a batch that the engine stored. The rest goes to the front of the queue.
  mutating func take(_ batch: [CommandQueue.Item], _ appended: Appended) throws(JournalError) {
    // The follower task may already have applied some of these entries.
    let known = Int(core.revision + 1 - appended.firstRevision)
    let answered = batch.count - queue.written.count
    guard 0...answered ~= known || core.remembered.isShared && known > 0, 1...batch.count ~= appended.count else {
      throw .corrupt(
        revision: core.revision + 1,
        "\(appended.count) of \(batch.count) entries were stored, starting at revision \(appended.firstRevision)")
    }
    // Callers resume on another thread. Replying to all of them together wakes it once instead of once per entry.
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

  /// Applies entries that were read from the journal, skipping those that are already applied.
  ///
  /// - Throws: `.corrupt` for the first entry that is missing or cannot be decoded.
  mutating func take(_ page: [JournalEntry]) throws(SwarmError) {
    var answers: [CommandQueue.Answer] = []
    defer { for answer in answers { answer.tell() } }
    for stored in page where stored.revision > core.revision {
      let entry = try stored.entry(after: core.revision)
      let answer = take(entry, revision: stored.revision, appendedAt: stored.appendedAt, payload: stored.payload)
      if let answer { answers.append(answer) }
    }
  }

  /// Continues from a checkpoint, because entries that this process had not read have been trimmed. Subscribers must
  /// catch up from there. Commands that the checkpoint contains get their replies.
  mutating func replace(with loaded: SwarmState, checkpoint: Revision, floor: Revision) {
    let known = core.revision
    guard loaded.revision > known else { return }
    core = loaded
    meter = DataMeter()
    lastClaimableAt = core.revision
    (checkpointRevision, savedRevision) = (checkpoint, checkpoint)
    self.floor = max(self.floor, floor)
    (bytesSinceCheckpoint, isSaving) = (0, false)
    forgetTrimmedHistory()
    for agent in health.watched where core.roster[agent] == nil { health.dismiss(agent) }
    admitAgents()
    trustHolders()
    tellUnseen(after: known)
    for subscriber in subscribers { subscriber.sink.overflow() }
    subscribers = []
    copyFeeds.endAll { $0.overflow() }
    waitQueues.wakeAll()
    while let item = queue.written.first,
      let outcome = core.outcome(of: item.entry.id, by: item.entry.author, requestHash: item.entry.requestHash)
    {
      _ = queue.takeWritten(item.entry)
      item.reply(.success(Aftermath(outcome, nil)))
    }
  }

  // MARK: Failed appends

  /// Fails the commands of a batch that the engine rejected.
  mutating func settle(after error: JournalError) {
    switch error {
    case .corrupt, .damaged, .closed:
      let reason = SwarmError(error)
      stop(reason)
      for item in queue.takeRest() { item.reply(.failure(reason)) }
    default:
      let rest = queue.takeRest()
      // An invalid batch does not mean that each of its commands is invalid.
      if case .invalid(let what) = error, rest.count > 1 { return refuse(rest, after: .failed(what)) }
      refuse(rest, after: error)
    }
  }

  /// Fails the rest of an uncertain batch, after a read has shown that it is not in the journal.
  mutating func dropRest(because what: String) {
    for item in queue.takeRest() { item.reply(.failure(.engine(.failed(what)))) }
  }

  /// Reports an unknown outcome for the rest of an uncertain batch, because the journal could not be read.
  mutating func leaveInDoubt(_ what: String, after error: JournalError) {
    if case .corrupt = error { stop(SwarmError(error)) }
    let rest = queue.takeRest()
    doubt = UncertainAppend(rest.map(\.entry), cause: what)
    for item in rest { item.reply(.failure(.outcomeUnknown(what))) }
  }

  mutating func refuse(_ items: some Sequence<CommandQueue.Item>, after error: JournalError) {
    for item in items { item.reply(.failure(refusal(of: item.entry, after: error))) }
  }

  /// The error to report for a command that the engine rejected.
  private func refusal(of entry: Entry, after error: JournalError) -> SwarmError {
    answer(to: entry.id, by: entry.author, after: .engine(error))
  }

  /// The error to report for a command. `error` implies that nothing was done, which is unknown for an uncertain
  /// append.
  func answer(to id: CommandID, by author: AgentID, after error: SwarmError) -> SwarmError {
    if let doubt, doubt.covers(id, by: author) { .outcomeUnknown(doubt.cause) } else { error }
  }

  /// Tracks since when appends have been failing, and notifies the storage monitor.
  ///
  /// - Parameter error: nil after a success. Errors specific to one journal say nothing about the disk and are ignored.
  mutating func noteWriting(_ error: JournalError?, of batch: some Collection<CommandQueue.Item>) {
    switch error {
    case nil: writesFailSince = nil
    case .full, .readOnly, .failed, .uncertain: writesFailSince = writesFailSince ?? instant.monotonic
    default: return
    }
    options.writingWatcher?(error, batch.reduce(0) { $0 + $1.payload.count })
  }
}
