import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

@Suite(.patience) struct MemoryAccountTests {
  private final class Gauge: MemoryAccount.Gauge {
    let free = Atomic(100)
    let capacity = 1_000
    var room: Int { free.load(ordering: .relaxed) }

    func invalidate() {}
    func refusal(of bytes: Int) -> SwarmError { .overLimit("\(bytes)") }
  }

  private let gauge = Gauge()

  @Test func waitingWorkMakesTheHubFreeMemory() async throws {
    let account = MemoryAccount(gauge, patience: .seconds(600))
    account.onShortage { [gauge] in gauge.free.store(900, ordering: .relaxed) }
    let reservation = account.reservation(for: .work, of: .default)
    try await reservation.reserve(MemoryNeed(500))
    #expect(account.reservedBytes == 500)
    reservation.release()
    #expect(account.reservedBytes == 0)
  }

  @Test func theWaitHasABound() async {
    let account = MemoryAccount(gauge, patience: .milliseconds(10))
    let error = await swarmError { try await account.reservation(for: .work, of: .default).reserve(MemoryNeed(500)) }
    #expect(error == .overLimit("500") && !account.hasWaiters)
  }

  @Test(arguments: [SwarmError.cancelled, .closed])
  func aWaitEndsWithItsCallerOrItsHub(ending: SwarmError) async throws {
    let account = MemoryAccount(gauge, patience: .seconds(600))
    let waiting = Task {
      await swarmError { try await account.reservation(for: .work, of: .default).reserve(MemoryNeed(500)) }
    }
    try await eventually { account.hasWaiters }
    if ending == .closed { account.close() } else { waiting.cancel() }
    #expect(await waiting.value == ending)
    #expect(!account.hasWaiters && account.reservedBytes == 0)
  }
}
