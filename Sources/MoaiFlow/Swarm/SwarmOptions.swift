public import Logging

/// The options of an embedded swarm. The defaults suit a laptop.
public struct SwarmOptions: Sendable {
  /// Receives conflicts, full syncs, and failed agents and tasks, with keys and agents as metadata, but never values.
  public var logger: Logger?
  /// Commands that wait for the journal at most; one more is refused with `busy`. Raising it costs memory under
  /// overload and makes everybody wait longer; lowering it refuses bursts.
  public var pendingEntries = 65_536
  /// Bytes of them.
  public var pendingBytes = 64 << 20
  /// Entries that one append hands to the engine at most. Raising it lengthens the longest commit.
  public var batchEntries = 4_096
  public var batchBytes = 8 << 20
  /// Changed keys that wait in one reader's mailbox at most; beyond that the reader catches up from the state.
  public var feedCapacity = 8_192
  /// Callers that wait at most, for a revision (rule §5.7), a task, mail or a decision; one more is refused with `busy`. As many may wait
  /// for a look into the past. Raising it costs a look of each that waits for the same whenever something comes.
  public var waitingReaders = 8_192
  /// Callers that look into the past at once at most: for a history, an explanation or an earlier value; and as many others for a rewind, or
  /// for a write that is repeated or has an old base. The rest wait for their turn. Each takes the memory of another copy of the swarm, a
  /// rewind that of three: raising it may take all there is when everybody comes back after an outage.
  public var pastReaders = 1
  /// Entries after which a checkpoint is saved; 10,000 unless you set it, where several hubs share an engine, on which a checkpoint costs
  /// more. Raising it makes opening replay more, and whoever writes wait longer while what has changed is gathered: 2 ms for 1,000
  /// entries. Lowering it writes hot keys more often; at 1,000, 64 writers in one process write a tenth less.
  public var checkpointEntries = SwarmOptions.usualCheckpoint.entries
  /// Bytes of entries after which one is saved, as one entry may write many keys; 32 MiB on such an engine. Raising it makes others wait
  /// while somebody loads many keys: the longest wait of a write was 50 ms with 2 MiB, and 0.4 s with 32.
  public var checkpointBytes = SwarmOptions.usualCheckpoint.bytes
  /// Changed keys after which one is saved, whatever their entries take. Without a bound only entries and bytes count. Lowering it makes
  /// others wait less while somebody loads many keys, and the load take longer: what has changed is gathered at some 2 µs for each.
  public var checkpointKeys = Int.max
  private static let usualCheckpoint = (entries: 4_000, bytes: 2 << 20)
  /// What the memory entries outside the journal may take.
  public var volatileMemory = VolatileMemory.Limits()
  /// Whether opening is the end of an outage, during which nobody could renew a lease (rule §9.5): in a hub, and not in a
  /// program that opens the folder for a moment.
  public var resumesLeases = false
  /// Verifies signed votes (rule §8.4). Nil: no proposal is taken whose votes are signed.
  public var signatureVerifier: (any SignatureVerifier)?
  /// Rules of the program's own, by name, for proposals that name one: asked after each vote, nil while nothing is decided.
  public var votingRules: [String: @Sendable (ProposalStatus) -> Decision?] = [:]
  /// How silence becomes suspicion (rule §7.3).
  public var failureDetection = FailureDetection.intervals
  /// Milliseconds of silence after which an agent is asked whether it is there, if somebody waits for what it holds (rule §7.6).
  /// Lowering it asks agents that only think.
  public var askAfter: Int64 = 90_000
  /// Milliseconds that it has to answer, by any sign of life, before that goes to others. Lowering it takes tasks from the living.
  public var answerWithin: Int64 = 60_000
  /// How long, in milliseconds, nobody may have looked after the agents before their silence begins anew: this process itself
  /// was away. Twice as long as it is between two looks.
  public var pauseLimit: Int64 = 2_000
  /// How long a swarm that shares its journal keeps serving without confirmation that it is current (rule §10.2). After
  /// that, calls throw ``SwarmError/notCurrent``. With nil, the swarm serves its last state indefinitely.
  public var stalenessLimit: Duration?
  /// Called once per outage with the reason why a stale swarm cannot confirm its head.
  package var stalenessWatcher: (@Sendable (SwarmName, JournalError) -> Void)?
  /// Where the history index is kept. Nil uses the journal's store, if that has one.
  package var historyIndexes: (any HistoryIndexStore)?
  /// The swarm's own indexer, which ``Swarm/open(_:in:createIfMissing:options:)`` sets.
  var historyIndexer: HistoryIndexer?
  /// Set by a hub, which closes idle swarms and opens them again.
  package var closedSwarmNotes: ClosedSwarmNotes?
  /// After a batch of many commands: how long the next one waits at most for their callers to write again; zero: it does not. For engines
  /// on which an append costs as much as many entries. Raising it makes whoever comes alone after a crowd wait longer.
  package var writersPatience = Duration.zero
  /// What all who apply this swarm's entries must agree on.
  package var tableLimits = TableLimits()
  /// With at most so many names, the swarm forgets no agents, because that needs a look at every key.
  package var fewAgents = 64
  package var growthLimits: GrowthLimits?
  /// Set by a hub that has a memory limit.
  package var memory: MemoryAccount?
  package var cacheBudget = CacheBudget.shared
  /// The monotonic time since which clients can connect, if that was before the swarm was opened.
  package var servedSince: Int64?
  /// Why the journal will never take an entry of so many bytes.
  package var entryRefusal: @Sendable (Int) -> JournalError? = { _ in nil }
  /// Told after each append whether the journal took it, nil or why not, and how many bytes that were.
  package var writingWatcher: (@Sendable (JournalError?, _ bytes: Int) -> Void)?
  /// Milliseconds of a clock that never goes back: how long agents are silent.
  package var monotonicMilliseconds: @Sendable () -> Int64
  /// Milliseconds since 1970, for people; it decides nothing.
  package var wallMilliseconds: @Sendable () -> Int64
  /// By which the swarm waits for others, where no caller waits.
  package var clock: any Clock<Duration> = .continuous
  /// Where command ids come from that a caller did not give: 128 bits that never repeat.
  package var makeCommandID: @Sendable () -> CommandID

