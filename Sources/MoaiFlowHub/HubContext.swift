import Foundation
import HTTPTypes
import Logging
import MoaiCRDT
import MoaiFlow
import Synchronization

/// What the routes of one hub share.
final class HubContext: Sendable {
  let configuration: HubConfiguration
  /// By which the hub knows itself, new at every start.
  let id = CommandID.random().description
  private let port = Atomic(0)
  let access: AccessControl
  let swarms: HubSwarms
  /// Nil: no other hub serves these swarms.
  let sharedTokens: SharedTokens?
  let sharedSettings: SharedSettings?
  let contact: ClusterContact?
  let bodies: BodyBudget
  let streams: StreamRegistry
  /// Requests that wait.
  let waits = StreamRegistry(limit: .max)
  let events: EventCache
  let news = AgentNewsEvents()
  let proposalNews = ProposalEvents()
  let requests = OpenRequests()
  let meters = RequestMeters()
  let date = HTTPDateCache()
  let mcpSessions: MCPSessions
  let catchUpHandles = CatchUpHandles()
  let knownVersions = KnownVersions()
  let tabChannels = TabChannels()
  let logger: Logger
  private let ready = Atomic(false)
  private let readyAt = Mutex(ContinuousClock.now)
  private let requestNumber = Atomic(UInt64.random(in: .min ... .max))
  /// When somebody last asked for something, in milliseconds since 1970.
  private let askedAt = Atomic<Int64>(0)

  convenience init(
    configuration: HubConfiguration, store: any JournalStore, logger: Logger
  ) throws(HubConfigurationError) {
    self.init(configuration, store, try AccessControl(configuration, logger: logger), logger)
  }

  // This initializer must not throw. Swift 6.3's optimizer crashes on the code that would destroy the atomics.
  private init(_ configuration: HubConfiguration, _ store: any JournalStore, _ access: AccessControl, _ logger: Logger)
  {
    self.access = access
    mcpSessions = MCPSessions(hub: id)
    self.configuration = configuration
    self.logger = logger
    swarms = HubSwarms(store: store, configuration, logger: logger)
    if let notes = store as? any SharedNotes {
      sharedTokens = configuration.tokens.map { SharedTokens($0, notes, logger: logger) }
      sharedSettings = SharedSettings(notes, configuration, logger: logger)
      contact = ClusterContact(notes, limit: configuration.stalenessLimit, logger: logger)
    } else {
      sharedTokens = nil
      sharedSettings = nil
      contact = nil
    }
    bodies = BodyBudget(configuration, memoryBytes: swarms.memory?.gauge.capacity)
    events = EventCache(budget: swarms.caches)
    streams = StreamRegistry(limit: configuration.streams)
    noteRequest()
  }

  /// By which people know it.
  var name: String { "\(ProcessInfo.processInfo.hostName):\(port.load(ordering: .relaxed))" }

  func noteListening(on port: Int) { self.port.store(port, ordering: .relaxed) }

  /// Milliseconds since 1970.
  func now() -> Int64 { configuration.time.wallMilliseconds() }

  /// A name for a request whose sender has none.
  func newRequestID() -> String {
    String(requestNumber.wrappingAdd(1, ordering: .relaxed).newValue, radix: 16, digits: 16)
  }

  func newCommandID() -> CommandID { .random() }

  func noteRequest() { askedAt.store(now(), ordering: .relaxed) }

  /// How long nobody has asked for anything, or had a stream open.
  var idle: Duration {
    if streams.count > 0 || waits.count > 0 { noteRequest() }
    return .milliseconds(max(0, now() - askedAt.load(ordering: .relaxed)))
  }

  /// Whether the hub has finished starting.
  var isReady: Bool { ready.load(ordering: .acquiring) }

  func becomeReady() {
    readyAt.withLock { $0 = .now }
    ready.store(true, ordering: .releasing)
  }

  /// Right after the hub's start, waits for the sessions that a full sync's quorum needs. The journal does not know them.
  func waitForSessions(
    reaching quorum: Int, for key: StateKey, in swarm: Swarm, upTo timeout: Duration
  ) async throws(SwarmError) {
    let deadline = min(readyAt.withLock { $0 } + configuration.reconnectionTime, .now + timeout)
    while deadline > .now, await swarm.knownAgentCount(for: key) < quorum {
      do { try await Task.sleep(for: .milliseconds(50)) } catch { throw .cancelled }
    }
  }

  /// Ends the streams and waits of those who may no longer ask.
  func endRevoked() {
    let now = now()
    streams.revoke { access.streamAccess($0, now: now) }
    waits.revoke { access.streamAccess($0, now: now) }
  }

  /// Takes the settings that hold at all hubs. While the engine does not answer they stay, and the log hears of that from who writes there.
  func shareSettings() async {
    if let settings = try? await sharedSettings?.synchronise() { await swarms.adopt(settings) }
  }

  /// The swarm that the request's path names.
  func swarm(of request: HubRequest) async throws(Problem) -> Swarm {
    try await request.caller.admitted(to: swarms.swarm(try request.swarmInPath()))
  }

  /// Answers a query as fresh as the request asks for.
  func answer(_ query: Query, of swarm: Swarm, to request: HubRequest) async throws(Problem) -> Answer {
    do {
      guard let freshness = try request.freshness() else { return try await swarm.answer(query) }
      return try await answer(query, of: swarm, to: request, atLeast: freshness)
    } catch let error as SwarmError {
      throw Problem(error)
    } catch let error as Problem {
      throw error
    } catch {
      throw Problem(.internalServerError, "internal", "\(error)")
    }
  }

  @inline(never)  // Keeps the caller's async frame small.
  private func answer(
    _ query: Query, of swarm: Swarm, to request: HubRequest, atLeast freshness: Freshness
  ) async throws -> Answer {
    try await request.waiting(upTo: freshness.limit, in: swarm.name, of: self) {
      try await swarm.answer(query, atLeast: freshness)
    }
  }
}
