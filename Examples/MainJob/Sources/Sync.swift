import MoaiFlowSQLite

/// A full sync collects the values that agents hold themselves. A delta sync sends an agent what it has missed.
func synchronize(in swarm: Swarm) async throws {
  print("\n3. Alice has served 100 requests, and Bob 150. Each keeps its own list of files.")
  let alice = try await swarm.join(as: "alice")
  let bob = try await swarm.join(as: "bob")
  let coordinator = SwarmCoordinator()
  let resolver = ConflictResolver(strategy: .crdt)
  let synchronizer = StateSynchronizer(coordinator: coordinator, memory: alice.memory, resolver: resolver)

  try await coordinator.register("alice", holding: ["requests": 100, "files": ["a.swift"]])
  try await coordinator.register("bob", holding: ["requests": 150, "files": ["b.swift"]])
  let requests = try await synchronizer.synchronize("requests", timeout: .seconds(60))
  try check("A full sync adds the requests", requests.result?.value, is: 250)
  let files = try await synchronizer.synchronize("files", timeout: .seconds(60))
  try check("Another joins the lists", files.result?.value, is: ["a.swift", "b.swift"])

  // Bob is offline while Alice keeps writing.
  for _ in 1...5 { try await alice.state.increment("requests") }
  let missed = try await bob.state.changes(since: files.revision).changes
  try check("Bob misses 5 writes. A delta sync sends one value", missed.map { $0.value ?? .null }, is: [255])
}
