import GRDB
import MoaiFlow

/// The rows of the table `record`: the records of all kept checkpoints, as versions.
///
/// A version belongs to the checkpoint of its revision and to every later one up to the record's next version. A version
/// without bytes says that the record was removed. So a checkpoint costs what changed since the one before.
enum RecordRows {
  /// Pages are cut here whatever the caller asks for, but hold at least one record.
  static let largestPage = (records: 65_536, bytes: 1 << 20)

  /// Writes the versions of a checkpoint, with which those go that only a dropped one showed.
  ///
  /// - Parameters:
  ///   - changes: in the order of the rows, so that each page is read and written once.
  ///   - below: the kept checkpoint before this one; what it shows stays.
  static func apply(
    _ changes: ArraySlice<RecordChange>, at revision: Revision, of swarm: SwarmRow, below: Revision?, in db: Database
  ) throws {
    let writer = try VersionWriter(swarm: swarm, revision: revision, below: below, in: db)
    var left = changes
    while !left.isEmpty {
      let end = left.indices.dropFirst().first { !isBesideLast($0, in: left) } ?? left.endIndex
      try writer.write(left[..<end])
      left = left[end...]
    }
  }

  /// Whether no other record can lie between the one before `index` and the one there: answers to commands, whose ids are revisions that
  /// follow each other. Most of what comes and goes are such.
  static func isBesideLast(_ index: Int, in changes: ArraySlice<RecordChange>) -> Bool {
    guard index > changes.startIndex, let last = AnswerPack.revision(of: changes[index - 1].position) else {
      return false
    }
    return AnswerPack.revision(of: changes[index].position) == last &+ 1
  }

  /// The records that the checkpoint at `revision` shows; `newest` is the newest one's revision.
  ///
  /// - Throws: `.damaged` naming `path`.
  static func page(
    of swarm: SwarmRow, at revision: Revision, newest: Revision, after position: CheckpointRecord.Position?, limit: Int,
    path: String, in db: Database
  ) throws -> [CheckpointRecord] {
    let limit = min(max(1, limit), largestPage.records)
    var page: [CheckpointRecord] = []
    var bytes = 0
    /// What the newest version of the row at hand holds that the checkpoint shows.
    var shown: [CheckpointRecord] = []
    /// Whether there is room for `shown` and more.
    func take() -> Bool {
      defer { shown = [] }
      for record in shown where position?.precedes(record.position) ?? true {
        bytes += record.bytes.count
        guard page.count < limit, page.isEmpty || bytes <= largestPage.bytes else { return false }
        page.append(record)
      }
      return page.count < limit
    }

    var current: CheckpointRecord.Position?
    var isFull = false
    // In a file of version 3, which is read as it is, the row before may hold some that come after `position`.
    let pack = position.flatMap(AnswerPack.place)
    let query = try RawStatement(
      db,
      """
      SELECT kind, id, revision, checksum, bytes FROM record WHERE swarm = ? AND (kind, id) \(pack == nil ? ">" : ">=") (?, ?)
      ORDER BY kind, id, revision
      """)
    try query.query {
      try $0.bind(swarm.id, at: 1)
      try $0.bind(position.map { Int64($0.table) } ?? -1, at: 2)
      try $0.bind((pack ?? position)?.id ?? [], at: 3)
    } row: { row in
      guard let table = UInt8(exactly: row.int64(0)) else {
        throw JournalError.damaged(
          "\(path): a checkpoint record of swarm \"\(swarm.name)\" belongs to an unknown table")
      }
      let record = CheckpointRecord(table: table, id: row.bytes(1), bytes: row.bytes(4))
      let version = row.int64(2)
      let (found, isRemoved) = (row.int64(3), row.isNull(4))
      let isPlain = found == checksum(of: record, revision: version, isRemoved: isRemoved)
      guard
        version <= newest,
        isPlain || found == checksum(of: record, revision: version, isRemoved: isRemoved, isPack: true)
      else {
        throw JournalError.damaged(
          "\(path): a checkpoint record of swarm \"\(swarm.name)\" in table \(table) does not match its checksum")
      }
      if record.position != current {
        isFull = !take()
        guard !isFull else { return false }
        current = record.position
      }
      if version <= revision { shown = isRemoved ? [] : isPlain ? [record] : try AnswerPack.records(in: record) }
      return true
    }
    if !isFull { _ = take() }
    return page
  }

