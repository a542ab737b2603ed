import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// The Swift example of docs/state/History.md, on the state that the page's first transcript creates.
@Suite struct HistoryTests: PageExamples {
  let scratch = ScratchFolder()

  @Test func theRewindUndoesOnlyMallorysWrites() async throws {
    let swarm = try await Swarm.open("default", in: SQLiteStore(folder: "swarm-data"))
    let alice = try await swarm.join(as: "alice")
    let bob = try await swarm.join(as: "bob")
    let mallory = try await swarm.join(as: "mallory")
    try await alice.state.set("config", to: ["retries": 3, "timeout": 30], type: .map)
    try await mallory.state.put(0, field: "timeout", in: "config")
    try await mallory.state.increment("served", by: 40)
    try await alice.state.increment("served", by: 2)
    try await bob.state.put(5, field: "retries", in: "config")

    // example begins
    let request = RewindRequest(.agent(try AgentID("mallory"), since: .revision(0)))
    let preview = try await alice.state.rehearse(request)
    print(preview.changes.map(\.key))  // [config, served]
    try await alice.state.rewind(request)
    // example ends
    #expect(preview.revision == nil)
    let config = try await swarm.state.read("config")
    let restored: StateValue = ["retries": 5, "timeout": 30]
    #expect(config?.value == restored)
    let served = try await swarm.state.read("served")
    #expect(served?.value == .int(2))

    try await swarm.close()
  }
}
