import MoaiCRDT

/// One process's side of a swarm, as a value: what the journal says, what waits to be written, who waits for what, and how the
/// agents are.
///
/// It takes requests, entries and instants, and says what has to happen next: an ``LocalOperation`` asks for an entry, for the journal, or
/// for time. Whoever is to know something at once is told through a closure that never waits. Tasks, clocks and the journal belong
/// to ``Swarm``, the actor around it. So the same things in the same order always come to the same.
package struct SwarmMachine: Sendable {
  /// What the clocks of the machine show, in milliseconds.
  struct Instant: Sendable {
    /// Of the clock that never goes back: how long agents are silent.
    var monotonic: Int64 = 0
    /// Since 1970.
    var wall: Int64 = 0
  }

  let name: SwarmName
  let epoch: Epoch
  var options: SwarmOptions
  /// When it happens what the machine is told.
  var instant = Instant()

  /// What the journal says.
  var core: SwarmState
  /// Why nothing is accepted any more.
  var stopped: SwarmError?

  /// Commands on their way into the journal.
  var queue = CommandQueue()
  /// What they left, for those that are repeated.
  var latestWrites = LatestWrites()
  /// An append of which nobody knows yet whether it is in the journal.
  var doubt: UncertainAppend?
  /// Since when every append fails, by the clock that never goes back.
  var writesFailSince: Int64?
  /// How far the clock of this process is ahead of the journal's, at least, in milliseconds.
  var lead: Int64 = 0
  /// When time was last let pass, by the clock that never goes back.
  var tickedAt: Int64?

  /// The health of the agents, as this process sees it.
  var health: HealthTracker
  /// Failed agents whose recovery is on its way, and since when.
  var recovering: [AgentID: Int64] = [:]
  /// Agents whose failure is on its way, and since when.
  var accused: [AgentID: Int64] = [:]
  /// When the agents were last looked after, or leases were resumed.
  var supervisedAt: Instant?
  /// When agents were last checked for retirement, by the wall clock.
  var retirementCheckedAt: Int64?

  /// The last entry after which there was more to claim than before, as far as this process knows.
  var lastClaimableAt: Revision = 0
  /// Who has found nothing to do lately.
  var idle = IdleAgents()

  /// When another hub last said that it serves the swarm, too.
  var peerSeenAt: Int64?
  /// What the others said of their places.
  var otherHubs = PeerProgress()

  /// In which order agents get what others have reserved.
  var reservationQueue = ReservationQueue()

  /// Who waits for something to happen, and who is told whatever happens.
  var waitQueues = WaitQueues()
  var subscribers: [FeedSubscriber] = []
  /// From how many on a new one has those looked at that may have left.
  var subscriberLimit = 64
  var agentWatchers: [AgentWatcher] = []
  /// By agent.
  var mailListeners: [AgentID: MailListener] = [:]
  var consensusListeners: [AgentID: ConsensusListener] = [:]

  /// The newest checkpoint.
  var checkpointRevision: Revision
  /// The newest that this process has saved or read itself.
  var savedRevision: Revision
  /// Where the journal's entries begin; at most the horizon that the entries name.
  var floor: Revision
  var bytesSinceCheckpoint = 0
  /// Whether a checkpoint of this very state is being saved, and not of one that was in its place.
  var isSaving = false

  init(
    name: SwarmName, core: SwarmState, checkpointRevision: Revision, floor: Revision, options: SwarmOptions
  ) {
    self.name = name
    self.core = core
    (self.checkpointRevision, savedRevision) = (checkpointRevision, checkpointRevision)
    self.floor = floor
    self.options = options
    epoch = core.epoch
    lastClaimableAt = core.revision
    health = HealthTracker(options.failureDetection, pauseLimit: options.pauseLimit)
  }

  /// The time of the journal, as far as this process knows it: milliseconds since 1970.
  var now: Int64 { max(core.time, instant.wall - lead) }

  var cursor: Cursor { Cursor(epoch: epoch, revision: core.revision) }

  /// In which epoch an entry was written: another one, if the swarm was restored since.
  func epoch(of revision: Revision) -> Epoch { core.pastEpochs.epoch(of: revision, else: epoch) }

  /// In which epoch a command was done; of one that is not remembered: in which it would be done now.
  func epoch(of id: CommandID, by agent: AgentID) -> Epoch {
    let first = core.agents.number(of: agent).flatMap { core.remembered[.init(agent: $0, id: id)] }
    return first.map { epoch(of: $0.revision) } ?? epoch
  }

  /// The revision behind which nothing of the past can be asked for.
  var horizon: Revision { max(core.horizon.revision, floor) }

  /// An entry that no agent asked for.
  func entry(_ command: Command, version: UInt64 = 0) -> Entry {
    Entry(author: .journal, id: options.makeCommandID(), requestHash: 0, command: command, version: version)
  }

  /// Stops for good: what the journal says can no longer be trusted or reached. Commands that were not handed to the journal yet
  /// are refused with the same error.
  mutating func stop(_ error: SwarmError) {
    stopped = error
    for command in queue.removeAll() { command.reply(.failure(error)) }
    dismissEverybody(error)
  }

  /// Ends every feed and every wait.
  ///
  /// - Parameter error: nil: the swarm is closed.
  mutating func dismissEverybody(_ error: SwarmError?) {
    for subscriber in subscribers { subscriber.sink.end(error) }
    for watcher in agentWatchers { watcher.end(error) }
    (subscribers, agentWatchers, mailListeners, consensusListeners) = ([], [], [:], [:])
    waitQueues.end(error ?? .closed)
  }
}
