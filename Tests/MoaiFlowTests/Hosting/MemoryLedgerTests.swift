import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct MemoryLedgerTests {
  private var ledger = MemoryLedger(capacity: 1_000)

  private func claim(_ id: Int, _ swarm: String, _ purpose: MemoryLedger.Purpose = .work) throws -> MemoryLedger.Claim {
    MemoryLedger.Claim(id: id, swarm: try SwarmName(swarm), purpose: purpose)
  }

  private mutating func request(_ bytes: Int, for claim: MemoryLedger.Claim, room: Int = 900) -> MemoryLedger.Verdict {
    ledger.request(MemoryNeed(bytes), for: claim, room: { room })
  }

  @Test mutating func workThatDoesNotFitWaitsItsTurn() throws {
    let (first, second, third) = (try claim(1, "a"), try claim(2, "b"), try claim(3, "c"))
    let verdicts = [request(600, for: first), request(600, for: second), request(100, for: third)]
    #expect(verdicts == [.granted, .queued, .queued])
    let early = ledger.admit(room: 900, isExhausted: true)
    #expect(early.isEmpty && ledger.isBlocked)
    ledger.release(first)
    let late = ledger.admit(room: 900, isExhausted: false)
    #expect(late == [second, third])
  }

  @Test mutating func smallWorkPassesLargeWork() throws {
    let small = try claim(3, "small")
    _ = [request(600, for: try claim(1, "a")), request(600, for: try claim(2, "a")), request(20, for: small)]
    let granted = ledger.admit(room: 900, isExhausted: false)
    #expect(granted == [small])
  }

  @Test mutating func workThatCanNeverFitIsRefusedAtOnce() throws {
    let verdict = request(801, for: try claim(1, "a"))
    #expect(verdict == .tooLarge && !ledger.hasWaiters)
  }

  @Test mutating func requestsThatHoldPromisesOpenTheirSwarmsOneAtATime() throws {
    _ = [request(400, for: try claim(1, "a", .body)), request(400, for: try claim(2, "b", .body))]
    let first = try claim(4, "a")
    _ = [request(300, for: try claim(3, "c", .replay)), request(300, for: first), request(300, for: try claim(5, "b"))]
    let granted = ledger.admit(room: 900, isExhausted: false)
    #expect(granted == [first])
  }

  @Test mutating func slowReadersDelayOnlyTheirOwnSwarm() throws {
    for id in 1...50 { _ = request(100, for: try claim(id, "noisy", .output)) }
    let (response, write) = (try claim(51, "quiet", .output), try claim(52, "quiet"))
    _ = [request(100, for: response), request(500, for: write)]
    let granted = ledger.admit(room: 900, isExhausted: false)
    #expect(granted == [response, write] && !ledger.isBlocked)
  }

  @Test mutating func anEncodedResponseCountsOnlyItsBytes() throws {
    let (first, second) = (try claim(1, "a", .output), try claim(2, "a", .output))
    _ = [request(160, for: first), request(160, for: second)]
    ledger.settle(first, keeping: 40)
    let granted = ledger.admit(room: 860, isExhausted: false)
    #expect(granted == [second] && ledger.transientBytes == 40)
  }

  @Test("promises never exceed the room, and all work gets its turn")
  func anyOrder() throws {
    for seed in UInt64(0)..<200 {
      var random = SplitMix64(seed: seed)
      var ledger = MemoryLedger(capacity: 1_000)
      var sizes: [MemoryLedger.Claim: Int] = [:]
      var (running, allocated): ([MemoryLedger.Claim], [MemoryLedger.Claim: Int]) = ([], [:])
      var room: Int { 900 - allocated.values.reduce(0, +) }
      while sizes.count < 40 || !running.isEmpty {
        if sizes.count < 40, running.isEmpty || Bool.random(using: &random) {
          let purpose = try #require([MemoryLedger.Purpose.work, .replay, .output].randomElement(using: &random))
          let next = try claim(sizes.count, "s\(Int.random(in: 0..<4, using: &random))", purpose)
          let bytes = Int.random(in: 1...(Bool.random(using: &random) ? 30 : 800), using: &random)
          sizes[next] = bytes
          if ledger.request(MemoryNeed(bytes), for: next, room: { room }) == .granted { running.append(next) }
        } else if case let index = Int.random(in: running.indices, using: &random), allocated[running[index]] == nil {
          allocated[running[index]] = sizes[running[index]]
          ledger.settle(running[index])
        } else if let index = running.firstIndex(where: { allocated[$0] != nil }) {
          allocated[running[index]] = nil
          ledger.release(running.remove(at: index))
        }
        running += ledger.admit(room: room, isExhausted: false)
        try #require(ledger.promised <= room, "seed \(seed)")
      }
      #expect(!ledger.hasWaiters && ledger.promised == 0 && ledger.transientBytes == 0, "seed \(seed)")
    }
  }
}
