import MoaiCRDT
import MoaiFlow
import Synchronization

/// A client with the real ``CopyLink``, whose stream and requests cross a ``SimulatedLink``.
final class SimulatedCopyClient: CopyHost, ForwardingConnection {
  /// How long the client takes to notice a silent stream, in milliseconds.
  private static let timeout = 1_000

  let agent: AgentID
  let link: SimulatedLink
  let copySettings: CopySettings
  private let courier: Courier
  private let clock = SimulatedClock()
  private let shared = Mutex(WeakReference<CopyLink>())

  init(agent: AgentID, link: SimulatedLink, courier: Courier, options: SwarmOptions) {
    self.agent = agent
    self.link = link
    self.courier = courier
    copySettings = .remote(timeout: .milliseconds(Self.timeout), patience: .seconds(2), options: options)
  }

  var base: any SwarmConnection { link }
  var sharedCopyLink: CopyLink { shared.withLock { $0.link(for: self) } }

  var state: StateSynchronizer {
    StateSynchronizer(connection: self, coordinator: SwarmCoordinator(clock: clock), agent: agent)
  }

  /// The network may deliver each request again, seconds later.
  func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value {
    try await link.runRepeatably(operation)
  }

  func streamCopies(
    on stream: CopyStreamID, _ receive: @escaping @Sendable (CopyEvent) async -> Void
  ) async throws(SwarmError) {
    let host = link.host
    guard link.incoming() != nil, let (swarm, generation) = host.running,
      let feed = try? await swarm.connectCopies(on: stream)
    else { throw .unreachable("no connection") }
    guard let connection = host.connect(to: generation, { feed.mailbox.end(nil) }) else { return }
    defer { host.disconnect(connection) }
    var events = [CopyEvent.ready]
    while let delay = link.incoming() {
      await clock.pass(delay)
      guard host.isRunning(generation) else { return }
      for event in events { await receive(event) }
      guard case .events(let next) = await feed.take() else {
        if host.isRunning(generation) { await feed.close(isGone: true) }
        return
      }
      events = []
      for await event in next { events.append(event) }
    }
    // The connection is silent. The hub notices that long after the client has connected again.
    courier.send { [clock] in
      await clock.pass(4 * Self.timeout)
      if host.isRunning(generation) { await feed.close(isGone: true) }
    }
    await clock.pass(Self.timeout)
  }
}
