import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// The short way of most writes, held against the long one.
@Suite struct PlainWriteTests {
  private static let values: [StateValue] = [.null, 1, 1.0, "a", "a longer \"text\"", [1, [2]], ["k": true]]
  private static let amounts: [Int64] = [0, 1, -1, 7, .max, .min, .max / 2]

  private func operation(of type: CRDTType, _ random: inout SplitMix64) -> StateOperation {
    let value = Self.values[random.below(Self.values.count)]
    let (field, isRare) = (UTF8String("f\(random.below(4))"), random.below(6) == 0)
    let amount = Self.amounts[random.below(Self.amounts.count)]
    return switch type {
    case .counter: isRare ? .share(amount) : .increment(amount)
    case .set: isRare ? .remove(value) : .add(value)
    case .map: isRare ? .removeField(field) : .put(field: field, value)
    case .register: .assign(value)
    }
  }

  /// Mostly plain, and else what leaves a key so that the next one has more to think of: deleted, with writes side by side.
  private func write(at head: Revision, _ random: inout SplitMix64) throws -> KeyWrite {
    let types: [CRDTType] = [.counter, .set, .map, .register]
    let number = random.below(8)
    func type() -> CRDTType { types[random.below(20) == 0 ? random.below(4) : number % 4] }
    let operations = [operation(of: type(), &random)]
    let content: KeyWrite.Content =
      switch random.below(30) {
      case 0: .delete
      case 1..<10: .value(type(), operations)
      default: .operations(operations)
      }
    return KeyWrite(
      key: try StateKey("k\(number)"), content: content,
      base: random.below(5) == 0 ? max(0, head - Revision(random.below(20))) : nil,
      declaredType: random.below(5) == 0 ? type() : nil, strategy: random.below(15) == 0 ? .vector : nil)
  }

  private func settings(_ random: inout SplitMix64) -> SwarmSettings {
    let policy = KeyPolicy(
      pattern: GlobPattern(random.below(2) == 0 ? "*" : "k\(random.below(8))"),
      writers: random.below(3) == 0 ? [GlobPattern("a0"), GlobPattern("a1")] : nil,
      bounds: random.below(3) == 0 ? CounterBounds(minimum: -3, maximum: 9) : CounterBounds(),
      idleMilliseconds: random.below(2) == 0 ? 30 : nil)
    // Such that values meet it to the byte.
    let limit = random.below(3) == 0 ? SwarmLimits.maximumValueBytes : 1 + random.below(60)
    return SwarmSettings(policies: random.below(3) == 0 ? [] : [policy], limits: SwarmLimits(valueBytes: limit))
  }

  @Test(
    "§4.2 §4.7 a write without a base does what one does whose base is now: outcome, changes, records and chain hash",
    arguments: 1...8 as ClosedRange<UInt64>)
  func likeTheLongWay(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    var (short, long) = (SwarmState(epoch: Epoch(1)), SwarmState(epoch: Epoch(1)))
    var plainChanges = 0
    for revision in Revision(1)...1_500 {
      let write = try write(at: revision - 1, &random)
      let based = KeyWrite(
        key: write.key, content: write.content, base: write.base ?? revision, declaredType: write.declaredType,
        strategy: write.strategy)
      let rules = revision % 50 == 0 ? Command.settings(.replace(settings(&random))) : nil
      let author = try AgentID("a\(random.below(3))")
      func apply(_ command: Command, to state: inout SwarmState) -> SwarmState.Applied {
        let entry = Entry(
          author: author, id: CommandID(high: 0, low: UInt64(revision)), requestHash: 0, command: command)
        return state.apply(entry, revision: revision, appendedAt: revision, payloadHash: 0)
      }
      try #require(PlainWrite(.state(.write([based]))) == nil)
      let command = rules ?? .state(.write([write]))
      let (found, expected) = (apply(command, to: &short), apply(rules ?? .state(.write([based])), to: &long))
      try #require(found.outcome == expected.outcome && found.changes == expected.changes, "\(revision): \(write)")
      try #require(short.chain == long.chain, "\(revision): \(write)")
      if PlainWrite(command) != nil { plainChanges += found.changes.count }
      guard revision % 7 == 0 else { continue }
      let (saved, wanted) = (short.prepareCheckpoint().update, long.prepareCheckpoint().update)
      // A base proves that the author saw the value, so only the write without a base is noted as unchanged.
      let records = [saved, wanted].map { $0.upserted.filter { $0.position.table != CheckpointTable.unchangedWrites } }
      try #require(records[0] == records[1] && saved.header == wanted.header, "\(revision)")
    }
    short.unchangedWrites = long.unchangedWrites
    #expect(short.fingerprint == long.fingerprint)
    #expect(plainChanges > 200)
  }
}
