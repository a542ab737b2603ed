import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite(.patience) struct SelectiveClaimTests {
  private struct Review: Codable { var file: String }
  private struct Sum: Codable { var numbers: [Int] }

  @Test("§9.2 one agent's typed workers take only their own tasks, also after a replay")
  func typedWorkers() async throws {
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let tasks = try await swarm.join(as: "ann").tasks
    let plain = try await tasks.add(payload: "for any worker", priority: .critical)
    let sum = try await tasks.add(payload: Sum(numbers: [1, 2]), requiredCapabilities: ["sum"])
    let review = try await tasks.add(payload: Review(file: "a"), requiredCapabilities: ["review"])
    let both = try await tasks.add(payload: Review(file: "b"), requiredCapabilities: ["review", "gpu"])
    async let reviews: Void = tasks.work(on: Review.self, capability: "review", untilEmpty: true) { job, _ in job.file }
    try await tasks.work(on: Sum.self, capability: "sum", untilEmpty: true) { job, _ in job.numbers.reduce(0, +) }
    try await reviews
    for reader in [swarm.tasks, try await bench.open().tasks] {
      #expect(try await reader.result(of: sum) == 3)
      #expect(try await reader.result(of: review) == "a")
      #expect(try await reader.list(in: .ready).tasks.map(\.id) == [plain, both])
    }
  }

  @Test("§9.2 a waiting claim wakes for its capability, and a retry returns the same lease")
  func waitingClaim() async throws {
    let swarm = try await SwarmBench().open()
    let tasks = try await swarm.join(as: "ann").tasks
    let id = CommandID(high: 1, low: 1)
    async let waiting = tasks.claim(capability: "sum", waiting: .seconds(600), id: id)
    try await eventually { await swarm.machine.waitQueues.count == 1 }
    try await tasks.add(payload: 1)
    let task = try await tasks.add(payload: 2, requiredCapabilities: ["sum"])
    let leases = try await waiting
    #expect(leases.map(\.task) == [task])
    #expect(try await tasks.claim(capability: "sum", id: id).map(\.token) == leases.map(\.token))
    await #expect(throws: SwarmError.self) { try await tasks.claim(capability: "other", id: id) }
    #expect(await invalidField { _ = try await tasks.claim(capability: "\u{1}ben") } == "/capability")
  }
}
