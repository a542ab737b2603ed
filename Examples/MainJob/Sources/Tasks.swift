import MoaiFlowSQLite

struct Job: Codable {
  var name: String
}

/// A worker takes the most urgent task first.
func runTasks(in swarm: Swarm) async throws {
  print("\n6. Alice adds three tasks: docs (low), tests (medium) and hotfix (critical).")
  let alice = try await swarm.join(as: "alice")
  let bob = try await swarm.join(as: "bob")
  try await alice.tasks.add(payload: Job(name: "docs"), priority: .low)
  try await alice.tasks.add(payload: Job(name: "tests"), priority: .medium)
  try await alice.tasks.add(payload: Job(name: "hotfix"), priority: .critical)

  let done = try await bob.state.shared("done", initial: Done())
  try await bob.tasks.work(on: Job.self, untilEmpty: true) { job, _ in
    try done.edit { $0.jobs.append(job.name) }
  }
  try await done.close()
  try check("Bob does them by priority", done.value.jobs, is: ["hotfix", "tests", "docs"])
}

struct Done: Codable {
  var jobs: [String] = []
}
