import MoaiFlow
import MoaiFlowClient
import Testing

@testable import ProcessTestSupport

@Suite(.processes) struct HubTransactionTests {
  private struct Report: Codable { var findings: [Int] = [] }

  private let hub: HubProcess
  private let swarm: HubSwarm

  init() throws {
    hub = try HubProcess()
    swarm = try HubClient(hub.url).swarm()
  }

  @Test func concurrentClerksSellASeatOnce() async throws {
    let clerks = try (1...6).map { try swarm.join(as: "clerk-\($0)") }
    try await withThrowingDiscardingTaskGroup { group in
      for clerk in clerks {
        group.addTask {
          try await clerk.state.transact { tx in
            guard try await tx.read("seats", path: "/12A") == nil else { return }
            try await tx.set("seats", path: "/12A", to: "sold")
            try tx.append(["seat": "12A"], to: "tickets")
          }
        }
      }
    }
    #expect(try await swarm.state.read("tickets")?.value == [["seat": "12A"]])
  }

  @Test func aHandlerCommitsItsEditWithItsTaskAndCausesNoWarning() async throws {
    let tasks = try swarm.join(as: "ann").tasks
    for number in 1...12 { try await tasks.add(TaskSpecification(payload: StateValue(number))) }
    var options = WorkerOptions()
    options.onError = { error, _ in Issue.record(error) }
    try await tasks.work(on: Int.self, concurrency: 4, untilEmpty: true, options: options) { number, lease in
      try await tasks.complete(lease.token) { tx in
        try await tx.edit("report", initial: Report()) { $0.findings.append(number) }
        return number
      }
    }
    #expect(try await swarm.state.read("report")?.value.decoded(as: Report.self).findings.sorted() == Array(1...12))
  }
}
