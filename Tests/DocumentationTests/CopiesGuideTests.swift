import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// The examples of docs/state/Copies.md, in page order.
@Suite(.timeLimit(.minutes(15))) struct CopiesGuideTests: PageExamples {
  let scratch = ScratchFolder()

  @Test func theExamplesGiveTheStatedResults() async throws {
    // example begins
    let swarm = try await Swarm.open("research", in: SQLiteStore(folder: "swarm-data"))
    let alice = try await swarm.join(as: "alice")
    let bob = try await swarm.join(as: "bob")

    let mine = try await alice.state.copy(of: "plan")
    try await mine.edit { $0 = ["title": "Draft", "steps": ["design"]] }
    try await mine.flush()

    let theirs = try await bob.state.copy(of: "plan")
    print(try await theirs.value)  // {"steps":["design"],"title":"Draft"}
    // example ends

    // example begins
    let changes = await mine.changes()
    try await theirs.edit { $0["steps"]?.arrayValue?.append("build") }
    for try await change in changes {
      print(change.agent?.description ?? "", change.patch[0].path)  // bob /steps
      break
    }
    // example ends

    // example begins
    try await theirs.edit { $0["title"] = "Release" }
    do {
      try await theirs.flush()
    } catch SwarmError.refused(.document(.conflict(let refused))) {
      if let id = refused.id { try await bob.state.settle(id, .prefer(.written)) }
    }
    // example ends

    // example begins
    let answer = try await alice.state.copy(of: "answer")
    for token in ["The ", "cache ", "is "] { try await answer.append(token, to: "/text") }
    try await answer.append("cold.", to: "/text").outcome()
    print(try await bob.state.readOnlyCopy(of: "answer").value)  // {"text":"The cache is cold."}
    try await answer.close()
    // example ends

    // example begins
    let report = try await swarm.state.synchronizeAll("plan")
    print(report.copies.map(\.agrees))  // [true, true]
    print(try await mine.value)  // {"steps":["design","build"],"title":"Release"}
    try await mine.close()
    try await theirs.close()
    // example ends

    // example begins
    let pages = try await alice.state.copy(of: "pages", as: Int.self)
    try await pages.edit { $0 += 5 }
    try await pages.close()
    // example ends
    let counted = try await swarm.state.read("pages")
    #expect(counted?.value.intValue == 5)
    try await swarm.close()
  }
}
