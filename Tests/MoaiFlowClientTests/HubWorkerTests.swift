import MoaiFlowClient
import MoaiFlowTesting
import Synchronization
import Testing

@testable import ProcessTestSupport

// Do not import MoaiFlow here. This test also checks that one import is enough.
@Suite(.processes) struct HubWorkerTests {
  private final class Flag: Sendable {
    let isSet = Atomic(false)
  }

  @Test(arguments: [false, true])
  func aWorkerOutlastsARestartOfTheHub(isKilled: Bool) async throws {
    let hub = try HubProcess()
    defer { withExtendedLifetime(hub) {} }
    var impatient = HubClientOptions()
    impatient.patience = .zero
    let bob = try HubClient(hub.url, options: impatient).swarm().join(as: "bob").tasks
    let swarm = try HubClient(hub.url).swarm()
    let alice = try swarm.join(as: "alice").tasks
    let first = try await alice.add(payload: [1, 2], attempts: 1)

    let clock = ManualClock()
    let end = clock.now.advanced(by: .seconds(1))
    let reportFailed = Flag()
    let options = WorkerOptions { _, lease in
      if lease != nil { reportFailed.isSet.store(true, ordering: .relaxed) }
    }
    let worker = Task {
      try await bob.work(on: [Int].self, concurrency: 2, options: options) { numbers, _ in
        try await clock.sleep(until: end)
        return numbers.reduce(0, +)
      }
    }
    defer { worker.cancel() }
    try await eventually("the handler runs") { clock.sleepers == 1 }
    if isKilled { hub.stopAtOnce() } else { _ = hub.terminate() }
    clock.advance(by: .seconds(1))
    try await eventually("the result cannot be sent") { reportFailed.isSet.load(ordering: .relaxed) }
    try hub.start(port: hub.port)

    let second = try await alice.add(payload: [3, 4], attempts: 1)
    #expect(try await swarm.tasks.result(of: first, as: Int.self, waiting: .seconds(60)) == 3)
    #expect(try await swarm.tasks.result(of: second, as: Int.self, waiting: .seconds(60)) == 7)
    worker.cancel()
    await #expect(throws: SwarmError.cancelled) { try await worker.value }
  }
}
