import MoaiCRDT
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

/// A swarm that is restored applies its entries again, under a new epoch.
@Suite("§10.1 a restored swarm") struct AppliedAgainTests {
  /// A command of every kind.
  @Test("comes to what the first one was, entry by entry")
  func sameAsBefore() throws {
    let first = try EventfulSwarm()
    var second = SwarmState(epoch: Epoch(0xABCDEF))
    second.pastEpochs = [PastEpoch]().followed(by: first.core.epoch, last: first.core.revision)
    func text(_ json: StateValue) -> String {
      JSONWriter.text(json).replacing(second.epoch.description, with: first.core.epoch.description)
    }
    for step in first.steps {
      let entry = try Entry(decoding: step.entry.payload)
      let applied = second.apply(
        entry, revision: step.entry.revision, appendedAt: step.entry.appendedAt, payloadHash: 0)
      let place: Comment = "entry \(step.entry.revision), \(entry.action)"
      #expect(text(applied.outcome.json) == text(step.outcome.json), place)
      #expect(
        applied.changes.map { text($0.json(as: .delta)) } == step.changes.map { text($0.json(as: .delta)) }, place)
    }
  }
}
