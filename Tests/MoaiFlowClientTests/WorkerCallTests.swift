import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

@Suite(.processes) struct WorkerCallTests {
  /// Runs the same checks on an embedded swarm and through a hub.
  private func inBothPlaces(_ body: (TaskAllocator) async throws -> Void) async throws {
    let store = InMemoryStore(now: { Int64(Date.now.timeIntervalSince1970 * 1_000) }, newEpoch: { Epoch(1) })
    try await body(Swarm.open("default", in: store).join(as: "ann").tasks)
    let hub = try HubProcess()
    defer { withExtendedLifetime(hub) {} }
    try await body(HubClient(hub.url).swarm().join(as: "ann").tasks)
  }

  @Test func eachCompletionOfABatchHasItsOwnResult() async throws {
    try await inBothPlaces { tasks in
      var leases: [Lease] = []
      for _ in 1...3 { leases.append(try await tasks.begin(TaskSpecification(payload: 1), lease: .seconds(3_600))) }
      try await tasks.cancel(leases[1].task)
      let key = try StateKey("done")
      let batch = [
        CompletionRequest(leases[0].token, result: 7, writes: [WriteRequest(key, .operations([.increment(1)]))]),
        CompletionRequest(leases[1].token),
        CompletionRequest(leases[2].token, writes: [WriteRequest(key, .value(1), base: .revision(999))]),
      ]
      let results = try await tasks.complete(batch)
      #expect(try results[0].get().keys.map(\.key) == [key])
      #expect(results[1] == .failure(.refused(.task(.leaseLost(leases[1].task)))))
      if case .failure(.futureRevision(999, _)) = results[2] {} else { Issue.record("\(results[2])") }
      #expect(try await tasks.complete(batch)[0] == results[0])
    }
  }

  @Test func aClaimForACapabilityTakesOnlyItsTasks() async throws {
    try await inBothPlaces { tasks in
      try await tasks.add(payload: 1)
      let task = try await tasks.add(payload: 2, requiredCapabilities: ["review"])
      #expect(try await tasks.claim(4, capability: "review").map(\.task) == [task])
      #expect(try await tasks.claim(4, capability: "review").isEmpty)
      await #expect(throws: SwarmError.self) { try await tasks.claim(capability: "") }
    }
  }

  @Test func aListeningAgentVotesByItsReply() async throws {
    let hub = try HubProcess()
    let ann = try HubClient(hub.url).swarm().join(as: "ann")
    try await ann.presence.register(interval: .seconds(3_600))
    let session = Task { try await ann.listen { _ in .vote(.for) } }
    defer { session.cancel() }
    #expect(try await ann.consensus.decide("Ship it", timeout: .seconds(600)).decision == .approved)
  }

  @Test func aTraceContextReachesTheClaimAndDoesNotBreakARetry() async throws {
    try await inBothPlaces { tasks in
      for parent in ["first", "second"] {
        var task = TaskSpecification(payload: 1)
        task.traceContext = TraceContext(parent: parent, state: "a=1")
        var plan = TaskPlan()
        plan.add(task)
        try await tasks.add(task, id: CommandID(high: 1, low: 1))
        try await tasks.add(plan, id: CommandID(high: 1, low: 2))
      }
      let expected = TraceContext(parent: "first", state: "a=1")
      #expect(try await tasks.claim(4, separatingFiles: true).map(\.traceContext) == [expected, expected])
    }
  }

  @Test func theHubAndTheCommandLineSayThatATaskHasExpired() async throws {
    let hub = try HubProcess()
    let tasks = try HubClient(hub.url).swarm().join(as: "ann").tasks
    let lease = try await tasks.begin(TaskSpecification(payload: 1), lease: .seconds(3_600))
    try await tasks.fail(lease.token, reason: "broken", retry: false)
    try hub.moai("prune", "--dead", "--yes").expectSuccess("Removed 1 finished task and 0 offline agents.\n")
    for reference in ["1", lease.task.description] {
      #expect(try hub("GET", "tasks/\(reference)").json()["expired"] == true)
      #expect(try hub.moai("tasks", "show", reference).errors.contains("has expired"))
    }
    let dependent = #"{"agent_id": "ann", "payload": 1, "depends_on": ["\#(lease.task)"]}"#
    #expect(try hub("POST", "tasks", dependent).json()["expired"] == true)
    #expect(try hub("GET", "tasks/2").json()["expired"] == nil)
  }

  @Test func openingAFolderStartsItsHubAndRestartsIt() async throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    defer { _ = try? moai("stop") }
    await #expect(throws: SwarmError.self) { try await HubClient.open(folder: moai.folder, program: "/missing") }
    let swarm = try await HubClient.open(folder: moai.folder, program: MoaiFlowProcess.program().path).swarm()
    try await swarm.join(as: "ann").state.increment("n")
    try moai("stop").expectSuccess()
    #expect(try await swarm.state.read("n")?.value == 1)
  }
}
