import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite(.patience) struct IncrementBoundsTests {
  private var doc: DocumentBench

  init() async throws { doc = try await DocumentBench(["stock": 20, "share": 0.3, "price": "10.50"]) }

  /// The number that a refused increment has met.
  private func refusedAt(_ write: () async throws -> Void) async -> StateValue? {
    guard case .refused(.document(.outOfBounds(_, _, let current)))? = await swarmError(write) else { return .none }
    return current
  }

  @Test("§4.21 concurrent takers are refused only for an overdraft")
  func concurrentTakersAreRefusedOnlyForAnOverdraft() async throws {
    let takers = [doc.ann, doc.ben, doc.cid]
    let refusals = await withTaskGroup(of: StateValue?.self) { [self] group in
      for taker in takers + takers + takers {
        group.addTask { await refusedAt { try await taker.edit("doc", [.increment("/stock", by: -3, min: 1)]) } }
      }
      return await group.reduce(into: [StateValue]()) { if let current = $1 { $0.append(current) } }
    }
    #expect(refusals == [2, 2, 2])
    #expect(try await doc.value == ["stock": 2, "share": 0.3, "price": "10.50"])
  }

  @Test func decimalsReachTheirBoundExactly() async throws {
    for amount: StateValue in [-0.1, -0.2] { try await doc.ann.edit("doc", [.increment("/share", by: amount, min: 0)]) }
    #expect(await refusedAt { try await doc.ann.edit("doc", [.increment("/price", by: "0.51", max: "11")]) } == "10.50")
    try await doc.ann.edit("doc", [.increment("/price", by: "0.50", max: "11")])
    #expect(try await doc.swarm.value("doc")?.objectValue?["price"] == "11.00")
    #expect(await refusedAt { try await doc.ann.edit("doc", [.increment("/share", by: -0.001, min: 0)]) } != .none)
  }

  @Test func aCounterHasBoundsToo() async throws {
    try await doc.ann.edit("seats", [.increment("", by: 5, max: 10)])
    try await doc.ben.increment("seats", by: 1)
    #expect(await refusedAt { try await doc.ann.edit("seats", [.increment("", by: 5, max: 10)]) } == 6)
  }

  @Test func anOverdraftFailsItsWholeTransactionWithoutARerun() async throws {
    var runs = 0
    let current = await refusedAt {
      try await doc.ann.transact { tx in
        runs += 1
        try tx.increment("doc", path: "/stock", by: -15, min: 0)
        try tx.append("sold", to: "log")
        try await doc.ben.edit("doc", [.increment("/stock", by: -10)])
      }
    }
    #expect(current == 10 && runs == 1)
    #expect(try await doc.swarm.value("log") == .none)
  }

  @Test mutating func aRetryOfARefusedIncrementStaysRefused() async throws {
    let id = CommandID.random()
    #expect(await refusedAt { try await doc.ann.edit("doc", [.increment("/stock", by: -21, min: 0)], id: id) } == 20)
    try await doc.ben.edit("doc", [.increment("/stock", by: 100)])
    try await doc.restart()
    #expect(await refusedAt { try await doc.ann.edit("doc", [.increment("/stock", by: -21, min: 0)], id: id) } == 20)
  }

  @Test func anApprovalChecksItsBoundWhenItIsAnswered() async throws {
    let take = try await doc.ann.prepare { try $0.increment("doc", path: "/stock", by: -15, min: 0) }
    let (ann, kim) = (try await doc.swarm.join(as: "ann"), try await doc.swarm.join(as: "kim"))
    var questions: [QuestionID] = []
    for _ in 0..<2 {
      questions.append(try await ann.questions.ask(Question("Take?", choices: ["yes"]), onAnswer: ["yes": take]).id)
    }
    #expect(try await kim.questions.answer(questions[0], "yes").end?.isApplied == true)
    #expect(try await kim.questions.answer(questions[1], "yes").end?.isApplied == false)
    #expect(try await doc.swarm.value("doc")?.objectValue?["stock"] == 5)
  }
}
