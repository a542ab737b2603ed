import MoaiCRDT

/// The document writes that a conflict refused, and that wait to be settled (rule §4.17).
///
/// Applying an entry depends on these limits, so changing one needs a new entry version.
struct ConflictTable: Sendable {
  static let limit = 1_000
  /// An agent that never settles its conflicts displaces only its own.
  static let limitPerAgent = 100
  static let byteLimit = 64 << 20
  /// The planner keeps no larger request.
  static let recordByteLimit = 4 << 20

  struct Record: Sendable {
    let author: AgentID
    let time: Int64
    /// The keys of its document writes.
    let keys: [StateKey]
    /// The first conflicts, shortened.
    let conflicts: [MergeConflict]
    let conflictCount: Int
    /// An encoded ``KeptRequest``.
    let request: [UInt8]
  }

  private var records: [Revision: Record] = [:]
  /// Ascending.
  private(set) var order: [Revision] = []
  private var bytes = 0
  var dirty: Set<Revision> = []

  subscript(id: Revision) -> Record? { records[id] }

  /// Beyond a limit, drops the oldest record of the agent that takes the most room.
  mutating func insert(_ record: Record, as id: Revision) {
    put(record, id)
    dirty.insert(id)
    let own = order.filter { records[$0]?.author == record.author }
    if own.count > ConflictTable.limitPerAgent { remove(own[0]) }
    if order.count > ConflictTable.limit { removeFromLargestAuthor { _ in 1 } }
    while bytes > ConflictTable.byteLimit, order.count > 1 { removeFromLargestAuthor(by: \.request.count) }
  }

  private mutating func removeFromLargestAuthor(by size: (Record) -> Int) {
    var totals: [AgentID: Int] = [:]
    for record in records.values { totals[record.author, default: 0] += size(record) }
    let largest = totals.values.max()
    if let id = order.first(where: { records[$0].map { totals[$0.author] == largest } == true }) { remove(id) }
  }

  private mutating func put(_ record: Record, _ id: Revision) {
    records[id] = record
    order.append(id)
    bytes += record.request.count
  }

  mutating func remove(_ id: Revision) {
    guard let record = records.removeValue(forKey: id) else { return }
    order.remove(at: order.partitioningIndex { $0 >= id })
    bytes -= record.request.count
    dirty.insert(id)
  }

  /// Drops the records up to the horizon that hold the contents of a forgotten key (rule §4.10).
  mutating func forget(_ keys: Set<StateKey>, upTo horizon: Revision) {
    for id in order where id <= horizon && records[id]?.keys.contains(where: keys.contains) == true { remove(id) }
  }
}

extension ConflictTable: RecordTable {
  static let number = CheckpointTable.conflicts
  static let name = "conflicts"

  var recordCount: Int { records.count }
  var ids: Set<Revision> { Set(order) }

  func record(_ id: Revision) -> [UInt8]? {
    guard let record = records[id] else { return nil }
    var writer = ByteWriter(reservingCapacity: record.request.count + 256)
    writer.string(record.author.name.string)
    writer.signed(record.time)
    writer.list(record.keys) { $1.string($0.name.string) }
    writer.list(record.conflicts) { $0.encode(into: &$1) }
    writer.count(record.conflictCount)
    writer.blob(record.request)
    return writer.bytes
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    var name = ByteReader(position.id)
    let id = Revision(truncatingIfNeeded: try name.bigEndian64("conflicts.id"))
    try name.finish("conflicts.id")
    guard id > order.last ?? 0 else { throw reader.failure(.malformed("IDs must ascend"), "conflicts.id") }
    let record = Record(
      author: try reader.agent("conflict.author"), time: try reader.signed("conflict.time"),
      keys: try reader.list("conflict.keys") { reader throws(DecodingFailure) in try reader.key("conflict.key") },
      conflicts: try reader.list("conflict.conflicts", MergeConflict.init(from:)),
      conflictCount: try reader.position("conflict.count"), request: try reader.blob("conflict.request"))
    put(record, id)
    reading.note(id)
  }
}
