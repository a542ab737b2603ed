import Synchronization

/// A swarm embedded in this process: a pure `SwarmMachine` on one journal, with the tasks and clocks that it needs.
///
/// Writes use group commit. A loop appends the queued commands as one batch, applies them in order and replies. No
/// caller gets a reply before its entry is durable and applied. Reads never wait for writes.
public actor Swarm {
  public nonisolated let name: SwarmName
  public nonisolated let epoch: Epoch
  /// The agents in this process that take part in a full sync.
  public nonisolated let coordinator: SwarmCoordinator
  /// The agents of other hubs, if several serve the swarm.
  nonisolated let elsewhere: AgentsElsewhere?
  /// Whether other processes may write the journal too.
  package nonisolated var isShared: Bool { elsewhere != nil }
  /// Whether another hub has deleted the swarm.
  nonisolated let gone = Atomic(false)
  package nonisolated var isGone: Bool { gone.load(ordering: .acquiring) }
  /// The memory entries of this process that are not in the journal.
  package nonisolated let volatileMemory: VolatileMemory

  let journal: any Journal
  /// The same journal, if it can commit on a caller's thread.
  let localJournal: (any LocalJournal)?
  let options: SwarmOptions
  /// Only ``step(_:)`` may change it.
  private(set) var machine: SwarmMachine

  /// The calls of `open` that returned this instance, and that no call of `close` has matched yet.
  var openCount = 1
  /// The store to close with the swarm, if the swarm opened it.
  var ownedStore: (any JournalStore)?
  /// Taken while the writer loop runs.
  let writing = InFlightGate()
  /// Set while the writer loop waits for the queue to reach `count` commands.
  var expected: (count: Int, waiter: Waiter)?
  /// Taken while a checkpoint is saved or history is trimmed.
  let saving = InFlightGate()
  /// Taken while settings are derived and stored, so that only other hubs can make that start again.
  let changingSettings = InFlightGate()
  /// Queries and commands have separate replay limits, so that a query never delays a writer.
  let (queryReplays, commandReplays): (ReplaySemaphore, ReplaySemaphore)
  /// For the keys that are being written as documents.
  var keyWriters: [StateKey: KeyWriters] = [:]
  nonisolated let documentCache: DocumentCache
  /// The monotonic time at which this process opened the swarm.
  nonisolated let openedAt: Int64
  /// The connection of this process's own synchronized copies.
  nonisolated let copyLink = Mutex(WeakReference<CopyLink>())
  /// Deletes the entries behind the horizon.
  var trimming: Task<Void, Never>?
  /// The journal's checkpoints as they were last read. They are current only if history has a time limit.
  var keptCheckpoints: [HorizonPlan.Kept] = []
  /// Whether the engine has yet to erase the bytes before the floor.
  var owesErasure = false
  /// The wall-clock time before which retention makes no further attempt.
  var retentionRetryAt = Int64.min
  /// Set while a waiting caller depends on a deadline.
  var alarm: Alarm
  /// The tasks that follow other hubs' entries and gossip.
  private(set) var following: [Task<Void, Never>] = []

  private init(_ machine: SwarmMachine, _ journal: any Journal) {
    self.machine = machine
    self.journal = journal
    localJournal = journal as? any LocalJournal
    (name, epoch, options, alarm) = (machine.name, machine.epoch, machine.options, Alarm(clock: machine.options.clock))
    (queryReplays, commandReplays) = (ReplaySemaphore(machine.options), ReplaySemaphore(machine.options))
    let coordinator = SwarmCoordinator()
    self.coordinator = coordinator
    elsewhere = journal.neighbours.map { [options] in AgentsElsewhere($0, here: coordinator, options: options) }
    volatileMemory = machine.volatileMemory
    documentCache = machine.documentCache
    openedAt = machine.options.monotonicMilliseconds()
  }

  /// Opens a swarm by loading its newest checkpoint and replaying the later entries.
  ///
  /// If the swarm is already open on this store, also in a hub, this returns the same instance. Call ``close()`` once
  /// for each call. The instance keeps its options, but gains the voting rules and the signature verifier that it
  /// lacks. On a read-only or custom store, each call makes an instance of its own.
  ///
  /// - Throws: `.engine` for a store error, such as an unknown name without `createIfMissing`. `.corrupt` if an entry
  ///   or the checkpoint cannot be read.
  public static func open(
    _ name: SwarmName = .default, in store: any JournalStore, createIfMissing: Bool = true,
    options: SwarmOptions = SwarmOptions()
  ) async throws(SwarmError) -> Swarm {
    try await open(name, in: store, createIfMissing: createIfMissing, options: options, memory: nil)
  }

  package static func open(
    _ name: SwarmName, in store: any JournalStore, createIfMissing: Bool, options: SwarmOptions, memory: ReplayMemory?
  ) async throws(SwarmError) -> Swarm {
    let journal = try await journal(of: name, in: store, createIfMissing: createIfMissing)
    let load: @Sendable () async throws(SwarmError) -> Swarm = { () throws(SwarmError) in
      try await Swarm.load(name, from: journal, in: store, options: options, memory: memory)
    }
    guard !journal.isReadOnly, let open = (store as? any SwarmSharingStore)?.openSwarms else { return try await load() }
    return try await open.swarm(of: journal.epoch, options: options, otherwise: load)
  }

  private static func journal(of name: SwarmName, in store: any JournalStore, createIfMissing: Bool)
    async throws(SwarmError) -> any Journal
  {
    do {
      return try await store.open(name)
    } catch .noSuchSwarm where createIfMissing {
      do { return try await store.create(name) } catch .alreadyExists {
        // A concurrent call has created it.
        return try await journal(of: name, in: store, createIfMissing: false)
      } catch {
        throw SwarmError(error)
      }
    } catch {
      throw SwarmError(error)
    }
  }

  private static func load(
    _ name: SwarmName, from journal: any Journal, in store: any JournalStore, options: SwarmOptions,
    memory: ReplayMemory?
  ) async throws(SwarmError) -> Swarm {
    var options = options
    options.entryRefusal = { [journal] in journal.refusal(ofBytes: $0) }
    let indexes = options.historyIndexes ?? store as? any HistoryIndexStore
    options.historyIndexer = indexes.map { HistoryIndexer($0.historyIndex(of: name), isReadOnly: journal.isReadOnly) }
    let swarm = Swarm(try await SwarmMachine(name, from: journal, options: options, memory: memory), journal)
    try await swarm.begin()
    return swarm
  }

  /// Validates a name and opens that swarm.
  public static func open(
    _ name: String, in store: any JournalStore, createIfMissing: Bool = true, options: SwarmOptions = SwarmOptions()
  ) async throws(SwarmError) -> Swarm {
    let valid: SwarmName
    do { valid = try SwarmName(name) } catch { throw .invalid(field: "/swarm", error.problem) }
    return try await open(valid, in: store, createIfMissing: createIfMissing, options: options)
  }

  private func begin() async throws(SwarmError) {
    coordinator.swarm = self
    if let neighbours = journal.neighbours {
      step { $0.health.grace = HealthTracker.neighbourGrace }
      following = follow(neighbours)
    }
    await beginConfirming()
    step { $0.admitAgents() }
    try await resumeLeases()
    step { machine in
      machine.supervisedAt = machine.instant
      machine.trustHolders()
    }
    await resumeRetention()
    step { $0.consultRules() }
  }

  /// Starts to confirm that the swarm is current, if it has a staleness limit.
  func beginConfirming() async {
    guard let limit = machine.stalenessLimit else { return }
    // If this fails, the swarm starts serving after a later attempt.
    _ = await renewConfirmation()
    following += monitorContact(limit: limit)
  }

  /// Sends the waiting edits of this process's copies, finishes the commands in flight, ends every feed and saves a
  /// checkpoint, which may move the horizon.
  ///
  /// A store that you passed in stays open. If the swarm was opened several times, only the last call closes it.
  ///
  /// - Throws: `.unsentEdits` if a copy's edits could not be stored. `.engine` if the checkpoint could not be saved,
  ///   which loses no data, but makes the next open replay more entries.
  public func close() async throws(SwarmError) {
    openCount -= 1
    guard openCount <= 0 else { return }
    let unsent = await finishCopies()
    // Another caller may have opened the swarm meanwhile.
    do throws(SwarmError) { if openCount <= 0 { try await shutDown() } } catch {
      if unsent.isEmpty { throw error }
    }
    guard unsent.isEmpty else { throw .unsentEdits(unsent) }
  }

  /// Closes the swarm for every caller that has opened it.
  package func shutDown(savesCheckpoint: Bool = true) async throws(SwarmError) {
    openCount = 0
    step { if $0.stopped == nil { $0.stopped = .closed } }
    await writing.over()
    await saving.over()
    step { $0.endAllWaits(nil) }
    for task in following { task.cancel() }
    await coordinator.close()
    await elsewhere?.close()
    let saved: Result<Void, SwarmError>
    do throws(SwarmError) { saved = .success(savesCheckpoint ? try await saveCheckpoint() : ()) } catch {
      saved = .failure(error)
    }
    await options.historyIndexer?.flush()
    step { $0.closeCaches() }
    // Trimming resumes after the next open, which may be too late for a time limit.
    if machine.retention.milliseconds == nil { trimming?.cancel() }
    await trimming?.value
    do { try await ownedStore?.close() } catch { throw SwarmError(error) }
    try saved.get()
  }

  // MARK: The machine

  /// Runs `body` on the machine at the current time. Then starts the writer loop and sets the alarm, if needed.
  func step<Result, Failure>(
    _ body: (inout SwarmMachine) throws(Failure) -> Result
  ) throws(Failure) -> Result {
    machine.instant = SwarmMachine.Instant(monotonic: options.monotonicMilliseconds(), wall: options.wallMilliseconds())
    defer {
      if !writing.isTaken, !machine.queue.pending.isEmpty {
        writing.begin()
        Task { await self.writePending() }
      }
      if let expected, machine.queue.pending.count >= expected.count { expected.waiter.end(.woken) }
      if machine.waitQueues.count > 0 || alarm.isSet { armAlarm() }
    }
    return try body(&machine)
  }

  /// Sets the alarm for the next deadline that a caller waits for. An overdue one is retried after `pause`
  /// milliseconds.
  private func armAlarm(after pause: Int64 = 1) {
    let now = machine.instant.wall - machine.lead
    alarm.set(to: machine.nextWakeUp, in: { $0 > now ? $0 - now : pause }) { [weak self] in
      Task { await HandlerScope.with(nil) { await self?.tickForWaiters() } }
    }
  }

  private func tickForWaiters() async {
    guard alarm.hear() else { return }
    let hasTicked: Void? = try? await tickIfDue(now: options.wallMilliseconds())
    alarm.finish()
    // If a deadline is still due, another task is writing its entry. Back off longer if the engine is full or busy.
    armAlarm(after: hasTicked == nil ? 1_000 : 100)
  }
}

extension SwarmError {
  package init(_ error: JournalError) {
    switch error {
    case .corrupt(let revision, let how): self = .corrupt(revision: revision, how)
    case .uncertain(let what): self = .outcomeUnknown(what)
    case .closed: self = .closed
    case .trimmed(let horizon):
      self = .trimmed("history up to revision \(horizon) is no longer kept; read the current state again")
    default: self = .engine(error)
    }
  }
}

extension Swarm {
  /// The time of the last entry, in milliseconds since 1970. Deadlines use it, and it never moves backwards.
  package var journalTime: Int64 { machine.core.time }

  /// The counts that a hub reports as metrics.
  package struct Load: Sendable {
    package let tasks: [(state: TaskState, count: Int)]
    package let failedAgents: Int
    package let copies: Int
    package let openConflicts: Int
  }

  package func load() -> Load {
    let counts = machine.core.tasks.counts
    return Load(
      tasks: TaskState.allCases.map { ($0, counts[$0] ?? 0) },
      failedAgents: machine.core.roster.rows.rows.count { $0.record.isRegistered && $0.record.failure != nil },
      copies: machine.core.copies.records.count, openConflicts: machine.core.conflicts.order.count)
  }
}
