import MoaiCRDT

extension AgentTable: SlotTable {
  static let number = CheckpointTable.roster
  static let name = "roster"

  /// The bytes of an agent's record for a checkpoint.
  func record(in slot: Int) -> [UInt8] {
    let record = rows[slot].record
    var writer = ByteWriter(reservingCapacity: 64)
    writer.varint(UInt64(rows[slot].revision))
    writer.varint(UInt64(record.incarnation))
    writer.signed(record.registeredAt)
    writer.bool(record.isRegistered)
    record.profile.encode(into: &writer)
    writer.bool(record.failure != nil)
    if let failure = record.failure {
      writer.varint(UInt64(failure.revision))
      writer.signed(failure.time)
      writer.optional(failure.lastSign)
      record.report?.encode(into: &writer)
    }
    return writer.bytes
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    var text = ByteReader(text: position.id)
    let agent = try text.member("roster.name")
    let revision = try reader.revision("agent.revision")
    let incarnation = try reader.revision("agent.incarnation")
    guard 1...revision ~= incarnation else {
      throw reader.failure(.malformed("must be between 1 and \(revision), not \(incarnation)"), "agent.incarnation")
    }
    var record = AgentRecord(incarnation: incarnation, registeredAt: try reader.signed("agent.registered_at"))
    record.isRegistered = try reader.bool("agent.registered")
    record.profile = try AgentProfile(from: &reader)
    if try reader.bool("agent.failed") {
      let entry = try reader.revision("agent.failed.revision")
      let time = try reader.signed("agent.failed.time")
      record.failure = AgentFailure(revision: entry, time: time, lastSign: try reader.optionalSigned("agent.last_sign"))
      if !reader.isAtEnd { record.report = try FailureReport(from: &reader) }
    }
    guard load(record, of: agent, revision: revision) else {
      throw reader.failure(.malformed("agent \(agent) appears twice"), "agent")
    }
    reading.note(revision)
  }
}
