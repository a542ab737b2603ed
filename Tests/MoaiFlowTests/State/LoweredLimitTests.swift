import MoaiCRDT
import Testing

@testable import MoaiFlow

@Suite struct LoweredLimitTests {
  @Test("§4.12 a value over a lowered limit can shrink step by step, but cannot grow")
  func shrinks() async throws {
    let swarm = try await SwarmBench().open()
    let state = try await swarm.join(as: "alice").state
    try await state.set("big", to: .array((100..<200).map { .int($0) }), type: .set)
    _ = try await swarm.replaceSettings(SwarmSettings(limits: SwarmLimits(valueBytes: 100)))
    try await state.remove(100, from: "big")
    #expect(try await swarm.state.read("big")?.value.arrayValue?.count == 99)
    let growth = await swarmError { try await state.add(100, to: "big") }
    #expect(growth == .refused(.state(.valueTooLarge(try StateKey("big"), limit: 100))))
  }

  @Test("§4.12 an entry of a released version is still refused in a replay")
  func releasedEntry() throws {
    var harness = CoreHarness()
    let key = try StateKey("big")
    harness.apply(
      .state(.write([KeyWrite(key: key, content: .operations((100..<200).map { .add(.int($0)) }))])), by: "a")
    harness.apply(.settings(.replace(SwarmSettings(limits: SwarmLimits(valueBytes: 100)))), by: "operator")
    let outcome = harness.apply(
      .state(.write([KeyWrite(key: key, content: .operations([.remove(100)]))])), by: "a", rules: [])
    #expect(outcome.result == .refused(.state(.valueTooLarge(key, limit: 100))))
  }
}
