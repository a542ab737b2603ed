import Synchronization

/// A swarm embedded in this process: a pure ``SwarmMachine`` on one journal, with the tasks, clocks and waiting that it needs.
///
/// Commands wait in a queue; a loop takes all that wait, appends them as one batch, applies them in order and answers their
/// callers. So many writers share one commit, and nobody is answered before the entry is durable and applied. Reads never wait for
/// writes.
public actor Swarm {
  public nonisolated let name: SwarmName
  public nonisolated let epoch: Epoch
  /// The agents of this process that answer requests, for the full sync.
  public nonisolated let coordinator: SwarmCoordinator
  /// Those of other hubs, where several serve the swarm.
  nonisolated let elsewhere: AgentsElsewhere?
  /// Whether somebody has deleted it at another hub.
  nonisolated let gone = Atomic(false)
  package nonisolated var isGone: Bool { gone.load(ordering: .acquiring) }
  /// The memory entries of this process that are not in the journal.
  public nonisolated let volatileMemory: VolatileMemory

  let journal: any Journal
  let options: SwarmOptions
  /// Everything that needs no waiting; changed by ``step(_:)``.
  private(set) var machine: SwarmMachine

  /// Taken while a loop is at the queue.
  let writing = InFlightGate()
  /// While that loop waits for more commands: for how many in all.
  var expected: (count: Int, waiter: Waiter)?
  /// Taken while a checkpoint is saved, or history let go of.
  let saving = InFlightGate()
  /// Where callers read the past for an answer, and where for what they write: no question holds up a writer.
  let (queryReplays, commandReplays): (ReplaySemaphore, ReplaySemaphore)
  /// Removes what lies behind the horizon.
  var trimming: Task<Void, Never>?
  /// Set for as long as somebody waits for what time alone may bring.
  var alarm: Alarm
  /// Follows what other hubs write and say.
  private var following: [Task<Void, Never>] = []

  private init(_ machine: SwarmMachine, _ journal: any Journal) {
    self.machine = machine
    self.journal = journal
    (name, epoch, options, alarm) = (machine.name, machine.epoch, machine.options, Alarm(clock: machine.options.clock))
    (queryReplays, commandReplays) = (ReplaySemaphore(machine.options), ReplaySemaphore(machine.options))
    let coordinator = SwarmCoordinator()
    self.coordinator = coordinator
    elsewhere = journal.neighbours.map { [options] in AgentsElsewhere($0, here: coordinator, options: options) }
    volatileMemory = VolatileMemory(limits: machine.options.volatileMemory)
  }

  /// Opens a swarm: its newest checkpoint, then the entries after it.
  ///
  /// Open it once for each store, and share it. Opened twice on one store it is two swarms that do not hear each other: each shows what the
  /// other has written only when it writes next, and takes tasks from agents whose signs of life only the other one gets. A swarm that a hub
  /// of this program serves is `Hub.swarm(_:)`.
  ///
  /// `createIfMissing`: whether a name that the store does not know becomes a new, empty swarm.
  /// - Throws: `.engine` for what the store says; `.corrupt` if an entry or the checkpoint cannot be read.
  public static func open(
    _ name: SwarmName = .default, in store: any JournalStore, createIfMissing: Bool = true,
    options: SwarmOptions = SwarmOptions()
  ) async throws(SwarmError) -> Swarm {
    let journal: any Journal
    do {
      journal = try await store.open(name)
    } catch .noSuchSwarm where createIfMissing {
      do { journal = try await store.create(name) } catch { throw SwarmError(error) }
    } catch {
      throw SwarmError(error)
    }
    var options = options
    options.entryRefusal = { [journal] in journal.refusal(ofBytes: $0) }
    let swarm = Swarm(try await SwarmMachine(name, from: journal, options: options), journal)
    try await swarm.begin()
    return swarm
  }

  /// Opens the swarm of a name that comes from outside.
  public static func open(
    _ name: String, in store: any JournalStore, createIfMissing: Bool = true, options: SwarmOptions = SwarmOptions()
  ) async throws(SwarmError) -> Swarm {
    let valid: SwarmName
    do { valid = try SwarmName(name) } catch { throw .invalid(field: "/swarm", error.problem) }
    return try await open(valid, in: store, createIfMissing: createIfMissing, options: options)
  }

  private func begin() async throws(SwarmError) {
    if let neighbours = journal.neighbours {
      step { $0.health.grace = HealthTracker.neighbourGrace }
      following = follow(neighbours)
    }
    step { $0.admitAgents() }
    try await resumeLeases()
    step { machine in
      machine.supervisedAt = machine.instant
      machine.trustHolders()
    }
    await finishTrimming()
    step { $0.consultRules() }
  }

  /// Accepts no more commands, finishes those under way, ends every feed and saves a checkpoint, which may move the
  /// horizon. The store stays open.
  ///
  /// - Throws: `.engine` if the checkpoint could not be saved; nothing is lost by that, the next opening replays more.
  public func close() async throws(SwarmError) {
    step { if $0.stopped == nil { $0.stopped = .closed } }
    await writing.over()
    await saving.over()
    step { $0.dismissEverybody(nil) }
    for task in following { task.cancel() }
    await coordinator.close()
    await elsewhere?.close()
    let saved: Result<Void, SwarmError>
    do throws(SwarmError) { saved = .success(try await saveCheckpoint()) } catch { saved = .failure(error) }
    // What it has not removed from the disk yet is removed after the next opening.
    trimming?.cancel()
    await trimming?.value
    try saved.get()
  }

  // MARK: The machine

  /// Has the machine do something now, and sees to what it cannot do itself: to write, and to look again in time.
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

  /// Sees to it that what falls due while somebody waits for that does so, though nobody writes.
  ///
  /// - Parameter pause: milliseconds until what is due already is tried.
  private func armAlarm(after pause: Int64 = 1) {
    let now = machine.instant.wall - machine.lead
    alarm.set(to: machine.nextWakeUp, in: { $0 > now ? $0 - now : pause }) { [weak self] in
      Task { await self?.tickForWaiters() }
    }
  }

  private func tickForWaiters() async {
    guard alarm.hear() else { return }
    let hasTicked: Void? = try? await tickIfDue(now: options.wallMilliseconds())
    alarm.finish()
    // What is still due is on its way by somebody else. An engine that is full or busy has more time.
    armAlarm(after: hasTicked == nil ? 1_000 : 100)
  }
}

extension SwarmError {
  /// Gives an engine's error its place among the swarm's.
  package init(_ error: JournalError) {
    switch error {
    case .corrupt(let revision, let how): self = .corrupt(revision: revision, how)
    case .uncertain(let what): self = .outcomeUnknown(what)
    case .closed: self = .closed
    case .trimmed(let horizon): self = .trimmed("what lies before the horizon \(horizon) is no longer kept; read again")
    default: self = .engine(error)
    }
  }
}

extension Swarm {
  /// The time of the last entry, in milliseconds since 1970: deadlines pass by it, and it never goes back.
  package var journalTime: Int64 { machine.core.time }

  /// How many tasks there are in each state, and how many agents have been declared failed.
  package func load() -> (tasks: [(state: TaskState, count: Int)], failedAgents: Int) {
    let counts = machine.core.tasks.counts
    let agents = machine.core.roster.rows.rows
    return (
      TaskState.allCases.map { ($0, counts[$0] ?? 0) },
      agents.reduce(0) { $0 + ($1.record.isRegistered && $1.record.failure != nil ? 1 : 0) }
    )
  }
}
