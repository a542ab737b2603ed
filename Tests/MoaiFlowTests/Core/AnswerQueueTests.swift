import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Where the answers to one agent's commands are kept, and in which form.
@Suite struct AnswerQueueTests {
  private static func write(
    at revision: Revision, last: Revision, version: Int64 = 1, changed: Bool, overwrote: [Overwritten] = []
  ) throws -> Outcome {
    let result = KeyResult(
      key: try StateKey("k"), revision: last, version: version, changed: changed, overwrote: overwrote)
    return Outcome(revision: revision, result: .state(StateOutcome(result)))
  }

  @Test("§10.1 an answer comes back as it was given, also where its numbers are too great for the short form")
  func forms() throws {
    let great = Revision(UInt32.max) + 2
    let hidden = [Overwritten(agent: try AgentID("bob"), revision: 3)]
    for outcome in [
      try Self.write(at: 9, last: 9, changed: true), try Self.write(at: 9, last: 4, changed: false),
      try Self.write(at: 9, last: 0, version: 0, changed: false), try Self.write(at: 9, last: 9, changed: false),
      try Self.write(at: 9, last: 4, changed: true), try Self.write(at: 9, last: 10, changed: false),
      try Self.write(at: great, last: great, version: great, changed: true),
      try Self.write(at: great, last: 1, changed: false),
      try Self.write(at: 9, last: 9, changed: true, overwrote: hidden),
    ] {
      let answer = RememberedAnswer(requestHash: 1, outcome: outcome, time: 2)
      #expect(answer.outcome == outcome)
      #expect(answer.isOfWrite && answer.size == 150)
    }
  }

  @Test(
    "§10.1 it holds what a plain list holds, while it fills, turns over and runs empty",
    arguments: 1...3 as ClosedRange<UInt64>)
  func likeAList(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    var queue = AnswerQueue()
    var list: [(id: CommandID, revision: Revision)] = []
    var revision: Revision = 0
    func found(_ id: CommandID) -> Revision? { queue[id, mark: id.mark]?.revision }
    for length in [3, 0, 1_500, 1_400, 20, 0, 100] {
      for _ in 0..<1_600 {
        revision += 1
        let id = CommandID(using: &random)
        let outcome =
          Bool.random(using: &random)
          ? try Self.write(at: revision, last: revision, changed: true) : Outcome(revision: revision, result: .journal)
        let answer = RememberedAnswer(requestHash: 0, outcome: outcome, time: 0)
        queue.append(answer, id: id, mark: id.mark)
        list.append((id, revision))
        while list.count > length {
          let oldest = list.removeFirst()
          try #require(queue.removeOldest().revision == oldest.revision && found(oldest.id) == nil)
        }
      }
      let gone = Set(queue.remove(upTo: revision - 10, where: \.isOfWrite).map(\.id))
      #expect(gone.isEmpty == (length <= 10) && gone.allSatisfy { found($0) == nil })
      list.removeAll { gone.contains($0.id) }
      #expect(queue.items(from: 0).map(\.id) == list.map(\.id))
      #expect(list.allSatisfy { found($0.id) == $0.revision })
      #expect(queue.next == Int(revision))
    }
  }
}
