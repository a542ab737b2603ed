import HTTPTypes
import Logging
import MoaiFlow
import NIOCore
import NIOEmbedded
import Testing

@testable import MoaiFlowHub

/// Where a hub answers the requests of a client that has it alone (decision 0027).
struct ShortWorkersTests {
  /// A store that a hub takes for one on servers.
  private struct Shared: JournalStore, SharedNotes {
    let store: InMemoryStore

    func swarms() async throws(JournalError) -> [SwarmName] { try await store.swarms() }
    func create(_ swarm: SwarmName) async throws(JournalError) -> any Journal { try await store.create(swarm) }
    func open(_ swarm: SwarmName) async throws(JournalError) -> any Journal { try await store.open(swarm) }
    func delete(_ swarm: SwarmName) async throws(JournalError) { try await store.delete(swarm) }
    func restore(
      _ swarm: SwarmName, checkpoint: RestoredCheckpoint?, entries: Pages<JournalEntry>
    ) async throws(JournalError) -> any Journal {
      try await store.restore(swarm, checkpoint: checkpoint, entries: entries)
    }
    func close() async throws(JournalError) { try await store.close() }
    func note(_ name: String) async throws(JournalError) -> SharedNote? { nil }
    func replaceNote(_ name: String, at version: UInt64, by bytes: [UInt8]) async throws(JournalError) -> Bool { true }
  }

  @Test("the writes of a streak run on the relay, if the swarms are on servers", arguments: [true, false])
  func streak(isOnServers: Bool) async throws {
    let memory = InMemoryStore(now: { 0 }, newEpoch: { Epoch(7) })
    let hub = try HubContext(
      configuration: HubConfiguration(), store: isOnServers ? Shared(store: memory) : memory,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
    hub.becomeReady()
    defer { hub.shortWorkers.end() }
    let (answers, answer) = AsyncStream.makeStream(of: (status: Int, isRelayed: Bool).self)
    let (path, channel) = ("/v1/swarms/default/state/k", NIOAsyncTestingChannel())
    let time = NIODeadline.now()
    var found: [(status: Int, isRelayed: Bool)] = []
    for method in [HTTPRequest.Method.put, .put, .get, .put] {
      let place = try #require(ShortRoutes.all.find(method, path[...]))
      let request = ArrivedRequest(
        method: method, path: path, query: nil, headers: [:], authority: "localhost", channel: channel)
      let body = ByteBuffer(string: method == .put ? #"{"agent_id": "ann", "value": \#(found.count)}"# : "")
      let isOfStreak = hub.shortWorkers.give(
        .init(time: time, request: request, route: place.route, segments: place.segments, body: body) {
          answer.yield(($0.status.code, Relay.current != nil))
        }, hub)
      found.append(try #require(await answers.first { _ in true }))
      #expect(isOfStreak == found.last?.isRelayed)
    }
    #expect(found.map(\.status) == [201, 200, 200, 200])
    #expect(found.map(\.isRelayed) == [false, isOnServers, false, isOnServers])
  }
}
