extension Swarm {
  /// Appends an entry and waits until it is applied.
  @inline(never)  // Keeps the caller's async frame small.
  func submit(_ entry: Entry) async -> Result<Aftermath, SwarmError> {
    if let stopped = machine.stopped { return .failure(stopped) }
    return await enqueue(entry).value
  }

  /// Queues an entry, even while the swarm is closing. With `readsBack`, the result includes the state that it
  /// produced.
  ///
  /// - Parameter turn: the caller's turn, which the next writer can get once the entry is queued.
  func enqueue(_ entry: Entry, readsBack: Bool = false, passing turn: WriteTurn? = nil)
    -> Promise<Result<Aftermath, SwarmError>>
  {
    let result = Promise<Result<Aftermath, SwarmError>>()
    let isQueued = step { machine in
      let count = machine.queue.pending.count
      machine.accept(entry, within: WriteRights.current, readsBack: readsBack, result.keep)
      return machine.queue.pending.count > count
    }
    if isQueued, let turn { pass(turn, after: entry) }
    return result
  }

  /// Appends entries in order, in one batch if they fit.
  func submit(_ entries: [Entry]) async -> [Result<Aftermath, SwarmError>] {
    guard !entries.isEmpty else { return [] }
    return await withCheckedContinuation { continuation in
      let replies = ReplyCollector(count: entries.count, continuation)
      step { machine in
        for (index, entry) in entries.enumerated() {
          machine.accept(entry, within: WriteRights.current) { replies.take($0, at: index) }
        }
      }
    }
  }

  // MARK: Group commit

  /// Calls `queue` to queue entries. If the swarm is idle, the caller also writes them, instead of waking a task that
  /// does (decision 0027).
  func commitIfIdle<Queued>(_ queue: () -> Queued) async -> Queued {
    guard !writing.isTaken, machine.doubt == nil, localJournal?.isQuick == true else { return queue() }
    writing.begin()
    let queued = queue()
    await writeBatch()
    // The caller must not wait for the entries of later callers.
    if machine.queue.pending.isEmpty { writing.end() } else { Task { await self.writePending() } }
    return queued
  }

  func writePending() async {
    while case let count = await writeBatch(), count > 0 {
      if count >= Swarm.crowd, options.writersPatience > .zero { await expectWriters(count) }
    }
    writing.end()
  }

  /// Appends and applies the next batch, and returns its size. The caller must hold ``writing``.
  @discardableResult
  private func writeBatch() async -> Int {
    guard !machine.queue.pending.isEmpty else { return 0 }
    // Resolve an uncertain append first. The new batch would otherwise land either after it or in its place.
    var obstacle: JournalError?
    do throws(JournalError) { try await endDoubt() } catch { obstacle = error }
    // Reading `machine` outside a step would copy it.
    if step({ $0.hasPaused }), await hasPeer() { step { $0.noteService() } }
    let (batch, began) = step { ($0.takeBatch(), $0.instant) }
    guard !batch.isEmpty else { return 0 }
    do throws(JournalError) {
      if let obstacle { throw obstacle }
      let appended = try await journal.append(batch.map(\.payload))
      step { machine in
        machine.noteWriting(nil, of: batch.prefix(appended.count))
        machine.noteClocks(began: began, appendedAt: appended.appendedAt)
      }
      try await finish(batch, appended, began: began.monotonic)
    } catch {
      step { $0.noteWriting(error, of: batch) }
      if case .uncertain(let what) = error { await settleByReading(what) } else { step { $0.settle(after: error) } }
    }
    saveCheckpointIfDue()
    return batch.count
  }

  /// The batch size from which the loop waits for writers to return. Lowering it makes a few agents wait for each
  /// other.
  static let crowd = 8

  /// Briefly waits until three quarters of the active writers have queued a command. Otherwise busy writers split into
  /// groups that alternate, and each group costs an append.
  private func expectWriters(_ answered: Int) async {
    let count = (machine.queue.pending.count + answered) * 3 / 4
    guard machine.queue.pending.count < count else { return }
    let (waiter, timeout) = (Waiter(), Timeout(options.writersPatience, options.clock))
    expected = (count, waiter)
    _ = await timeout.ending(of: waiter)
    timeout.end()
    expected = nil
  }

  /// Applies other hubs' earlier entries, then the stored part of the batch. The rest goes to the front of the queue.
  private func finish(_ batch: [CommandQueue.Item], _ appended: Appended, began: Int64) async throws(JournalError) {
    do throws(JournalError) {
      while machine.core.revision + 1 < appended.firstRevision {
        guard try await readOn() else {
          throw .corrupt(revision: machine.core.revision + 1, "the entry is missing")
        }
      }
    } catch {
      if case .corrupt = error { throw error }
      // The batch is in the journal despite this error.
      throw .uncertain("\(error)")
    }
    try step { (machine) throws(JournalError) in
      try machine.take(batch, appended)
      machine.noteConfirmed(at: began)
    }
  }

