import MoaiCRDT

/// The journal's record of an open synchronized copy.
struct CopyRecord: Sendable {
  /// An edit that the key does not show, and the entry that hid it.
  struct Loss: Sendable {
    let edit: LostEdit
    let noticedAt: Revision
  }

  /// The stream of a copy that has closed, and that its store can open again.
  static let suspendedStream = CopyStreamID.max

  let owner: AgentID
  let key: StateKey
  var stream: CopyStreamID
  /// Whether the copy lives in the process of an embedded swarm, so that it ends with that process.
  var isInProcess: Bool
  /// The journal time of its last opening, edit or late confirmation.
  var lastSeen: Int64
  /// The journal time at which its stream ended, or it missed a sync.
  var absentSince: Int64?
  /// The number of its last edit that has an outcome.
  var decided: UInt64 = 0
  /// The timestamp of its last edit with operations, in milliseconds. A later edit never gets an earlier one.
  var editedAt: Int64 = 0
  /// The entries of its first and last edit.
  var editRevisions: ClosedRange<Revision>?
  /// Its last rejection. A client must have seen one before its next edit applies, so one is enough.
  var rejection: CopyRejection?
  /// The newest, oldest first.
  var losses: [Loss] = []

  /// The last entry that the copy's client must hear of, apart from the changes of its key.
  var newsRevision: Revision { max(editRevisions?.upperBound ?? 0, losses.last?.noticedAt ?? 0) }

  /// The revisions of its rejections, oldest first. If older losses were dropped, two rejections are assumed among them.
  var rejectionRevisions: [Revision] {
    let known = losses.filter { $0.edit.reason == .rejected }.map(\.noticedAt)
    guard rejection != nil, losses.count == CopyTable.lossLimit, let oldest = losses.first?.noticedAt else {
      return known
    }
    return [oldest - 1, oldest - 1] + known
  }
}

/// The synchronized copies of a swarm (rule §5.9).
///
/// Applying an entry depends on these limits, so changing one needs a new entry version.
struct CopyTable: Sendable {
  /// Beyond this many, open and closed, new copies displace the oldest.
  static let limit = 100_000
  static let lossLimit = 100

  private(set) var records: [ReplicaID: CopyRecord] = [:]
  /// When each closed copy closed. A delayed request could otherwise open it again, and repeat its edits.
  private(set) var closed: [ReplicaID: Int64] = [:]
  private var byKey: [StateKey: Set<ReplicaID>] = [:]
  var outdated = OutdatedCopies()
  var dirty: Set<ReplicaID> = []
  /// The copies that the current entry opened or closed, or whose edits it decided or hid.
  var touched: [ReplicaID] = []

  subscript(copy: ReplicaID) -> CopyRecord? { records[copy] }

  /// Whether the copy is known, and neither closed nor suspended.
  func isOpen(_ copy: ReplicaID) -> Bool { records[copy].map { $0.stream != CopyRecord.suspendedStream } ?? false }

  /// In ascending order.
  func copies(of key: StateKey) -> [ReplicaID] { byKey[key]?.sorted() ?? [] }

  mutating func insert(_ record: CopyRecord, as copy: ReplicaID) {
    records[copy] = record
    byKey[record.key, default: []].insert(copy)
  }

  mutating func update(_ copy: ReplicaID, _ change: (inout CopyRecord) -> Void) {
    guard let index = records.index(forKey: copy) else { return }
    change(&records.values[index])
    dirty.insert(copy)
  }

  /// Removes every trace of a copy.
  mutating func forget(_ copy: ReplicaID) {
    if closed.removeValue(forKey: copy) != nil { dirty.insert(copy) }
    guard let record = records.removeValue(forKey: copy) else { return }
    outdated[copy] = nil
    byKey[record.key]?.remove(copy)
    if byKey[record.key]?.isEmpty == true { byKey[record.key] = nil }
    dirty.insert(copy)
    touched.append(copy)
  }

  mutating func close(_ copy: ReplicaID, at time: Int64) {
    guard records[copy] != nil else { return }
    forget(copy)
    closed[copy] = time
  }

