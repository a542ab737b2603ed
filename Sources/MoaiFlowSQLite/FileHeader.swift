import Foundation
import GRDBSQLite
import MoaiFlow

/// The first 100 bytes of an SQLite file, read before anything is asked of the database: to read a table means to write
/// beside the file, and another program's file is none of our business.
///
/// The layout is that of "Database File Format", section 1.3, on sqlite.org.
struct FileHeader {
  private static let length = 100

  private let bytes: [UInt8]
  private let fileSize: Int64

  /// Reads by a connection that runs no statement, so nothing is written, locked or recovered; and its descriptor is closed when
  /// that harms nobody's locks (``SQLiteFile``).
  ///
  /// - Throws: `.failed` if the file cannot be read, `.notOurs` if it is something else than a file.
  init(path: String) throws(JournalError) {
    guard FileState(path: path).isFile else { throw .notOurs("\(path) is not a file") }
    var connection: OpaquePointer?
    let flags = SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX
    let code = sqlite3_open_v2(DatabaseFile.literalName(path), &connection, flags, nil)
    defer { sqlite3_close_v2(connection) }
    guard code == SQLITE_OK, let file = SQLiteFile(.database, of: connection), let size = file.size,
      let bytes = file.prefix(FileHeader.length)
    else {
      let system = sqlite3_system_errno(connection)
      let reason = system == 0 ? String(cString: sqlite3_errstr(code)) : String(cString: strerror(system))
      throw .failed("\(path) cannot be read: \(reason)")
    }
    self.bytes = bytes
    fileSize = size
  }

  /// - Throws: `.notOurs` or `.damaged`, naming the file.
  func check(path: String, isLogEmpty: Bool) throws(JournalError) {
    guard !bytes.isEmpty else { throw .damaged("\(path) is empty") }
    guard bytes.starts(with: Array("SQLite format 3\0".utf8).prefix(bytes.count)) else {
      throw .notOurs("\(path) is not an SQLite database")
    }
    guard bytes.count == FileHeader.length else { throw .damaged("\(path) is truncated: it has \(bytes.count) bytes") }
    let application = Int32(bitPattern: number(at: 68))
    guard application == Schema.applicationID else {
      throw .notOurs("\(path) belongs to another program (application id \(application))")
    }
    try checkVersion(path: path)
    guard version > 0 else { throw .damaged("\(path) has the unknown format version \(version)") }
    // The page count is kept current while the two counters agree. Pages that are still in the log may be missing here.
    let pages = Int64(number(at: 28))
    if isLogEmpty, number(at: 24) == number(at: 92), fileSize < pages * pageSize {
      throw .damaged("\(path) is truncated: \(fileSize) of \(pages * pageSize) bytes are there")
    }
  }

  /// - Throws: `.notOurs` for a file of ours that a newer program made.
  func checkVersion(path: String) throws(JournalError) {
    guard bytes.count == FileHeader.length, Int32(bitPattern: number(at: 68)) == Schema.applicationID else { return }
    guard version <= Schema.version else { throw FileHeader.newer(version: version, path: path) }
  }

  /// Names the newer program too, where the folder's lock says which one held it last.
  static func newer(version: Int32, path: String) -> JournalError {
    let writer = FolderLock.lastProgram(in: PathName.folder(of: path)).flatMap { $0 == FolderLock.program ? nil : $0 }
    return .notOurs(
      """
      \(path) has version \(version) of the format\(writer.map { ", which \($0) wrote" } ?? ""); this is \
      \(FolderLock.program), which reads up to version \(Schema.version): use \(writer ?? "a newer one")
      """)
  }

  private var version: Int32 { Int32(bitPattern: number(at: 60)) }

  private var pageSize: Int64 {
    let stored = Int64(bytes[16]) << 8 | Int64(bytes[17])
    return stored == 1 ? 65_536 : stored
  }

  private func number(at offset: Int) -> UInt32 {
    bytes[offset..<offset + 4].reduce(0) { $0 << 8 | UInt32($1) }
  }
}
