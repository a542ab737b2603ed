import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Pages of changes stay as small as their readers need them.
@Suite(.patience) struct PageBytesTests {
  private let swarm: Swarm
  private let state: StateSynchronizer

  init() async throws {
    swarm = try await SwarmBench().open()
    state = try await swarm.join(as: "alice").state
  }

  @Test("§5.3 who wrote the parts of a value counts in the bytes of a page")
  func originsCount() async throws {
    for set in 0..<9 {
      try await state.perform([
        WriteRequest(try StateKey("s\(set)"), .operations((1_000..<1_100).map { .add(.int($0)) }))
      ])
    }
    let query = ChangesQuery(since: .beginning, maxBytes: 20_000, withOrigins: true)
    let page = try await swarm.state.changes(query)
    // The last key may take it beyond.
    #expect(20_000..<35_000 ~= page.json(withOriginsAs: .delta).encodedSize)
    #expect(page.hasMore)
  }

  @Test(
    "§5.3 an entry that is too large for a page comes on several, and what others write meanwhile too", arguments: 0..<8
  )
  func entriesOnSeveralPages(seed: Int) async throws {
    var random = SplitMix64(seed: UInt64(seed))
    let keys = try (0..<9).map { try StateKey("k\($0)") }
    // Of a reader who adds up what comes: nothing may come twice.
    var sums: [StateKey: Int64] = [:]
    var start = ChangesStart.beginning
    for _ in 0..<3 {
      try await state.perform(keys.map { WriteRequest($0, .operations([.increment(1)])) })
      var pages = 0
      while true {
        var query = ChangesQuery(since: start, maxBytes: 1)
        query.entryBytes = 300
        let page = try await swarm.state.changes(query)
        pages += 1
        #expect(page.changes.count < 4)
        for change in page.changes {
          switch change.content {
          case .value(let value): sums[change.key] = value.intValue
          case .operations(let steps): for case .increment(let step) in steps { sums[change.key, default: 0] += step }
          case .deleted: Issue.record("\(change.key) was not deleted")
          }
        }
        guard let next = page.next else {
          start = .after(.cursor(try #require(page.cursor)))
          break
        }
        start = .page(try #require(PageToken(next.description)))
        if pages < 4 { try await state.increment(keys[random.below(keys.count)].description) }
      }
      #expect(pages > 3)
      for key in keys { #expect(try await swarm.value(key.description) == sums[key].map { .int($0) }, "\(key)") }
    }
  }

  @Test("§5.3 a token from within an entry has five parts like any other, and belongs to one epoch")
  func tokensWithMarks() throws {
    let (epoch, other) = (Epoch(0xABC), Epoch(0xDEF << 40))
    for mark in [0, 9, UInt32.max] {
      let token = PageToken(epoch: epoch, since: 3, position: 5, behind: mark, began: 6, isSnapshot: false)
      #expect(token.description.split(separator: "-").dropFirst() == ["3", "5", "6", "d"])
      let read = try #require(PageToken(token.description))
      #expect(read.mark(in: epoch) == mark)
      #expect(read.belongs(to: epoch) && !read.belongs(to: other))
    }
    let whole = PageToken(epoch: epoch, since: 3, position: 5, began: 6, isSnapshot: false)
    #expect(whole.belongs(to: epoch) && whole.mark(in: epoch) == nil)
  }
}
