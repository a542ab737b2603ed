import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// The examples of docs/state/Offline.md and docs/reference/OlderReleases.md, in page order.
@Suite struct OfflineTests: PageExamples {
  let scratch = ScratchFolder()

  @Test func theExamplesGiveTheStatedResults() async throws {
    let swarm = try await Swarm.open("default", in: SQLiteStore(folder: "swarm-data"))

    let alice = try await swarm.join(as: "alice")

    // example begins
    let notes = try await alice.state.copy(of: "notes", store: SQLiteReplicaStore(folder: "notes-store"))
    try await notes.edit { $0["bird"] = "heron" }
    try await notes.save()
    print(notes.status.unsavedEdits)  // 0
    try await notes.close()
    // example ends

    // example begins
    let store = try await SQLiteReplicaStore(folder: "alice")
    let replica = try await Replica.open(as: "alice", of: "default", in: store, sources: .system)

    // These writes need no connection.
    try await replica.increment("requests", by: 3)
    try await replica.put(90, field: "timeout", in: "config")
    print(await replica.pendingKeys)  // [config, requests]

    let report = try await replica.exchange(with: swarm)
    print(report.sent, report.refused.count)  // 2 0
    // example ends
    let requests = try await swarm.state.read("requests")
    #expect(requests?.value == .int(3))

    // example begins
    let policy = KeyPolicy(pattern: GlobPattern("budget"), type: .counter, bounds: CounterBounds(minimum: 0))
    try await swarm.replaceSettings(SwarmSettings(policies: [policy]))
    try await swarm.join(as: "bob").state.increment("budget", by: 10)

    try await replica.exchange(with: swarm)
    try await replica.reserve(CounterRight(down: 6), of: "budget", from: swarm)

    // Offline: this leaves 2 of the reserved 6. Spending 3 more would throw .noRights.
    try await replica.increment("budget", by: -4)
    // example ends
    let error = await #expect(throws: ReplicaError.self) { try await replica.increment("budget", by: -3) }
    let expected = ReplicaError.noRights(try StateKey("budget"), has: CounterRight(down: 2))
    #expect(error == expected)
    try await replica.exchange(with: swarm)
    let budget = try await swarm.state.read("budget")
    #expect(budget?.value == .int(6))

    try await replica.close()
    try await swarm.close()
  }
}
