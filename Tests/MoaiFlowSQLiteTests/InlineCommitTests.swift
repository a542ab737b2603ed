import MoaiCRDT
import MoaiFlow
import Testing

@testable import MoaiFlowSQLite

@Suite struct InlineCommitTests {
  @Test func aSlowCommitKeepsLaterOnesOffTheCallersThread() {
    let commits = InlineCommits()
    #expect(!commits.isQuick, "the disk's speed is unknown")
    commits.note(.milliseconds(10))
    for _ in 1...3 {
      commits.note(.microseconds(100))
      #expect(!commits.borrowThread { Issue.record("the thread was borrowed") })
    }
  }

  @Test func onlyOneCommitBorrowsAThreadAtATime() {
    let commits = [InlineCommits(), InlineCommits()]
    for one in commits { one.note(.microseconds(100)) }
    var depth = 0
    _ = commits[0].borrowThread { depth = commits[1].borrowThread {} ? 2 : 1 }
    #expect(depth < 2)
  }

  @Test("§10.1 cancelled writers lose no write, on whichever thread the commit runs")
  func cancelledWriters() async throws {
    try await withFolder { folder in
      let swarm = try await Swarm.open(folder: folder)
      let state = try await swarm.join(as: "ann").state
      try await withThrowingDiscardingTaskGroup { group in
        for writer in 0..<6 {
          group.addTask {
            if writer % 2 == 0 { withUnsafeCurrentTask { $0?.cancel() } }
            for _ in 0..<(writer + 1) * 20 { try await state.increment("n") }
          }
        }
      }
      try await swarm.close()
      let reopened = try await Swarm.open(folder: folder)
      #expect(try await reopened.state.read("n")?.value == 420)
      try await reopened.close()
    }
  }
}
