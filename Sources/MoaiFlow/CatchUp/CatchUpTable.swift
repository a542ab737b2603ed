import MoaiCRDT

/// How far each agent has acknowledged what concerns it. It outlives registrations: the next incarnation goes on there.
struct CatchUpTable: Sendable {
  struct Reader: Sendable, Hashable {
    var position = CatchUpPosition()
    /// When the agent came first; what happened before is no news to it.
    var since: Revision = 0
  }

  private(set) var readers: [AgentID: Reader] = [:]
  var dirty: Set<AgentID> = []

  subscript(agent: AgentID) -> Reader { readers[agent] ?? Reader() }

  mutating func move(_ agent: AgentID, to position: CatchUpPosition) {
    readers[agent, default: Reader()].position = position
    dirty.insert(agent)
  }

  mutating func remove(_ agent: AgentID) {
    if readers.removeValue(forKey: agent) != nil { dirty.insert(agent) }
  }

  /// An agent has registered. What its last incarnation was shown and did not end is news to it.
  mutating func restart(_ agent: AgentID, at revision: Revision) {
    var reader = readers[agent] ?? Reader(since: revision)
    reader.position.startOver()
    if readers[agent] == nil {
      for kind in [CatchUpPosition.Kind.outcomes, .agents] { reader.position[kind] = .end(of: revision) }
    }
    guard reader != readers[agent] else { return }
    readers[agent] = reader
    dirty.insert(agent)
  }
}

extension CatchUpTable: RecordTable {
  static let number = CheckpointTable.catchUps
  static let name = "catch_ups"

  var recordCount: Int { readers.count }
  var ids: Set<AgentID> { Set(readers.keys) }

  func record(_ agent: AgentID) -> [UInt8]? {
    guard let reader = readers[agent] else { return nil }
    var writer = ByteWriter(reservingCapacity: 64)
    reader.position.encode(into: &writer)
    writer.varint(UInt64(reader.since))
    return writer.bytes
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    var text = ByteReader(text: position.id)
    let agent = try text.member("catch_up.agent")
    guard readers.updateValue(try Reader(from: &reader), forKey: agent) == nil else {
      throw reader.failure(.malformed("agent \(agent) appears twice"), "catch_up.agent")
    }
  }
}

extension CatchUpTable.Reader {
  init(from reader: inout ByteReader) throws(DecodingFailure) {
    position = try CatchUpPosition(from: &reader)
    // Older checkpoints do not know it.
    since = reader.isAtEnd ? 0 : try reader.revision("catch_up.since")
  }
}
