import MoaiCRDT

@testable import MoaiFlow

extension EventfulSwarm {
  /// A swarm with an erasure of each scope. The last one leaves a redacted response.
  init(erasures: Void) throws {
    self.init(harness: CoreHarness())
    for scope in [Erasure.Scope.everything, .quiet, .expired] {
      let base = next - 1
      try write("map", .operations([.put(field: "note", "hidden")]))
      try write("map", .operations([.put(field: "note", "shown")]), base: base, by: "ben")
      try write("gone", .operations([.increment(1)]))
      try write("gone", .delete)
      apply(action: .failedCheck(try StateKey("map"), try DocumentPath(checking: "/quoted")))
      apply(action: .erasure(Erasure(horizon: next - 1, scope: scope)))
    }
  }
}
