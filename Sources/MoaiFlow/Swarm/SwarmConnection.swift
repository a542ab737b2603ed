public import MoaiCRDT

/// A connection to a swarm. The embedded ``Swarm`` and the client of a hub both conform.
///
/// To log, meter or filter calls, wrap a connection in your own type and pass that to ``TaskAllocator``, ``MessageQueue``
/// and the other calling types. Calls about tasks, messages, votes, agents, reservations and questions arrive at
/// ``run(_:)``. The requirements `claim`, `receive`, `heartbeat` and `catchUp` have default implementations that call it.
public protocol SwarmConnection: Sendable {
  /// Runs an operation. A wrapper implements this by calling `run(_:)` on the connection that it wraps.
  func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value

  /// Performs a command. Returns when its entry is durable and applied, so the caller reads its own write.
  ///
  /// A refusal is an outcome, not an error. Cancelling the calling task does not take the command back.
  func perform(_ request: Request) async throws(SwarmError) -> Outcome

  /// The same, and what the command was about as its entry left it. Costs the size of what was written.
  func performAndLook(_ request: Request) async throws(SwarmError) -> Aftermath

  /// Performs a replica's deltas in their order, each as an entry of its own: one answer for each, in order. Those
  /// behind one that was not taken are not taken either.
  func send(_ deltas: [ReplicaDelta], as author: AgentID, via: AgentID?) async throws(SwarmError) -> [Outcome]

  /// Answers a query from the state as applied so far.
  func answer(_ query: Query) async throws(SwarmError) -> Answer

  /// Answers a query once the swarm has applied everything up to a revision (rule §5.7).
  ///
  /// - Throws: `.notReached` when the time is over; `.cancelled`; `.trimmed` for a cursor of another epoch; `.busy` if too
  ///   many readers wait.
  func answer(_ query: Query, atLeast freshness: Freshness) async throws(SwarmError) -> Answer

  /// Takes recorded writes back (rules §6.2, §6.3), or says what that would do. Returns when its entry is durable and
  /// applied. What cannot be rewound is part of the report, not an error.
  ///
  /// `id`: repeating a rewind under its id does nothing again and names the entry that did it.
  func rewind(
    _ request: RewindRequest, as author: AgentID, via: AgentID?, id: CommandID?, dryRun: Bool
  ) async throws(SwarmError) -> RewindReport

  /// Takes tasks that the agent can do, and waits for some if there are none (rules §9.2, §9.3).
  ///
  /// - Returns: nothing if the time is over.
  /// - Throws: `.cancelled` if the calling task is cancelled while it waits.
  func claim(
    _ count: Int, leaseMilliseconds: Int64, waiting limit: Duration, as agent: AgentID, via: AgentID?, id: CommandID?,
    clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Lease]

  /// Takes messages out of the agent's mailbox, and waits for some if there are none (rule §9.7).
  ///
  /// - Returns: nothing if the time is over.
  /// - Throws: `.cancelled` if the calling task is cancelled while it waits.
  func receive(
    _ limit: Int, visibilityMilliseconds: Int64, replyTo: MessageID?, waiting patience: Duration, as agent: AgentID,
    via: AgentID?, id: CommandID?, clock: any Clock<Duration>
  ) async throws(SwarmError) -> [Message]

  /// Takes an agent's heartbeat; returns how it is. Nothing of it is durable.
  ///
  /// - Throws: `.refused` if no such agent is registered.
  func heartbeat(_ heartbeat: Heartbeat, of agent: AgentID) async throws(SwarmError) -> AgentStatus

  /// What concerns an agent since what it last acknowledged, and acknowledges what it has read (rule §5.5).
  func catchUp(
    of agent: AgentID, acknowledging cursor: CatchUpCursor?, byteLimit: Int, via: AgentID?
  ) async throws(SwarmError) -> CatchUpPage