  /// Entries and bytes after which a checkpoint is saved. The usual figures count as not set.
  ///
  /// - Parameter isShared: whether several hubs share the engine.
  func checkpointDistance(isShared: Bool) -> (entries: Int, bytes: Int) {
    let usual = SwarmOptions.usualCheckpoint
    return (
      isShared && checkpointEntries == usual.entries ? 10_000 : checkpointEntries,
      isShared && checkpointBytes == usual.bytes ? 32 << 20 : checkpointBytes
    )
  }

  /// Why an entry of so many bytes is never written; nil: it may be.
  func refusal(ofBytes bytes: Int) -> SwarmError? {
    guard bytes <= pendingBytes else {
      return .invalid(field: "", "the command has \(bytes) bytes, but the limit is \(pendingBytes)")
    }
    return entryRefusal(bytes).map { .engine($0) }
  }

  package init(
    makeCommandID: @escaping @Sendable () -> CommandID, monotonicMilliseconds: @escaping @Sendable () -> Int64,
    wallMilliseconds: @escaping @Sendable () -> Int64
  ) {
    self.makeCommandID = makeCommandID
    self.monotonicMilliseconds = monotonicMilliseconds
    self.wallMilliseconds = wallMilliseconds
  }

  /// Command ids from the system's generator, time from its clocks.
  public init() {
    self.init(
      makeCommandID: { .random() }, monotonicMilliseconds: { SystemTime.monotonicMilliseconds },
      wallMilliseconds: { SystemTime.wallMilliseconds })
  }

  /// The default options, with a ``logger``.
  public init(logger: Logger?) {
    self.init()
    self.logger = logger
  }
}
