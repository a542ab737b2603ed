import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

/// The example of a typed copy from the manual of release 0.6.0, which must keep working.
@Suite(.timeLimit(.minutes(15))) struct TypedDocumentsGuideTests: PageExamples {
  let scratch = ScratchFolder()

  @available(*, deprecated)
  @Test func theExampleGivesTheStatedResult() async throws {
    struct Plan: Codable {
      var steps: [String] = []
      var tokens = 0
      var updatedAt: Date?
    }

    let swarm = try await Swarm.open("research", in: SQLiteStore(folder: "swarm-data"))
    var settings = try await swarm.settings().settings
    let rules = try MergeRules(["/tokens": .sum, "/updatedAt": .last])
    settings.policies.append(KeyPolicy(pattern: GlobPattern("plans/*"), merge: rules))
    try await swarm.replaceSettings(settings)

    let plan = try await swarm.join(as: "alice").state.copy(of: "plans/launch", initial: Plan())
    try await plan.edit { plan in
      plan.tokens += 100
      plan.updatedAt = Date()
    }
    print(try await plan.value.tokens)  // 100
    try await plan.close()

    #expect(try await swarm.state.read("plans/launch", path: "/tokens")?.value == 100)
    try await swarm.close()
  }
}
