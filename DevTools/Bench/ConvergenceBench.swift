import MoaiCRDT
import MoaiFlow

/// W7: 100 synchronized copies make 100 operations each on one map, and synchronize until all are equal.
struct ConvergenceBench {
  private static let copies = BenchSize.of(100, least: 4)
  private static let operations = BenchSize.of(100, least: 4)
  private static let key = "map"

  func run() async throws -> [BenchRow] {
    let swarm = try await Swarm.open(in: InMemoryStore())
    var copies: [SynchronizedCopy<[UTF8String: StateValue]>] = []
    for number in 0..<Self.copies {
      let state = try await swarm.join(as: "agent-\(number.digits(4))").state
      copies.append(
        try await state.copy(of: Self.key, as: [UTF8String: StateValue].self, store: InMemoryReplicaStore()))
    }
    var random = BenchRandom(seed: 7)
    let start = BenchTime.processSeconds
    for (number, copy) in copies.enumerated() {
      for operation in 0..<Self.operations {
        let field = UTF8String("k-" + random.below(1_000).digits(3))
        let value = StateValue("v-\(number.digits(2))-\(operation.digits(3))")
        let isSet = random.below(10) < 8
        try await copy.edit { if isSet { $0[field] = value } else { $0.removeValue(forKey: field) } }
      }
    }
    // The first pass sends the edits, and the second one fetches those of the later copies.
    for copy in copies + copies { try await copy.flush() }
    let seconds = BenchTime.processSeconds - start
    let expected = try await copies[0].value
    for (number, copy) in copies.enumerated() {
      try BenchFailure.check(try await copy.value, is: expected, "W7, copy \(number)")
      try await copy.close()
    }
    try await swarm.close()
    return [
      BenchRow("W7", "100 copies × 100 operations on one map, until all are equal", "ms", seconds * 1e3, target: "")
    ]
  }
}
