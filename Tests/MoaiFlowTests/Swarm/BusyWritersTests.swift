import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Where an append is dear, the next one waits a moment for the many writers of the last.
@Suite(.patience) struct BusyWritersTests {
  private let clock = ManualClock()
  private let bench: SwarmBench
  private let swarm: Swarm

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open { [clock] in ($0.clock, $0.writersPatience) = (clock, .milliseconds(5)) }
  }

  /// So many commands at once; returns when all are answered.
  private func write(_ count: Int) async throws {
    let entries = await swarm.ticks(count)
    for result in await swarm.submit(entries) { _ = try result.get() }
  }

  @Test("after a crowd the next batch goes once three quarters are back, though no time has passed")
  func theyComeBack() async throws {
    try await write(Swarm.crowd)
    await clock.untilSleeping()
    try #require(await swarm.expected?.count == 6)
    async let first: Void = write(5)
    try await swarm.untilPending(5)
    #expect(try await bench.entries().count == Swarm.crowd)
    try await write(1)
    try await first
    #expect(try await bench.entries().count == Swarm.crowd + 6)
  }

  @Test("who comes alone after a crowd waits for the patience, and the next one for nothing")
  func theyStayAway() async throws {
    try await write(Swarm.crowd)
    await clock.untilSleeping()
    async let alone: Void = write(1)
    try await swarm.untilPending(1)
    clock.advance(by: .milliseconds(5))
    try await alone
    try await write(1)
    #expect(try await bench.entries().count == Swarm.crowd + 2)
  }

  @Test("a few writers never wait")
  func few() async throws {
    for count in [Swarm.crowd - 1, 1, 2] { try await write(count) }
    try await swarm.until(writing: false)
    #expect(clock.sleepers == 0)
  }
}

extension Swarm {
  fileprivate func ticks(_ count: Int) -> [Entry] { (0..<count).map { _ in machine.entry(.journal(.tick)) } }
}
