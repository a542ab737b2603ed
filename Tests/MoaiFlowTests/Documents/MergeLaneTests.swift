import Dispatch
import Testing

@testable import MoaiFlow

@Suite(.patience) struct MergeLaneTests {
  private func job(_ name: String, of swarm: UInt64, bytes: Int = 1) -> MergeQueue<String>.Job {
    .init(swarm: Epoch(swarm), bytes: bytes, ticket: name)
  }

  @Test("a swarm runs one merge at a time, and then lets the other swarms go first")
  func turns() {
    var queue = MergeQueue<String>(threads: 2, byteLimit: 10)
    let jobs = [job("a1", of: 1), job("a2", of: 1), job("b", of: 2), job("c", of: 3)]
    let started = jobs.map { queue.add($0).map(\.ticket) }
    #expect(started == [["a1"], [], ["b"], []])
    let later = [0, 1, 0, 1].map { queue.finishJob(on: $0).map(\.ticket) }
    #expect(later == [["c"], ["a2"], [], []])
  }

  @Test("a merge over the limit of bytes runs alone, and smaller ones do not pass it")
  func bytes() {
    var queue = MergeQueue<String>(threads: 3, byteLimit: 10)
    let jobs = [job("a", of: 1), job("huge", of: 2, bytes: 20), job("c", of: 3), job("d", of: 4)]
    let started = jobs.flatMap { queue.add($0).map(\.ticket) }
    #expect(started == ["a"])
    let later = [0, 0].map { queue.finishJob(on: $0).map(\.ticket) }
    #expect(later == [["huge"], ["c", "d"]])
  }

  @Test("a merge ends while another swarm's merge is still running", arguments: [200_000, 8_000_000])
  func neighbours(bytes: Int) async {
    let hasStarted = Waiter()
    let mayEnd = DispatchSemaphore(value: 0)
    async let slow = MergeLane.run(for: Epoch(0xA1), bytes: bytes) {
      hasStarted.end(.woken)
      return mayEnd.wait(timeout: .now() + 300) == .success
    }
    _ = await hasStarted.ending()
    await MergeLane.run(for: Epoch(0xA2), bytes: 200_000) { _ = mayEnd.signal() }
    #expect(await slow)
  }
}
