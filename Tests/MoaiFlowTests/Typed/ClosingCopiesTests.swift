import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

@Suite(.patience) struct ClosingCopiesTests {
  @Test(arguments: [0, 20]) func aCancelledTaskStillSendsItsEdits(count: Int) async throws {
    let doc = try await DocumentBench(["n": 0])
    let copy = try await doc.ann.shared("doc", initial: ["n": 0])
    try await Task {
      for _ in 0..<count { try copy.edit { $0["n"]? += 1 } }
      withUnsafeCurrentTask { $0?.cancel() }
      try await copy.close()
    }.value
    #expect(try await doc.value == ["n": StateValue(count)])
  }

  @Test func closingASwarmSendsTheEditsOfOpenAndDroppedCopies() async throws {
    var doc = try await DocumentBench(["n": 0])
    let open = try await doc.ann.shared("doc", initial: ["n": 0])
    let counter = try await doc.ann.copy(of: "hits", as: Int.self)
    for _ in 0..<50 { try open.edit { $0["n"]? += 1 } }
    try await counter.edit { $0 += 1 }
    try await doc.ben.shared("doc", initial: ["n": 0]).edit { $0["dropped"] = 1 }
    try await doc.restart()
    #expect(try await doc.value == ["n": 50, "dropped": 1])
    #expect(try await doc.swarm.value("hits") == 1)
    #expect(throws: SwarmError.closed) { try open.edit { $0 = [:] } }
  }

  @Test func closingASwarmReportsWhatItCouldNotStore() async throws {
    let doc = try await DocumentBench(["n": 0])
    let document = try await doc.ann.shared("doc", initial: ["n": 0])
    doc.bench.disk.fail(.full)
    try document.edit { $0["n"] = 1 }
    let error = await swarmError { try await doc.swarm.close() }
    guard case .unsentEdits(let copies)? = error else { throw try #require(error) }
    #expect(copies.map(\.value) == [["n": 1]])
  }

  @Test func closingGivesUpAndReportsWhatItCouldNotSend() async throws {
    let clock = ManualClock()
    let client = try await PausableClient("ann", in: SwarmBench().open(), clock: clock)
    let document = try await client.state.shared("doc", initial: ["n": 0])
    client.pause()
    for _ in 0..<3 { try document.edit { $0["n"]? += 1 } }
    async let closing = swarmError { try await document.close() }
    await clock.untilSleeping()
    clock.advance(by: .seconds(60))
    let error = await closing
    client.resume()
    guard case .unsentEdits(let copies)? = error else { throw try #require(error) }
    #expect(copies.map(\.count) == [3] && copies[0].value == ["n": 3] && copies[0].confirmed == ["n": 0])
  }
}
