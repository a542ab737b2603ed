import MoaiCRDT

/// The summary that lets a hub report and wake a closed swarm (`docs/internals/OpenSwarms.md`).
///
/// A hint is derived from the journal. If it is missing, damaged or outdated, the hub opens the swarm.
package struct SwarmHint: Sendable, Equatable {
  private static let version: Int64 = 2

  package let status: SwarmStatus
  /// When the swarm must be open again, in milliseconds since 1970. `.max` means never.
  package var wakeTime: Int64
  package let size: SwarmSize
  package let hasRetention: Bool
  package let failedAgents: Int
  package let copies: Int
  package let openConflicts: Int
  /// Has only the counts that a hub reports as metrics.
  package var consensus = ConsensusStatistics()
  /// In the order of `TaskState.allCases`.
  package let tasks: [Int]
}

extension SwarmHint {
  static var consensusCounts: [WritableKeyPath<ConsensusStatistics, Int64>] {
    [\.opened, \.approved, \.rejected, \.timeouts, \.totalMilliseconds]
  }

  package func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.signed(Self.version)
    writer.fixed64(status.epoch.rawValue)
    for number in [status.revision, status.horizon, status.checkpoint, Int64(status.keys)] { writer.signed(number) }
    writer.fixed64(status.chain)
    writer.signed(wakeTime)
    for count in [size.data, size.memory ?? -1, hasRetention ? 1 : 0, failedAgents, copies, openConflicts] + tasks {
      writer.signed(Int64(count))
    }
    for count in Self.consensusCounts { writer.signed(consensus[keyPath: count]) }
    writer.fixed64(writer.bytes.stableHash)
    return writer.bytes
  }

  /// Nil if the bytes are damaged or have a newer version.
  package init?(decoding stored: [UInt8], of name: SwarmName) {
    var reader = ByteReader(stored)
    func number() throws -> Int64 { try reader.signed("hint") }
    do {
      let version = try number()
      guard 1...Self.version ~= version else { return nil }
      status = try SwarmStatus(
        name: name, epoch: Epoch(reader.fixed64("hint")), revision: number(), horizon: number(), checkpoint: number(),
        keys: Int(number()), chain: reader.fixed64("hint"))
      wakeTime = try number()
      let (data, memory) = try (Int(number()), version > 1 ? Int(number()) : -1)
      size = SwarmSize(data: data, memory: memory < 0 ? nil : memory)
      hasRetention = try number() == 1
      failedAgents = try Int(number())
      copies = try Int(number())
      openConflicts = try Int(number())
      tasks = try TaskState.allCases.map { _ in try Int(number()) }
      for count in Self.consensusCounts { consensus[keyPath: count] = try number() }
      guard try reader.fixed64("hint") == Array(stored.dropLast(8)).stableHash else { return nil }
    } catch {
      return nil
    }
  }
}
