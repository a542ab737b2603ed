import MoaiFlow
import Testing

/// The example of docs/Tasks.md.
@Suite struct TasksGuideTests: PageExamples {
  let scratch = ScratchFolder()

  @Test func aWorkerStoresATypedResult() async throws {
    let swarm = try await Swarm.open(in: InMemoryStore())
    let alice = try await swarm.join(as: "alice")
    let bob = try await swarm.join(as: "bob")
    // example begins
    struct Review: Codable { var text: String }
    struct Summary: Codable { var words: Int }

    let task = try await alice.tasks.add(payload: Review(text: "Looks good to me"))
    try await bob.tasks.work(on: Review.self, concurrency: 4, untilEmpty: true) { review, _ in
      Summary(words: review.text.split(separator: " ").count)
    }
    print(try await swarm.tasks.result(of: task, as: Summary.self).words)  // 4
    // example ends
    try await swarm.close()
  }
}
