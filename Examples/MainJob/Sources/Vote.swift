import MoaiFlowSQLite

/// The agents vote, and the approval writes a key.
func vote(in swarm: Swarm) async throws {
  print("\n4. Alice proposes version 1.0. She and Bob are for it, and Carol is against it.")
  let coordinator = SwarmCoordinator()
  try await coordinator.register("alice") { _ in .vote(.for) }
  try await coordinator.register("bob") { _ in .vote(.for) }
  try await coordinator.register("carol") { _ in .vote(.against) }

  let alice = try await swarm.join(as: "alice")
  let consensus = ConsensusManager(coordinator: coordinator, memory: alice.memory, algorithm: .quorum())
  let proposal = try await consensus.decide("Release 1.0", onApproval: [WriteRequest("version", .value("1.0"))])
  try check("The proposal is", proposal.decision, is: .approved)
  try check("Its approval has written the version", try await alice.state.read("version", as: String.self), is: "1.0")
}
