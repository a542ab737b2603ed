import MoaiCRDT
import MoaiFlow
import Testing

/// The examples of docs/state/ConflictResolution.md, in page order.
@Suite struct ConflictResolutionTests: PageExamples {
  let scratch = ScratchFolder()

  @Test func theExamplesGiveTheStatedResults() throws {
    // example begins
    let tasks = try StateKey("tasks")
    let now = try Timestamp(rfc3339: "2026-01-15T10:00:00Z")
    let aliceTasks = try StateVersion(
      key: tasks, value: ["task-1", "task-2"], version: 1, timestamp: now, agent: "alice", crdtType: .set)
    let bobTasks = try StateVersion(
      key: tasks, value: ["task-2", "task-3"], version: 1, timestamp: now, agent: "bob", crdtType: .set)

    let resolver = ConflictResolver(strategy: .crdt)
    print(try resolver.detectConflicts([aliceTasks, bobTasks]))  // [tasks]
    print(try resolver.resolve([aliceTasks, bobTasks]).value)  // ["task-1","task-2","task-3"]
    // example ends
    let union: StateValue = ["task-1", "task-2", "task-3"]
    #expect(try resolver.resolve([bobTasks, aliceTasks, bobTasks]).value == union)

    // example begins
    func report(_ count: StateValue, by agent: UTF8String, version: Int64) throws -> StateVersion {
      try StateVersion(
        key: StateKey("requests"), value: count, version: version, timestamp: now, agent: agent, crdtType: .counter)
    }

    let first = try report(100, by: "alice", version: 1)
    let total = try resolver.resolve([first, report(150, by: "bob", version: 1)])
    print(total.value)  // 250

    // Alice's first report arrives again.
    print(try resolver.resolve([total.version, first]).value)  // 250

    // Alice's second report replaces her first.
    print(try resolver.resolve([total.version, report(120, by: "alice", version: 2)]).value)  // 270
    // example ends
    #expect(total.value == .int(250))
    #expect(total.version.crdtState != nil)

    // example begins
    let config = try StateKey("config")
    let later = try Timestamp(rfc3339: "2026-01-15T10:00:01Z")
    let edits = [
      try StateVersion(
        key: config, value: ["timeout": 30, "retries": 3], version: 1, timestamp: now, agent: "alice",
        vectorClock: VectorClock([("alice", 1)]), crdtType: .map),
      try StateVersion(
        key: config, value: ["timeout": 60, "pool": 100], version: 1, timestamp: later, agent: "bob",
        vectorClock: VectorClock([("bob", 1)]), crdtType: .map),
    ]

    let newest = try ConflictResolver(strategy: .lww).resolve(edits)
    print(newest.value)  // {"pool":100,"timeout":60}
    print(newest.discarded.map(\.agent))  // [alice]

    let concurrent = try ConflictResolver(strategy: .vector).resolve(edits)
    print(concurrent.value)  // {"pool":100,"timeout":60}
    print(concurrent.version.siblings.map(\.value))  // [{"retries":3,"timeout":30}]

    let merged = try ConflictResolver(strategy: .crdt).resolve(edits)
    print(merged.value)  // {"pool":100,"retries":3,"timeout":60}
    // example ends
    #expect(merged.version.agent.string == "coordinator")
    #expect(merged.discarded.map(\.agent.string) == ["alice"])
    let joined = VectorClock<UTF8String>([("alice", 1), ("bob", 1)])
    #expect(concurrent.version.vectorClock == joined)
    let settled = try StateVersion(
      key: config, value: ["timeout": 45], version: 2, timestamp: later, agent: "alice",
      vectorClock: VectorClock([("alice", 2), ("bob", 1)]))
    let afterwards = try ConflictResolver(strategy: .vector).resolve([concurrent.version, settled])
    #expect(afterwards.value == settled.value)
    #expect(afterwards.version.siblings.isEmpty)

    // example begins
    let shortest = CustomStrategy(name: "shortest-timeout") { versions in
      versions.map(\.value).min { ($0["timeout"] ?? 0) < ($1["timeout"] ?? 0) } ?? .null
    }
    print(try ConflictResolver(strategy: .custom(shortest)).resolve(edits).value)  // {"retries":3,"timeout":30}
    // example ends
  }
}
