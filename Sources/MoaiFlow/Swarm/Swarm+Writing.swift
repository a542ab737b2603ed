extension Swarm {
  /// Has an entry written and applied.
  @inline(never)  // Tools/async-frames
  func submit(_ entry: Entry) async -> Result<Aftermath, SwarmError> {
    if let stopped = machine.stopped { return .failure(stopped) }
    return await enqueue(entry).value
  }

  /// Puts an entry into the queue, also while the swarm is being closed.
  ///
  /// - Parameter readsBack: whether the answer shows what the entry left.
  func enqueue(_ entry: Entry, readsBack: Bool = false) -> Promise<Result<Aftermath, SwarmError>> {
    let result = Promise<Result<Aftermath, SwarmError>>()
    step { $0.accept(entry, readsBack: readsBack, result.keep) }
    return result
  }

  /// Has entries written and applied one after the other, in one batch if there is room.
  func submit(_ entries: [Entry]) async -> [Result<Aftermath, SwarmError>] {
    guard !entries.isEmpty else { return [] }
    return await withCheckedContinuation { continuation in
      let replies = ReplyCollector(count: entries.count, continuation)
      step { machine in
        for (index, entry) in entries.enumerated() { machine.accept(entry) { replies.take($0, at: index) } }
      }
    }
  }

  // MARK: The loop

  func writePending() async {
    while !machine.queue.pending.isEmpty {
      // What is appended now would stand behind what is in doubt, or in its place.
      var obstacle: JournalError?
      do throws(JournalError) { try await endDoubt() } catch { obstacle = error }
      // Within a step: to ask the machine from here would copy it.
      if step({ $0.hasPaused }), await hasPeer() { step { $0.noteService() } }
      let (batch, began) = step { ($0.takeBatch(), $0.instant.wall) }
      do throws(JournalError) {
        if let obstacle { throw obstacle }
        let appended = try await journal.append(batch.map(\.payload))
        step { machine in
          machine.noteWriting(nil, of: batch.prefix(appended.count))
          machine.lead = max(0, began - appended.appendedAt)
        }
        try await finish(batch, appended)
      } catch {
        step { $0.noteWriting(error, of: batch) }
        if case .uncertain(let what) = error { await settleByReading(what) } else { step { $0.settle(after: error) } }
      }
      saveCheckpointIfDue()
      if batch.count >= Swarm.crowd, options.writersPatience > .zero { await expectWriters(batch.count) }
    }
    writing.end()
  }

  /// From so many commands in a batch on, their callers are taken for busy. Lowering it makes a few agents wait for each other.
  static let crowd = 8

  /// Waits for those who were just answered to write again, but not for the last quarter. Without that, busy writers fall into several
  /// groups that take turns, and each turn costs an append.
  private func expectWriters(_ answered: Int) async {
    let count = (machine.queue.pending.count + answered) * 3 / 4
    guard machine.queue.pending.count < count else { return }
    let (waiter, patience) = (Waiter(), Timeout(options.writersPatience, options.clock))
    expected = (count, waiter)
    _ = await patience.ending(of: waiter)
    patience.end()
    expected = nil
  }

  /// Applies what the engine took of a batch, after what others appended before it; the rest goes to the head of the next batch.
  private func finish(_ batch: [CommandQueue.Item], _ appended: Appended) async throws(JournalError) {
    do throws(JournalError) {
      while machine.core.revision + 1 < appended.firstRevision {
        guard try await readOn() else {
          throw .corrupt(revision: machine.core.revision + 1, "the entry is missing")
        }
      }
    } catch {
      if case .corrupt = error { throw error }
      // Ours is in the journal, whatever goes wrong here.
      throw .uncertain("\(error)")
    }
    try step { (machine) throws(JournalError) in try machine.take(batch, appended) }
  }

  /// After an append of unknown outcome the journal itself tells which entries are in it. If it cannot, the callers are told so,
  /// and the swarm goes on: it asks again before it writes anything else.
  private func settleByReading(_ what: String) async {
    do throws(JournalError) {
      while try await readOn() {}
      step { $0.dropRest(because: what) }
    } catch {
      step { $0.leaveInDoubt(what, after: error) }
    }
  }

  // MARK: Reading on

  /// Applies a page of what the journal has behind the last entry that is known here, whoever wrote it.
  ///
  /// - Returns: false at the end of the journal.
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

  /// Goes on from a checkpoint, because entries that this process had not read are no longer kept.
  @inline(never)  // Tools/async-frames
  private func reload() async throws(JournalError) {
    do throws(SwarmError) {
      let anew = try await SwarmMachine(name, from: journal, options: options)
      step { $0.replace(with: anew.core, checkpoint: anew.checkpointRevision, floor: anew.floor) }
    } catch {
      throw JournalError(reading: error)
    }
  }

  /// Applies what other processes have written since the swarm was opened or last refreshed, and tells the followers.
  ///
  /// For a swarm that this process only reads, as from `SQLiteStore(readingFrom:)`: it stays as it is until it is refreshed, or somebody waits
  /// in it.
  public func refresh() async throws(SwarmError) {
    // While a batch is under way the writer loop does the same.
    do { while !writing.isTaken, machine.stopped == nil, try await readOn() {} } catch { throw SwarmError(error) }
  }

  /// Refreshes a swarm that this process only reads whenever others have written, until it is cancelled.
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

  /// Finds out what became of an append whose outcome was open, and applies it. Does nothing if there is none.
  ///
  /// - Throws: what keeps the journal from telling.
  private func endDoubt() async throws(JournalError) {
    guard machine.doubt != nil else { return }
    do {
      while try await readOn() {}
    } catch .uncertain(let what) {
      // It speaks of the reading; nothing new is in doubt.
      throw .failed(what)
    }
    step { $0.doubt = nil }
  }

  // MARK: Time

  /// Settles proposals whose time is over, and appends a tick if something else has fallen due, so that it happens though
  /// nobody writes. Who ticks, and how often, does not matter: journal time decides (rule §1.6).
  ///
  /// - Parameter now: milliseconds since 1970, by the clock of this process.
  package func tickIfDue(now: Int64) async throws(SwarmError) {
    guard machine.stopped == nil else { return }
    await endDoubtIfIdle()
    try await settleDue(now: now)
    guard let tick = step({ $0.tick(at: now) }) else { return }
    _ = try await submit(tick).get()
  }

  /// For a swarm to which nobody writes: what was stored shows without waiting for the next command.
  private func endDoubtIfIdle() async {
    guard machine.doubt != nil, !writing.isTaken else { return }
    writing.begin()
    do throws(JournalError) {
      try await endDoubt()
    } catch {
      if case .corrupt = error { step { $0.stop(SwarmError(error)) } }
    }
    // Whoever came meanwhile has left his command to the loop that seemed to run.
    await writePending()
  }

  /// Settles the proposals whose time is over at `now`, in one batch. What the engine's clock, or a full queue, does not let pass is
  /// tried again.
  package func settleDue(now: Int64) async throws(SwarmError) {
    // Each entry before its time would be refused, and followed by another one a second later.
    for case .failure(let error) in await submit(step { $0.settlements(at: now - $0.lead) }) { throw error }
  }

  /// Lets leases go on that nobody could renew while this process was away, unless another one served them.
  func resumeLeases() async throws(SwarmError) {
    guard options.resumesLeases, machine.core.hasLeases, await !hasPeer() else { return }
    do throws(SwarmError) {
      _ = try await submit(machine.resumption).get()
    } catch .engine, .outcomeUnknown {
      // What cannot be written can be read. The first entry that can be is preceded by another resumption.
      step { $0.writesFailSince = .min / 2 }
    }
  }
}
