import MoaiFlowSQLite

/// The swarm declares an agent failed after three intervals without a heartbeat.
func detectAFailure(in swarm: Swarm) async throws {
  print("\n5. Bob sends heartbeats. Carol promises one every 0.1 s, and then goes silent.")
  let bob = try await swarm.join(as: "bob")
  let carol = try await swarm.join(as: "carol")
  try await bob.presence.register(interval: .seconds(30))
  try await carol.presence.register(interval: .milliseconds(100))

  // A hub supervises its agents by itself. A program that embeds the swarm runs this task.
  let supervision = Task { await swarm.superviseAgents(every: .milliseconds(50)) }
  let heartbeats = Task { try await bob.presence.keepAlive() }
  defer {
    supervision.cancel()
    heartbeats.cancel()
  }

  let deadline = ContinuousClock.now + .seconds(60)
  while try await swarm.agents.status(of: "carol")?.standing.health != .failed, ContinuousClock.now < deadline {
    try await Task.sleep(for: .milliseconds(50))
  }
  try check("Carol is", try await swarm.agents.status(of: "carol")?.standing.health, is: .failed)
  try check("Bob is", try await swarm.agents.status(of: "bob")?.standing.health, is: .healthy)
}
