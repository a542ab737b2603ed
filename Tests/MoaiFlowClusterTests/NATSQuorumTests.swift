import MoaiCRDT
import MoaiFlow
import Testing

@testable import MoaiFlowNATS

@Suite struct NATSQuorumTests {
  @Test(
    "§10.2 a stream's state counts only from a leader that has recently heard from a majority",
    arguments: [
      ("a", [400, 400], true), ("a", [400, 9_000], true), ("a", [400, 0], true), ("a", [2_600, 2_600], false),
      ("a", [0, 0], false), ("", [400, 400], false), ("a", [400, 9_000, 9_000, 9_000], false), ("a", [], true),
    ] as [(String, [Int64], Bool)])
  func confirmation(leader: String, silences: [Int64], expected: Bool) {
    let followers = StateValue.array(silences.map { ["active": .int($0 * 1_000_000)] })
    let stream: StateValue = [
      "config": ["num_replicas": .int(Int64(silences.count + 1))],
      "cluster": ["leader": StateValue(leader), "replicas": followers],
    ]
    #expect(NATSQuorum.isConfirmed(by: stream) == expected)
  }
}