  /// Reads the journal to learn the outcome of an uncertain append. If that fails, callers get `.outcomeUnknown`, and
  /// the swarm reads again before its next append.
  private func settleByReading(_ what: String) async {
    do throws(JournalError) {
      while try await readOn() {}
      step { $0.dropRest(because: what) }
    } catch {
      step { $0.leaveInDoubt(what, after: error) }
    }
  }

  // MARK: Catching up

  /// Applies the next page of the journal. Returns false at the end of the journal.
  func readOn() async throws(JournalError) -> Bool {
    let page: [JournalEntry]
    do {
      page = try await journal.read(
        after: machine.core.revision, entryLimit: SwarmState.pageEntries, byteLimit: SwarmState.pageBytes)
    } catch .trimmed {
      try await reload()
      return true
    }
    guard !page.isEmpty else { return false }
    do throws(SwarmError) {
      try step { (machine) throws(SwarmError) in try machine.take(page) }
    } catch {
      throw JournalError(reading: error)
    }
    return true
  }

  /// Continues from a checkpoint, because entries that this process had not read have been trimmed.
  @inline(never)  // Keeps the caller's async frame small.
  private func reload() async throws(JournalError) {
    do throws(SwarmError) {
      let anew = try await SwarmMachine(name, from: journal, options: options)
      step { $0.replace(with: anew.core, checkpoint: anew.checkpointRevision, floor: anew.floor) }
      await options.historyIndexer?.flush()
    } catch {
      throw JournalError(reading: error)
    }
  }

  /// Applies what other processes have written since the swarm was opened or last refreshed, and notifies subscribers.
  ///
  /// Use it with a read-only swarm, such as one from `SQLiteStore(readingFrom:)`. Such a swarm changes only when you
  /// refresh it or while a call waits in it.
  package func refresh() async throws(SwarmError) {
    // While a batch is in flight, the writer loop catches up instead.
    do { while !writing.isTaken, machine.stopped == nil, try await readOn() {} } catch { throw SwarmError(error) }
  }

  /// Refreshes a read-only swarm after each write by another process, until the task is cancelled.
  func keepRefreshing(for waiter: Waiter) async {
    do throws(SwarmError) {
      while !Task.isCancelled, machine.stopped == nil {
        do { try await journal.wait(after: machine.core.revision) } catch { throw SwarmError(error) }
        try await refresh()
      }
    } catch {
      waiter.end(.ended(error))
    }
  }

  /// Resolves an uncertain append, if there is one, by reading to the end of the journal.
  private func endDoubt() async throws(JournalError) {
    guard machine.doubt != nil else { return }
    do {
      while try await readOn() {}
    } catch .uncertain(let what) {
      // This error is about the read. No new append is uncertain.
      throw .failed(what)
    }
    step { $0.doubt = nil }
  }

  // MARK: Time

  /// Settles expired proposals and questions, and appends a tick if another deadline is due in an idle swarm. Then starts
  /// to erase expired history. Any hub may call this at any rate, because journal time decides (rule §1.6).
  ///
  /// - Parameter now: this process's wall clock, in milliseconds since 1970.
  package func tickIfDue(now: Int64) async throws(SwarmError) {
    guard machine.stopped == nil, !step({ $0.isStale }) else { return }
    defer { enforceRetentionIfDue(now: now) }
    await endDoubtIfIdle()
    try await settleDue(now: now)
    guard let tick = step({ $0.tick(at: now) }) else { return }
    _ = try await submit(tick).get()
  }

  /// Resolves an uncertain append in an idle swarm, so that stored entries show without waiting for the next command.
  private func endDoubtIfIdle() async {
    guard machine.doubt != nil, !writing.isTaken else { return }
    writing.begin()
    do throws(JournalError) {
      try await endDoubt()
    } catch {
      if case .corrupt = error { step { $0.stop(SwarmError(error)) } }
    }
    // Commands that were queued meanwhile started no loop, because the gate was taken.
    await writePending()
  }

  /// Settles the proposals and questions that have expired at `now`, in one batch. Those that the engine's clock or a
  /// full queue rejects are retried by a later call.
  package func settleDue(now: Int64) async throws(SwarmError) {
    // Subtract the clock lead. An early entry would be refused and then repeated a second later.
    let due = step { $0.settlements(at: now - $0.lead) }
    let approvals = due.filter { machine.core.approval(by: $0) != nil }
    let approvalIDs = Set(approvals.map(\.id))
    for case .failure(let error) in await submit(due.filter { !approvalIDs.contains($0.id) }) { throw error }
    for entry in approvals { _ = try await approve(entry) }
    if !machine.options.votingRules.isEmpty { try await approveByRules() }
  }

  /// Extends leases by this process's downtime, when agents could not renew them, unless another hub served the swarm.
  func resumeLeases() async throws(SwarmError) {
    guard options.resumesLeases, machine.core.hasLeases, await !hasPeer() else { return }
    do throws(SwarmError) {
      _ = try await submit(machine.resumption).get()
    } catch .engine, .outcomeUnknown, .notCurrent {
      // The swarm stays readable. Another resumption will precede the first entry that can be written.
      step { $0.writesFailSince = .min / 2 }
    }
  }
}
