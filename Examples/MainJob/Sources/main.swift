// Resolves conflicts, synchronizes two agents and settles a vote. Run it with `swift run`.
import MoaiFlow

/// Returns two concurrent versions of a key. Bob's version is newer than Alice's.
func versions(_ first: StateValue, _ second: StateValue, as type: CRDTType? = nil) throws -> [StateVersion] {
  let now = Timestamp.now
  return [
    try StateVersion(key: "key", value: first, version: 1, timestamp: now, agent: "alice", crdtType: type),
    try StateVersion(key: "key", value: second, version: 1, timestamp: now.successor, agent: "bob", crdtType: type),
  ]
}

// Last-writer-wins keeps one version. Vector clocks also keep the concurrent one.
let statuses = try versions("draft", "final")
print("lww:", try ConflictResolver(strategy: .lww).resolve(statuses).value)
let concurrent = try ConflictResolver(strategy: .vector).resolve(statuses).version
print("vector:", concurrent.value, "with siblings", concurrent.siblings.map(\.value))

// The CRDT strategy merges the versions by their type.
let resolver = ConflictResolver(strategy: .crdt)
let configs = try versions(["timeout": 30, "retries": 3], ["timeout": 60, "max_conn": 100], as: .map)
print("counter:", try resolver.resolve(versions(100, 150, as: .counter)).value)
print("set:", try resolver.resolve(versions(["t1", "t2"], ["t2", "t3"], as: .set)).value)
print("map:", try resolver.resolve(configs).value)
print("register:", try resolver.resolve(versions(8080, 9090, as: .register)).value)

// A full sync asks every agent for its value, and stores the resolution.
let swarm = try await Swarm.open(in: InMemoryStore())
let alice = try await swarm.join(as: "alice")
let bob = try await swarm.join(as: "bob")
let synchronizer = StateSynchronizer(coordinator: swarm.coordinator, memory: alice.memory, resolver: resolver)
try await swarm.coordinator.register("alice", holding: ["requests": 100])
try await swarm.coordinator.register("bob", holding: ["requests": 150])
let report = try await synchronizer.synchronize("requests")
print("full sync:", report.result?.value ?? .null)

// Bob is offline while Alice keeps writing. A delta sync then sends Bob each changed key once.
await swarm.coordinator.unregister("bob")
for _ in 1...5 { try await alice.state.increment("requests") }
try await alice.state.add("t4", to: "tasks")
for change in try await bob.state.changes(since: report.revision).changes {
  print("delta sync:", change.key, change.value ?? .null)
}

// Each agent proposes a budget. No agent votes, so the resolver decides.
try await alice.presence.register()
try await bob.presence.register()
let proposals = [
  try await alice.consensus.propose(ProposalSpecification(100, timeout: .milliseconds(50))),
  try await bob.consensus.propose(ProposalSpecification(150, timeout: .milliseconds(50))),
]
let budget = try await swarm.proposals.resolve(proposals, as: .counter, waiting: .seconds(60))
try await alice.state.set("budget", to: budget.value)
print("vote timed out:", budget.value)

try await swarm.close()
