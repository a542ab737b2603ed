import InMemoryTracing
import Logging
import MoaiFlow
import MoaiFlowTesting
import Testing
import Tracing

@testable import MoaiFlowHub
@testable import ProcessTestSupport

@Suite("a hub in a program of its own", .processes)
struct EmbeddedHubTests {
  private let store = InMemoryStore(now: { 0 }, newEpoch: { Epoch(.random(in: 1 ... .max)) })
  private let hub: Hub

  init() throws {
    var configuration = HubConfiguration()
    configuration.port = 0
    // This hub shares its threads with all other tests.
    configuration.shutdownLimit = .seconds(120)
    hub = try Hub(store: store, configuration: configuration, logger: Logger(label: "test"))
  }

  /// Runs the hub in a task, and tells the port once it listens; without one it did not come to that.
  private func start() -> (task: Task<Void, any Error>, ports: AsyncStream<Int>) {
    let (ports, listening) = AsyncStream.makeStream(of: Int.self)
    let task = Task {
      defer { listening.finish() }
      try await hub.run(endedBy: []) { listening.yield($0) }
    }
    return (task, ports)
  }

  @Test("its program gets the swarm that clients use, and after a deletion the one that has the name then")
  func sharedSwarm() async throws {
    let name = try SwarmName("lab")
    let swarm = try await hub.swarm("lab")
    #expect(try await hub.context.swarms.swarm(name) === swarm)
    #expect(try await hub.swarm(name) === swarm)
    try await hub.context.swarms.delete(name, key: nil)
    await #expect(throws: SwarmError.closed) { try await swarm.join(as: "ada").state.set("k", to: 1) }
    await #expect(throws: SwarmError.engine(.noSuchSwarm(name))) { try await hub.swarm(name, createIfMissing: false) }
    #expect(try await hub.swarm("lab") !== swarm)
  }

  @Test(
    "Swarm.open on its store gives the same swarm, before or after the hub has opened it", arguments: [true, false])
  func secondOpen(isHubFirst: Bool) async throws {
    if isHubFirst { _ = try await hub.swarm() }
    let own = try await Swarm.open(in: store)
    #expect(try await hub.swarm() === own)
    try await own.close()
    try await hub.swarm().join(as: "ada").state.set("k", to: 1)
    _ = try await Swarm.open(in: store)
    await hub.context.swarms.close()
    await #expect(throws: SwarmError.closed) { try await own.join(as: "ada").state.set("k", to: 2) }
  }

  @Test("one whose task is cancelled answers the requests under way first, as after SIGTERM")
  func cancellation() async throws {
    let (task, ports) = start()
    let address = ProcessTestSupport.HubAddress(port: try #require(await ports.first { _ in true }))
    let claim = try address.ask("POST", "tasks/claim", #"{"agent_id": "w", "wait_ms": 60000}"#)
    try await eventually { hub.context.waits.count > 0 }
    task.cancel()
    #expect(try ProcessTestSupport.HubAddress.parse(try claim.readToEnd()).json()["tasks"] == [])
    try await task.value
  }

  @Test("a small limit on bodies applies to a body that arrives with its head")
  func bodyLimit() async throws {
    var configuration = HubConfiguration()
    (configuration.port, configuration.bodyBytes) = (0, 100)
    let hub = try Hub(store: store, configuration: configuration, logger: Logger(label: "test"))
    let (ports, listening) = AsyncStream.makeStream(of: Int.self)
    let task = Task { try await hub.run(endedBy: []) { listening.yield($0) } }
    let address = ProcessTestSupport.HubAddress(port: try #require(await ports.first { _ in true }))
    func put(_ count: Int) throws -> Int {
      try address("PUT", "state/k", #"{"agent_id": "a", "value": "\#(String(repeating: "x", count: count))"}"#).status
    }
    #expect(try [put(1), put(200)] == [201, 413])
    task.cancel()
    try await task.value
  }

  @Test("with traces, each request is a span that is named after its route")
  func traces() async throws {
    var configuration = HubConfiguration()
    (configuration.port, configuration.traces) = (0, true)
    let hub = try Hub(store: store, configuration: configuration, logger: Logger(label: "test"))
    let tracer = InMemoryTracer()
    let (ports, listening) = AsyncStream.makeStream(of: Int.self)
    let task = withTracer(tracer) { Task { try await hub.run(endedBy: []) { listening.yield($0) } } }
    let address = ProcessTestSupport.HubAddress(port: try #require(await ports.first { _ in true }))
    _ = try address.send("PUT", "state/k", #"{"agent_id": "a", "value": 1}"#)
    _ = try address.send("GET", "/none")
    let spans = tracer.finishedSpans
    #expect(spans.map(\.operationName) == ["/v1/swarms/{swarm}/state/{state_key}", "HTTP GET route not found"])
    #expect(spans.map { $0.attributes.get("http.response.status_code") } == [.int64(201), .int64(404)])
    task.cancel()
    try await task.value
  }

  @Test("one whose store another hub has closed says so, and not that it listens")
  func closedStore() async throws {
    try await store.close()
    let (task, ports) = start()
    for await _ in ports {
      Issue.record("it listens")
      task.cancel()
    }
    await #expect(throws: HubStartError.self) { try await task.value }
  }

  @Test("once it has ended it opens no swarm")
  func endedHub() async throws {
    await hub.context.swarms.close()
    await #expect(throws: SwarmError.closed) { try await hub.swarm() }
  }
}
