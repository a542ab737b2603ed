import MoaiFlowSQLite

struct Plan: Codable {
  var steps = ["build"]
  @Summed var tokens = 0
}

/// Two agents edit one typed document at the same time.
func shareADocument(in swarm: Swarm) async throws {
  print("\n2. Both edit the plan at once. Each adds a step, and counts 100 tokens one by one.")
  let alices = try await swarm.join(as: "alice").state.shared("plan", initial: Plan())
  let bobs = try await swarm.join(as: "bob").state.shared("plan", initial: Plan())

  try await withThrowingDiscardingTaskGroup { group in
    group.addTask {
      try alices.edit { $0.steps.insert("design", at: 0) }
      for _ in 1...100 { try alices.edit { $0.tokens += 1 } }
    }
    group.addTask {
      try bobs.edit { $0.steps.append("test") }
      for _ in 1...100 { try bobs.edit { $0.tokens += 1 } }
    }
  }

  // The first two calls store the edits, and the third brings Bob's to Alice.
  for plan in [alices, bobs, alices] { try await plan.flush() }
  try check("Alice sees the steps", alices.value.steps, is: ["design", "build", "test"])
  try check("Bob sees the tokens", bobs.value.tokens, is: 200)
  for plan in [alices, bobs] { try await plan.close() }
}
