import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Whoever reads the past holds a copy of the swarm in memory, so few do at once.
@Suite(.patience) struct ReplaySemaphoreTests {
  @Test(
    "§6.1 few read the past at once; others wait for their turn, one more is told so, and one that leaves makes room")
  func bound() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open { ($0.pastReaders, $0.waitingReaders) = (2, 2) }
    let alice = try await swarm.join(as: "alice").state
    try await alice.increment("c")
    let write = WriteRequest(try StateKey("r"), .value(StateValue(String(repeating: "x", count: 5_000))))
    let id = CommandID(high: 3, low: 3)
    let first = try await alice.apply(write, id: id)
    try await alice.set("r", to: 1)
    let gate = bench.journal.readGate
    gate.close()
    func read() -> Task<SwarmError?, Never> {
      Task { await swarmError { _ = try await swarm.state.history(of: "c") } }
    }
    let reading = [read(), read()]
    try await eventually { gate.heldCount >= 2 }
    let waiting = [read(), read()]
    try await eventually { await swarm.waitingQuestions + gate.heldCount >= 4 }
    try #require(gate.heldCount == 2)
    #expect(await read().value == .busy)
    waiting[0].cancel()
    #expect(await waiting[0].value == .cancelled)
    #expect(await swarm.waitingQuestions == 1)
    async let preview = swarm.state.rehearse(RewindRequest(.revision(.revision(1))))
    try await eventually { await swarm.waitingQuestions + gate.heldCount >= 4 }
    #expect(gate.heldCount == 2, "a dry run is a question, too")
    async let repeated = alice.apply(write, id: id)
    try await eventually { await swarm.waitingQuestions + gate.heldCount >= 5 }
    #expect(gate.heldCount == 3, "no question holds up a writer")
    gate.open()
    #expect(try await preview.changes.count == 1)
    #expect(try await repeated == first)
    for reader in reading + [waiting[1]] { #expect(await reader.value == nil) }
    #expect(try await swarm.state.history(of: "c").changes.count == 1)
  }
}
