import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// The examples of docs/state/Offline.md.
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

    let stored = try await swarm.state.read("notes")
    #expect(stored?.value == ["bird": "heron"])
    try await swarm.close()
  }
}