  /// Removes what only checkpoints after `revision` showed. Looks at every row of the swarm.
  static func removeVersions(of swarm: SwarmRow, after revision: Revision?, in db: Database) throws {
    try db.execute(
      sql: "DELETE FROM record WHERE swarm = ? AND revision > ?", arguments: [swarm.id, revision ?? -1])
  }

  /// - Parameter isPack: whether the row holds several records (``AnswerPack``).
  static func checksum(
    of record: CheckpointRecord, revision: Revision, isRemoved: Bool, isPack: Bool = false
  ) -> Int64 {
    var hash = StableHash(seed: UInt64(record.position.table) + (isPack ? 256 : 0))
    hash.combine(revision)
    hash.combine(isRemoved ? 1 : 0 as UInt64)
    hash.combine(bytes: record.position.id)
    hash.combine(bytes: record.bytes)
    return Int64(bitPattern: hash.finalize())
  }
}

/// Writes the versions of one checkpoint.
private struct VersionWriter {
  private let swarm: SwarmRow
  private let revision: Revision
  private let below: Revision?
  private let removeUnshown: RawStatement
  private let findOlder: RawStatement
  private let insert: RawStatement

  init(swarm: SwarmRow, revision: Revision, below: Revision?, in db: Database) throws {
    self.swarm = swarm
    self.revision = revision
    self.below = below
    removeUnshown = try RawStatement(
      db, "DELETE FROM record WHERE swarm = ? AND kind = ? AND id BETWEEN ? AND ? AND revision > ?")
    findOlder = try RawStatement(
      db, "SELECT 1 FROM record WHERE swarm = ? AND kind = ? AND id = ? AND revision <= ? LIMIT 1")
    insert = try RawStatement(
      db, "INSERT INTO record (swarm, kind, id, revision, hasOlder, checksum, bytes) VALUES (?, ?, ?, ?, ?, ?, ?)")
  }

  /// - Parameter neighbours: at least one; no other record lies between them.
  func write(_ neighbours: ArraySlice<RecordChange>) throws {
    guard let first = neighbours.first?.position, let last = neighbours.last?.position else { return }
    try removeUnshown.run {
      try $0.bind(swarm.id, at: 1)
      try $0.bind(Int64(first.table), at: 2)
      try $0.bind(first.id, at: 3)
      try $0.bind(last.id, at: 4)
      try $0.bind(below ?? -1, at: 5)
    }
    for change in neighbours { try insert(change) }
  }

  private func insert(_ change: RecordChange) throws {
    let hasOlder = try hasOlder(at: change.position)
    // Where nothing is shown, nothing has to be hidden.
    guard change.bytes != nil || hasOlder else { return }
    let record = CheckpointRecord(position: change.position, bytes: change.bytes ?? [])
    try insert.run {
      try bind(change.position, revision: revision, to: $0)
      try $0.bind(hasOlder ? 1 : 0, at: 5)
      try $0.bind(RecordRows.checksum(of: record, revision: revision, isRemoved: change.bytes == nil), at: 6)
      if let bytes = change.bytes { try $0.bind(bytes, at: 7) }
    }
  }

  /// Whether the kept checkpoint before this one may show the record.
  private func hasOlder(at position: CheckpointRecord.Position) throws -> Bool {
    guard let below else { return false }
    var hasOlder = false
    try findOlder.query {
      try bind(position, revision: below, to: $0)
    } row: { _ in
      hasOlder = true
      return false
    }
    return hasOlder
  }

  private func bind(
    _ position: CheckpointRecord.Position, revision: Revision, to statement: borrowing RawStatement
  ) throws {
    try statement.bind(swarm.id, at: 1)
    try statement.bind(Int64(position.table), at: 2)
    try statement.bind(position.id, at: 3)
    try statement.bind(revision, at: 4)
  }
}
