public import MoaiFlow

/// How a hub runs. All numbers have defaults that suit a laptop.
public struct HubConfiguration: Sendable {
  /// Where it listens. Another address than loopback needs tokens.
  public var host = "127.0.0.1"
  /// 0: a free one.
  public var port = 8420
  /// The origins whose web pages may call the hub. Without tokens, these pages have full access.
  public var allowedOrigins: Set<WebOrigin> = []
  /// The most bytes in a request's body, beyond which it gets 413. Raising it lets one request take more memory.
  ///
  /// Unless you set it, a request that writes one key can have 20 MiB, which fits the largest value and its base.
  public var bodyBytes = 4 << 20 { didSet { valueBodyBytes = bodyBytes } }
  private(set) var valueBodyBytes = 20 << 20
  /// The total size of the large request bodies that the hub holds at once, in bytes. Beyond it, they get 503.
  public var bufferedBodyBytes = 128 << 20
  /// Bytes of a body that is too long that are read and thrown away, so that its sender gets the answer; beyond that the
  /// connection is closed.
  public var discardedBytes = 24 << 20
  /// Streams that are open at once at most; one more is answered 503.
  public var streams = 20_000
  /// How often a stream that has nothing to say says so, and how soon a filtered one tells its place.
  public var heartbeat = Duration.seconds(15)
  /// How long a connection may say nothing, or take for the head of a request, or for its body; streams that are open do
  /// not count. The largest body comes in time at 280 kB/s. Longer
  /// than clients keep a connection that they do not use (60 s is usual), so that they close it, and not the hub.
  public var idleTimeout = Duration.seconds(75)
  /// Bytes of all headers of a request, and headers, at most.
  public var headerBytes = 32 << 10
  public var headers = 100
  /// How long requests that are under way may take after the hub was told to end, and readers that do not read are waited
  /// for. Raising it makes one of those hold up a restart; a commit takes milliseconds.
  public var shutdownLimit = Duration.seconds(5)
  /// How much history stays of swarms whose settings keep all of it: they get this one as their own when they are opened or
  /// made. Without bounds they are left alone.
  public var retention = HistoryRetention()
  /// How silence of an agent becomes suspicion.
  public var failureDetection = FailureDetection.intervals
  /// After how much silence an agent is asked whether it is there, if somebody waits for what it holds, and how long it has to answer.
  public var askAfter = Duration.milliseconds(SwarmOptions().askAfter)
  public var answerWithin = Duration.milliseconds(SwarmOptions().answerWithin)
  /// Where several hubs share an engine, `retention`, `failureDetection`, `askAfter` and `answerWithin` are the same at all of them: as the
  /// hub says that started last and names them. A hub names what differs from its default, and what stands here.
  package var namedSettings: Set<HubSetting> = []
  /// By which those hubs know this one again after a restart, so that it can take back what it has named; nil: the name of the machine.
  public var name: String?
  /// The name of the project, which the dashboard shows.
  public var projectName: String?
  /// How often somebody looks whether a deadline has passed though nobody writes.
  public var tickInterval = Duration.seconds(1)
  /// How long a hub in a cluster keeps serving without confirmation from the log that it is current.
  public var stalenessLimit = Duration.seconds(3)
  package var time = HubTime.system
  /// Where history indexes are kept, for a store that has no place for them.
  package var historyIndexes: (any HistoryIndexStore)?
  /// How long after the hub's start a full sync may wait for sessions to reconnect.
  package var reconnectionTime = Duration.zero
  /// The runner's transcripts, for the dashboard.
  package var runs: (any RunArchive)?
  /// Where tokens stand; they are needed once the file is there. Nil: there are none.
  public var tokens: TokenFile?
  /// Where a copy of the store stands while it is handed out; nil: the system's folder for temporary files.
  public var scratchFolder: String?
  /// Copies all swarms into one new file. If nil, the hub makes backups only if its store is a `SQLiteStore`.
  public var writeBackup: (@Sendable (_ store: any JournalStore, _ path: String) async throws(JournalError) -> Void)?
  /// How many bytes the store takes on the disk, if anybody knows.
  public var storedBytes: (@Sendable () -> Int64)?
  /// Whose contents `/metrics` shows, if the process counts into it.
  public var metrics: MetricsRegistry?
  /// Whether each request is a span of swift-distributed-tracing. Costs a request some microseconds even where the process
  /// has no tracer.
  public var traces = false
  /// Requests a second that a token may make whose own rate was not given, on average over a second. A busy agent makes tens;
  /// raising it lets one that runs wild take more from the others.
  public var requestsPerSecond = 1_000
  /// The number of open swarms from which the hub closes the least recently used ones. Swarms in use stay open.
  public var swarms = 1_000
  /// How long an unused swarm stays open. With nil, it stays until the hub needs room.
  ///
  /// A closed swarm opens again for a request or a deadline. If you set this, get swarms from the hub, and not from its store.
  public var swarmIdleTimeout: Duration?
  /// The most resident memory for the whole process, in bytes. It needs Linux, and must be at least 256 MB.
  ///
  /// Near the limit, the hub drops caches, closes idle swarms, lets large work wait, and then refuses growth with
  /// `SwarmError.overLimit`. One swarm can hold a tenth of the limit, so that it always fits into memory again.
  public var memoryBytes: Int?
  /// The most bytes of current data in each swarm. History does not count.
  public var swarmQuotaBytes: Int?
  /// Whether the hub is all that its process does, so that the system's memory limits are its own.
  package var ownsProcess = false
  /// Whether a swarm must stay open, because its notifications have not been sent.
  package var hasPendingNotifications: @Sendable (Cursor) -> Bool = { _ in false }

  public init() {}

  /// Whether nobody but this machine can reach it.
  var isLoopback: Bool { HubConfiguration.loopback.contains(host) || host.hasPrefix("127.") }

  private static let loopback: Set<String> = ["localhost", "::1", "127.0.0.1"]
}
