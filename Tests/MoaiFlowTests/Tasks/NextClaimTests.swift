import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite(.patience) struct NextClaimTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let tasks: TaskAllocator
  private let next = NextClaim(count: 1, leaseMilliseconds: 60_000, separatesFiles: true, capability: nil)

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    tasks = try await swarm.join(as: "ann").tasks
  }

  @Test("§9.2 a completion and the next claim share one commit, and a retry returns the same lease")
  func oneCommit() async throws {
    let lease = try await tasks.begin(TaskSpecification(payload: 1))
    let waiting = [try await tasks.add(payload: 2), try await tasks.add(payload: 3)]
    bench.journal.willAppend(.succeeds, .refuses(.failed("a second commit")))
    for _ in 1...2 {
      let receipt = try await tasks.complete([CompletionRequest(lease.token)], then: next, id: .init(high: 1, low: 1))
      #expect(try receipt.results.map { try $0.get().revision } == [4])
      #expect(receipt.leases.map(\.task) == [waiting[0]])
    }
  }

  @Test("§9.2 the claim takes a task that the completion has made ready")
  func dependent() async throws {
    let lease = try await tasks.begin(TaskSpecification(payload: 1))
    let dependent = try await tasks.add(payload: 2, dependencies: [lease.task])
    let receipt = try await tasks.complete([CompletionRequest(lease.token, result: 7)], then: next, id: nil)
    #expect(receipt.leases.map(\.task) == [dependent])
  }

  @Test("§9.2 the claim follows a refused completion, and costs no entry in an empty queue")
  func refusedCompletion() async throws {
    let lease = try await tasks.begin(TaskSpecification(payload: 1))
    try await tasks.cancel(lease.task)
    let task = try await tasks.add(payload: 2)
    let receipt = try await tasks.complete([CompletionRequest(lease.token)], then: next, id: nil)
    #expect(receipt.results == [.failure(.refused(.task(.leaseLost(lease.task))))])
    #expect(receipt.leases.map(\.task) == [task])
    let before = await swarm.machine.core.revision
    #expect(try await tasks.complete([CompletionRequest(receipt.leases[0].token)], then: next, id: nil).leases.isEmpty)
    #expect(await swarm.machine.core.revision == before + 1)
  }

  @Test("§9.2 an invalid claim completes nothing")
  func invalidClaim() async throws {
    let lease = try await tasks.begin(TaskSpecification(payload: 1))
    let claim = NextClaim(count: 1, leaseMilliseconds: 60_000, separatesFiles: true, capability: "")
    let field = await invalidField {
      _ = try await tasks.complete([CompletionRequest(lease.token)], then: claim, id: nil)
    }
    #expect(field == "/claim/capability")
    #expect(try await swarm.tasks.status(of: lease.task)?.record.lease != nil)
  }
}
