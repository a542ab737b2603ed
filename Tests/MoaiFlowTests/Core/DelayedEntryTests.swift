import MoaiCRDT
import Testing

@testable import MoaiFlow

/// Entries that an outage held up on their way to a cluster's log.
@Suite struct DelayedEntryTests {
  private static let start: Int64 = 1_700_000_000_000
  private var core = SwarmState(epoch: Epoch(1))
  private let ann: AgentID

  init() throws {
    ann = try AgentID("ann")
    try apply(.agent(.register(ann, .init())), sent: 0, appended: 0)
    try apply(.task(.begin(TaskSpecification(payload: 1), leaseMilliseconds: 3_000), core.epoch), sent: 0, appended: 0)
  }

  @discardableResult
  private mutating func apply(_ command: Command, sent: Int64, appended: Int64) throws -> Outcome {
    var entry = Entry(author: ann, id: CommandID(high: 1, low: UInt64(core.revision)), requestHash: 0, command: command)
    entry.sentAt = Self.start + sent
    let stored = JournalEntry(revision: core.revision + 1, appendedAt: Self.start + appended, payload: entry.encoded())
    #expect(try Entry(decoding: stored.payload) == entry)
    return try core.apply(stored).outcome
  }

  private var expiry: Int64? { core.tasks.leases(of: ann).first.map { $0.expiresAt - Self.start } }

  @Test(
    "§9.5 a delayed entry extends leases by the outage and a margin, and a prompt entry lets them expire",
    arguments: [(900, 8_000, 14_000), (7_500, 8_000, nil), (100, 900, 3_000)] as [(Int64, Int64, Int64?)])
  mutating func leases(sent: Int64, appended: Int64, expected: Int64?) throws {
    try apply(.journal(.tick), sent: sent, appended: appended)
    #expect(expiry == expected)
  }

  @Test("§7.4 a delayed verdict that an agent has failed has no effect")
  mutating func delayedVerdict() throws {
    let verdict = Command.agent(.fail(ann, incarnation: 1, lastSign: nil))
    #expect(try apply(verdict, sent: 0, appended: 1_500).result == .agent(.unchanged))
    #expect(expiry != nil)
    #expect(try apply(verdict, sent: 1_600, appended: 1_700).result == .agent(.failed))
  }

  @Test("the send time is read from an entry of an old version")
  func oldForm() throws {
    let tick: [UInt8] = [0, 3] + "ann".utf8 + [UInt8](repeating: 0, count: 25)
    var command = ByteWriter()
    Command.journal(.tick).encode(into: &command)
    #expect(try Entry(decoding: [4, 2] + tick + command.bytes).sentAt == 1)
  }
}
