import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowSQLite
import Testing

/// The examples of docs/reference/Swift.md, in page order.
@Suite struct SwiftReferenceTests: PageExamples {
  let scratch = ScratchFolder()

  @Test func anEmbeddedSwarmWritesAndCloses() async throws {
    // swift-format-ignore: AlwaysUseLowerCamelCase
    let Swarm = scratch
    // example begins
    let swarm = try await Swarm.open("research", folder: "swarm-data")
    let supervisor = Task { await swarm.superviseAgents() }

    let alice = try await swarm.join(as: "alice")
    let written = try await alice.state.apply(.increment(3), to: "requests")
    print(written.value ?? .null)  // 3

    supervisor.cancel()
    try await swarm.close()
    // example ends
    #expect(written.value == .int(3))
    await supervisor.value
  }

  /// Compiled but never called, because it needs a running hub.
  func connectToAHub(token: String?) async throws {
    // example begins
    let hub = try HubClient("http://127.0.0.1:8420", token: token)
    let swarm = try hub.swarm("default")
    let alice = try swarm.join(as: "alice")
    try await alice.state.increment("requests", by: 3)

    // Delivers the current state, then each new change.
    for try await batch in swarm.state.follow() {
      print(batch.changes)
    }
    // example ends
  }

  @Test func valuesAreBuiltAndRead() {
    // example begins
    let retries = 3
    let config: StateValue = ["model": "small", "retries": StateValue(retries), "tags": ["a", "b"]]
    print(config["retries"]?.intValue ?? 0)  // 3
    print(config["model"]?.stringValue ?? "")  // small
    // example ends
    #expect(config["model"]?.intValue == nil)
  }
}
