package import MoaiCRDT

/// A table of the swarm that checkpoints hold. A line in ``SwarmState/tables`` makes it part of them.
protocol CheckpointedTable: Sendable {
  associatedtype Changes: Sendable

  /// Its numbers among the tables of a checkpoint.
  static var numbers: [UInt8] { get }
  /// Stands for it in errors.
  static var name: String { get }

  /// How many records there are: a checkpoint of which some are missing is refused.
  var recordCount: Int { get }
  /// What the checkpoint's header says of it; as a rule its ``recordCount``.
  func writeHeader(into writer: inout ByteWriter)
  mutating func readHeader(from reader: inout ByteReader) throws(DecodingFailure)

  /// Puts what changed since the last call into a checkpoint. Costs what changed.
  mutating func save(into checkpoint: inout CheckpointDraft) -> Changes
  /// Undoes ``save(into:)`` after a checkpoint that could not be saved: the next one needs the same changes.
  mutating func restore(_ changes: Changes)
  /// Makes the next checkpoint hold everything, and remove nothing.
  mutating func markAllChanged()

  /// Takes a record into the table, which was empty. Records come in the order of their positions.
  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure)
  /// Computes what the records do not hold, once those of all tables are there.
  mutating func finishLoading(_ reading: inout CheckpointReading) throws(DecodingFailure)
}

extension CheckpointedTable {
  func writeHeader(into writer: inout ByteWriter) { writer.count(recordCount) }

  mutating func readHeader(from reader: inout ByteReader) throws(DecodingFailure) {
    try reader.expect(recordCount, "checkpoint.\(Self.name)")
  }

  mutating func finishLoading(_ reading: inout CheckpointReading) throws(DecodingFailure) {}
}

/// What changed since the last checkpoint, on its way into the next.
struct CheckpointDraft {
  private(set) var upserted: [CheckpointRecord] = []
  private(set) var removed: [CheckpointRecord.Position] = []
  private(set) var counted = (records: 0, bytes: 0)
  private let onlyCounts: Bool

  /// - Parameter onlyCounts: drops the records, so that measuring a swarm needs no copy of it.
  init(onlyCounts: Bool = false) { self.onlyCounts = onlyCounts }

  mutating func put(_ table: UInt8, _ id: [UInt8], _ bytes: [UInt8]) {
    counted = (counted.records + 1, counted.bytes + bytes.count)
    guard !onlyCounts else { return }
    upserted.append(CheckpointRecord(table: table, id: id, bytes: bytes))
  }

  mutating func remove(_ table: UInt8, _ id: [UInt8]) {
    removed.append(CheckpointRecord.Position(table: table, id: id))
  }

  /// `record`: the bytes of a record that changed; nil: it is gone.
  mutating func put<ID: RecordID>(_ table: UInt8, changed ids: Set<ID>, _ record: (ID) -> [UInt8]?) {
    for id in ids.sorted() {
      if let bytes = record(id) { put(table, id.bytes, bytes) } else { remove(table, id.bytes) }
    }
  }
}

/// What tables need of each other while a checkpoint is read.
struct CheckpointReading {
  /// Every author, whom records name by number.
  var agents = Agents()
  /// Once all records are there: who is registered, what is due, and the time of the journal.
  var roster = AgentTable()
  var deadlines = Deadlines()
  var time: Int64 = 0
  /// The greatest revision that a record names. None lies beyond the checkpoint's own.
  private(set) var newest: Revision = 0

  mutating func note(_ revision: Revision) { newest = max(newest, revision) }
}

/// What a record of a checkpoint stands under. Its bytes are in the order of the ids.
protocol RecordID: Hashable, Comparable, Sendable {
  var bytes: [UInt8] { get }
}

extension TaskID: RecordID {}
extension ProposalID: RecordID {}
extension MessageID: RecordID {}
extension AgentID: RecordID { var bytes: [UInt8] { Array(name.string.utf8) } }
extension StateKey: RecordID { var bytes: [UInt8] { Array(name.string.utf8) } }
extension ReplicaID: RecordID { var bytes: [UInt8] { .bigEndian(rawValue) } }
extension Revision: RecordID { var bytes: [UInt8] { .bigEndian(self) } }

extension [UInt8] {
  static func bigEndian(_ value: some FixedWidthInteger) -> [UInt8] {
    Swift.withUnsafeBytes(of: value.bigEndian) { Array($0) }
  }
}

extension ByteReader {
  /// Reads a text that stands without its length, as ids do.
  init(text bytes: [UInt8]) {
    var writer = ByteWriter(reservingCapacity: bytes.count + 2)
    writer.blob(bytes)
    self.init(writer.bytes)
  }

  mutating func bigEndian64(_ field: String) throws(DecodingFailure) -> UInt64 {
    var number: UInt64 = 0
    for _ in 0..<8 { number = number << 8 | UInt64(try byte(field)) }
    return number
  }

  /// Refuses a checkpoint of which records are missing.
  mutating func expect(_ found: Int, _ field: String) throws(DecodingFailure) {
    let expected = try varint(field)
    guard expected == UInt64(found) else { throw failure(.malformed("\(expected) records, \(found) found"), field) }
  }
}

// MARK: - The usual tables

/// A table of records by id that notes which of them changed.
protocol RecordTable: CheckpointedTable {
  associatedtype ID: RecordID

  static var number: UInt8 { get }
  var ids: Set<ID> { get }
  /// Those that changed since the last checkpoint; some may be gone.
  var dirty: Set<ID> { get set }
  /// The bytes of a record; nil: it is gone.
  func record(_ id: ID) -> [UInt8]?
}

extension RecordTable {
  static var numbers: [UInt8] { [number] }

  mutating func save(into checkpoint: inout CheckpointDraft) -> Set<ID> {
    defer { dirty = [] }
    checkpoint.put(Self.number, changed: dirty, record)
    return dirty
  }

  mutating func restore(_ changes: Set<ID>) { dirty.formUnion(changes) }

  mutating func markAllChanged() { dirty = ids }
}

/// A table that keeps its records in a ``Table``, which notes by itself what changed.
protocol SlotTable: CheckpointedTable {
  associatedtype ID: RecordID
  associatedtype Record: Sendable

  static var number: UInt8 { get }
  var rows: Table<ID, Record> { get set }
  /// The bytes of a record.
  func record(in slot: Int) -> [UInt8]
}

extension SlotTable {
  static var numbers: [UInt8] { [number] }
  var recordCount: Int { rows.count }

  mutating func save(into checkpoint: inout CheckpointDraft) -> TableChanges<ID> {
    let slots = rows.takeDirty()
    let removed = rows.takeRemoved()
    let rows = rows
    for slot in slots { checkpoint.put(Self.number, rows.id(of: slot).bytes, record(in: slot)) }
    for id in removed { checkpoint.remove(Self.number, id.bytes) }
    return TableChanges(changed: slots.map { rows.id(of: $0) }, removed: removed)
  }

  mutating func restore(_ changes: TableChanges<ID>) {
    // By name: slots may have changed since.
    for id in changes.changed { if let slot = rows.slot(of: id) { rows.markDirty(slot) } }
    rows.restoreRemoved(changes.removed)
  }

  mutating func markAllChanged() {
    for slot in rows.slots { rows.markDirty(slot) }
    _ = rows.takeRemoved()
  }

  mutating func finishLoading(_ reading: inout CheckpointReading) throws(DecodingFailure) { rows.finishLoading() }
}

struct TableChanges<ID: Sendable>: Sendable {
  let changed: [ID]
  let removed: [ID]
}
