import Logging
import MoaiFlow
import Testing

@testable import MoaiFlowHub

@Suite("swarms that cannot be opened")
struct FailedSwarmTests {
  @Test("one that nobody asks for is tried again after a while, so that the alarm ends with the trouble")
  func alarmEnds() async throws {
    let store = InMemoryStore(now: { 0 }, newEpoch: { Epoch(1) })
    let name = try SwarmName("lab")
    _ = try await store.create(name).append([[1, 2, 3]])
    let swarms = HubSwarms(store: store, HubConfiguration(), logger: Logger(label: "test"))
    await #expect(throws: Problem.self) { _ = try await swarms.swarm(name) }
    #expect(await swarms.failed == [name])
    try await store.delete(name)
    await swarms.tick(at: .now + .seconds(30))
    #expect(await swarms.failed == [name])
    await swarms.tick(at: .now + .seconds(120))
    await #expect(throws: Problem.self) { _ = try await swarms.swarm(name) }
    #expect(await swarms.failed == [])
  }
}
