import GRDB
import MoaiCRDT
import MoaiFlow

/// A row of version 3 that holds up to 32 answers to commands whose revisions follow each other. Later versions give each a row of its own.
struct AnswerPack {
  /// The table of answers in a checkpoint, whose number never changes its meaning.
  static let table: UInt8 = 6
  /// Of the last byte of an id: what tells the answers of one row apart.
  private static let inside: UInt8 = 31
  /// Rows that are in memory at once while they are taken apart.
  private static let pageSize = 2_000

  /// By what their ids end in.
  private let members: [UInt8: [UInt8]]

  private init(_ bytes: [UInt8]) throws(DecodingFailure) {
    var reader = ByteReader(bytes)
    var members: [UInt8: [UInt8]] = [:]
    while !reader.isAtEnd {
      let end = try reader.byte("record.end")
      members[end] = try reader.blob("record.bytes")
    }
    self.members = members
  }

  /// Of which command a record is the answer, by the revision of its entry; nil: it is no answer.
  static func revision(of position: CheckpointRecord.Position) -> UInt64? {
    guard position.table == table, position.id.count == 8 else { return nil }
    return position.id.reduce(0) { $0 << 8 | UInt64($1) }
  }

  /// Where the row stands that may hold an answer with others; nil: it is no answer.
  static func place(of position: CheckpointRecord.Position) -> CheckpointRecord.Position? {
    guard position.table == table, position.id.count == 8, let last = position.id.last else { return nil }
    return CheckpointRecord.Position(table: table, id: position.id.dropLast() + [last & ~inside])
  }

  /// The answers of a row, in order.
  static func records(in row: CheckpointRecord) throws(DecodingFailure) -> [CheckpointRecord] {
    try AnswerPack(row.bytes).members.sorted { $0.key < $1.key }.map { end, bytes in
      CheckpointRecord(position: row.position.member(end), bytes: bytes)
    }
  }

  // MARK: From version 3 to 4

  private struct Version {
    let position: CheckpointRecord.Position
    let revision: Revision
    let members: [UInt8: [UInt8]]
  }

  /// Gives each answer a row of its own, for each checkpoint that is kept. What was damaged stays so.
  static func unpackAll(in db: Database) throws {
    for swarm in try Int64.fetchAll(db, sql: "SELECT DISTINCT swarm FROM checkpoint") {
      var start: [UInt8] = []
      while let end = try unpackSome(of: swarm, after: start, in: db) { start = end }
    }
  }

  /// - Returns: the last id that was looked at; nil: there was none.
  private static func unpackSome(of swarm: Int64, after start: [UInt8], in db: Database) throws -> [UInt8]? {
    var packs: [Version] = []
    var last: CheckpointRecord.Position?
    var count = 0
    let query = try RawStatement(
      db,
      "SELECT id, revision, checksum, bytes FROM record WHERE swarm = ? AND kind = ? AND id > ? ORDER BY id, revision")
    try query.query {
      try $0.bind(swarm, at: 1)
      try $0.bind(Int64(table), at: 2)
      try $0.bind(start, at: 3)
    } row: { row in
      let record = CheckpointRecord(table: table, id: row.bytes(0), bytes: row.bytes(3))
      guard count < pageSize || record.position == last else { return false }
      (last, count) = (record.position, count + 1)
      let (revision, isRemoved) = (row.int64(1), row.isNull(3))
      if RecordRows.checksum(of: record, revision: revision, isRemoved: isRemoved, isPack: true) == row.int64(2) {
        packs.append(
          Version(position: record.position, revision: revision, members: try AnswerPack(record.bytes).members))
      }
      return true
    }
    var before: Version?
    var written: Set<UInt8> = []
    for pack in packs {
      if before?.position != pack.position { (before, written) = (nil, []) }
      try unpack(pack, after: before?.members ?? [:], &written, of: swarm, in: db)
      before = pack
    }
    // Behind the rows that were just written.
    return last.map { packs.last?.position == $0 ? $0.member(inside).id : $0.id }
  }

  private static func unpack(
    _ pack: Version, after before: [UInt8: [UInt8]], _ written: inout Set<UInt8>, of swarm: Int64, in db: Database
  ) throws {
    func bind(_ position: CheckpointRecord.Position, to statement: borrowing RawStatement) throws {
      try statement.bind(swarm, at: 1)
      try statement.bind(Int64(table), at: 2)
      try statement.bind(position.id, at: 3)
      try statement.bind(pack.revision, at: 4)
    }
    try RawStatement(db, "DELETE FROM record WHERE swarm = ? AND kind = ? AND id = ? AND revision = ?").run {
      try bind(pack.position, to: $0)
    }
    let insert = try RawStatement(
      db, "INSERT INTO record (swarm, kind, id, revision, hasOlder, checksum, bytes) VALUES (?, ?, ?, ?, ?, ?, ?)")
    for end in Set(before.keys).union(pack.members.keys).sorted() where before[end] != pack.members[end] {
      let bytes = pack.members[end]
      let record = CheckpointRecord(position: pack.position.member(end), bytes: bytes ?? [])
      try insert.run {
        try bind(record.position, to: $0)
        try $0.bind(written.contains(end) ? 1 : 0, at: 5)
        try $0.bind(RecordRows.checksum(of: record, revision: pack.revision, isRemoved: bytes == nil), at: 6)
        if let bytes { try $0.bind(bytes, at: 7) }
      }
      written.insert(end)
    }
  }
}

extension CheckpointRecord.Position {
  /// An answer of the pack that stands here.
  fileprivate func member(_ end: UInt8) -> Self { Self(table: table, id: id.dropLast() + [(id.last ?? 0) | end]) }
}
