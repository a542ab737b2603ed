import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// Offline replicas that released states stored, below `Tests/Released`. What else they stored is checked there.
@Suite("Offline replicas of released states")
struct ReleasedReplicaTests {
  private static let states: [String] = {
    let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
    let released = root.appendingPathComponent("Released").path
    let names = (try? FileManager.default.contentsOfDirectory(atPath: released)) ?? []
    return names.map { "\(released)/\($0)" }.filter { FileManager.default.fileExists(atPath: $0 + "/replica") }
  }()

  @Test("a stored replica has what it had, and its unsent writes reach the swarm that was stored with it")
  func opensAndExchanges() async throws {
    #expect(!Self.states.isEmpty)
    for state in Self.states {
      try await withFolder { base in
        let folder = base + "/copy"
        try FileManager.default.copyItem(atPath: state, toPath: folder)
        let replica = try await Replica.open(
          as: "cid", in: try await SQLiteReplicaStore(folder: folder + "/replica"), sources: .system)
        #expect(await replica.unsentCount == 2)
        #expect(await replica.refused.count == 1)
        #expect(try await replica.read("budget")?.value == 5)
        #expect(try await replica.read("letters")?.value == ["state": "unsent"])
        let store = try await SQLiteStore(folder: folder + "/swarm-data")
        let swarm = try await Swarm.open(SwarmName("research"), in: store)
        let report = try await replica.exchange(with: swarm)
        #expect(report.refused.isEmpty)
        #expect(try await swarm.state.read("budget")?.value == 5)
        #expect(try await swarm.state.read("letters")?.value == ["state": "unsent"])
        try await replica.close()
        try await swarm.close()
        try await store.close()
      }
    }
  }

  /// Writes the replica of a new sample: writes that the swarm took, one that it refused, and some that it does not have.
  @Test(
    "Tests/Released/make-sample asks for the sample of a replica",
    .enabled(if: ProcessInfo.processInfo.environment["MOAI_FLOW_SAMPLE"] != nil, "only make-sample runs it"))
  func writesTheSample() async throws {
    let folder = try #require(ProcessInfo.processInfo.environment["MOAI_FLOW_SAMPLE"])
    let store = try await SQLiteStore(folder: folder + "/swarm-data")
    let swarm = try await Swarm.open(SwarmName("research"), in: store)
    let replica = try await Replica.open(
      as: "cid", in: try await SQLiteReplicaStore(folder: folder + "/replica"), sources: .system)
    try await replica.exchange(with: swarm)
    try await replica.reserve(CounterRight(down: 6), of: "budget", from: swarm)
    try await replica.increment("budget", by: -4)
    try await replica.add("from afar", to: "places")
    try await replica.add("no counter", to: "typed")
    try await swarm.join(as: "ann").state.increment("typed")
    try await replica.exchange(with: swarm)
    #expect(await replica.refused.count == 1)
    try await replica.put("unsent", field: "state", in: "letters")
    try await replica.increment("budget", by: -1)
    #expect(await replica.unsentCount == 2)
    try await replica.close()
    try await swarm.close()
    try await store.close()
  }
}