  /// Forgets closed copies, and then those that were seen longest ago, until `count` more fit.
  mutating func makeRoom(for count: Int) {
    guard recordCount + count > CopyTable.limit else { return }
    let oldest =
      closed.sorted { ($0.value, $0.key) < ($1.value, $1.key) }.map(\.key)
      + records.sorted { ($0.value.lastSeen, $0.key) < ($1.value.lastSeen, $1.key) }.map(\.key)
    // Removing a whole command's worth spares the following commands this sort.
    for copy in oldest.prefix(max(count, CopyCommand.limit)) { forget(copy) }
  }

  mutating func note(_ edit: LostEdit, of copy: ReplicaID, at revision: Revision) {
    update(copy) { record in
      record.losses.append(.init(edit: edit, noticedAt: revision))
      if record.losses.count > CopyTable.lossLimit { record.losses.removeFirst() }
    }
    if touched.last != copy { touched.append(copy) }
  }
}

extension CopyTable: RecordTable {
  static let number = CheckpointTable.copies
  static let name = "copies"

  var recordCount: Int { records.count + closed.count }
  var ids: Set<ReplicaID> { Set(records.keys).union(closed.keys) }

  func record(_ id: ReplicaID) -> [UInt8]? {
    var writer = ByteWriter(reservingCapacity: 96)
    writer.maybe(closed[id]) { $1.signed($0) }
    guard let record = records[id] else { return closed[id] == nil ? nil : writer.bytes }
    writer.string(record.owner.name.string)
    writer.string(record.key.name.string)
    writer.fixed64(record.stream)
    writer.bool(record.isInProcess)
    writer.signed(record.lastSeen)
    writer.maybe(record.absentSince) { $1.signed($0) }
    writer.varint(record.decided)
    writer.signed(record.editedAt)
    writer.maybe(record.editRevisions) { revisions, writer in
      writer.varint(UInt64(revisions.lowerBound))
      writer.varint(UInt64(revisions.upperBound))
    }
    writer.maybe(record.rejection) { rejection, writer in
      writer.varint(rejection.first)
      writer.varint(rejection.last)
      rejection.refusal.encode(into: &writer)
    }
    writer.list(record.losses) { loss, writer in
      loss.edit.encode(into: &writer)
      writer.varint(UInt64(loss.noticedAt))
    }
    return writer.bytes
  }

  mutating func load(
    _ position: CheckpointRecord.Position, from reader: inout ByteReader, _ reading: inout CheckpointReading
  ) throws(DecodingFailure) {
    var name = ByteReader(position.id)
    let id = ReplicaID(try name.bigEndian64("copies.id"))
    try name.finish("copies.id")
    if try reader.bool("copy.closed") {
      closed[id] = try reader.signed("copy.closed")
      return
    }
    var record = CopyRecord(
      owner: try reader.agent("copy.owner"), key: try reader.key("copy.key"), stream: try reader.fixed64("copy.stream"),
      isInProcess: try reader.bool("copy.in_process"), lastSeen: try reader.signed("copy.last_seen"))
    record.absentSince = try reader.bool("copy.absent") ? try reader.signed("copy.absent") : nil
    record.decided = try reader.editNumber("copy.decided")
    record.editedAt = try reader.signed("copy.edited_at")
    if try reader.bool("copy.edits") {
      let first = try reader.revision("copy.edits")
      let last = try reader.revision("copy.edits")
      guard first <= last else { throw reader.failure(.malformed("revisions must ascend"), "copy.edits") }
      record.editRevisions = first...last
    }
    record.rejection = try reader.maybe("copy.rejection") { reader throws(DecodingFailure) in
      CopyRejection(
        first: try reader.editNumber("copy.rejection"), last: try reader.editNumber("copy.rejection"),
        refusal: try Refusal(from: &reader))
    }
    record.losses = try reader.list("copy.losses") { reader throws(DecodingFailure) in
      CopyRecord.Loss(edit: try LostEdit(from: &reader), noticedAt: try reader.revision("copy.losses"))
    }
    insert(record, as: id)
    reading.note(record.newsRevision)
  }
}