  /// Full sync of one key (rule §5.1): asks every agent that has a session, merges what they have, tells everybody.
  ///
  /// - Throws: `.cancelled` if the calling task is cancelled while it waits for their answers; then nothing was written.
  func synchronize(
    _ key: StateKey, timeout: Duration, quorum: Int?, id: CommandID, through coordinator: any Coordinator,
    clock: any Clock<Duration>
  ) async throws(SwarmError) -> SyncReport

  /// The changes after `since`, first those that were missed, then without an end (rule §5.4).
  func follow(since: ChangesStart, matching filter: KeyFilter) -> ChangeFeed
}

/// Which keys a reader wants.
public struct KeyFilter: Sendable, Hashable {
  /// Keys that begin with these bytes.
  public let prefix: String

  public static let all = KeyFilter(prefix: "")

  public init(prefix: String) {
    self.prefix = prefix
  }

  func matches(_ key: StateKey) -> Bool {
    prefix.isEmpty || key.name.string.utf8.starts(with: prefix.utf8)
  }
}

/// What may be asked of a swarm.
@nonexhaustive
public enum Query: Sendable, Hashable {
  case value(StateKey, at: RevisionReference?)
  case keys(KeyFilter, after: StateKey?, limit: Int, includingValues: Bool)
  case changes(ChangesQuery)
  case settings
  case status
  case history(HistoryQuery)
  case explanation(ExplanationQuery)
  /// What the journal knows of an offline replica.
  case replica(ReplicaID)
  /// All offline replicas, those that were closed too.
  case replicas
  /// An agent's mailbox, or what has died in it; in the order in which it was sent.
  case mail(AgentID, dead: Bool, after: MessageID?, limit: Int)
  case agent(AgentID)
  /// Those that are registered, in the order of their names.
  case agents(after: AgentID?, limit: Int)
  case topology(TopologyQuery)
  /// A task, once it has ended or the time is over.
  case task(TaskID, waiting: Duration)
  /// In the order in which they were made; nil: in any state.
  case tasks(TaskState?, after: TaskID?, limit: Int)
  /// A proposal, once it is decided or the time is over.
  case proposal(ProposalID, waiting: Duration)
  /// In the order in which they were opened; nil: open ones and decided ones.
  case proposals(open: Bool?, after: ProposalID?, limit: Int)
  /// Any operation, for a connection that does not implement ``SwarmConnection/run(_:)``. Forward it unchanged.
  case operation(AnySwarmOperation)
}

/// The answer to a ``Query``, case by case.
@nonexhaustive
public enum Answer: Sendable, Hashable {
  /// Nil: the key is absent.
  case value(StateReading?)
  case keys(KeyPage)
  case changes(ChangesPage)
  case settings(SwarmSettings, revision: Revision)
  case status(SwarmStatus)
  case history(HistoryPage)
  /// Nil: no entry that can be read ever changed the key.
  case explanation(KeyExplanation?)
  /// Nil: the journal does not know it.
  case replica(ReplicaStatus?)
  case replicas([ReplicaStatus])
  /// Nil: it is not registered.
  case agent(AgentStatus?)
  case agents(AgentPage)
  case topology(TopologyPage)
  /// Nil: there is none.
  case task(TaskStatus?)
  case tasks(TaskPage)
  case mail(MessagePage)
  /// Nil: there is none.
  case proposal(ProposalStatus?)
  case proposals(ProposalPage)
  case operation(AnyOperationResult)
}

/// Where a swarm stands.
public struct SwarmStatus: Sendable, Hashable {
  public let name: SwarmName
  public let epoch: Epoch
  public let revision: Revision
  /// Entries after this revision can be read; history reaches back to here.
  public let horizon: Revision
  /// The revision of the newest checkpoint; 0: none.
  public let checkpoint: Revision
  /// Keys that are not deleted.
  public let keys: Int
  public let chain: UInt64

  public var cursor: Cursor { Cursor(epoch: epoch, revision: revision) }
}
