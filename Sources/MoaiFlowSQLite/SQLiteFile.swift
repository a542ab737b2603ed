import GRDBSQLite

/// A file by the handle that SQLite has of it.
///
/// A POSIX lock belongs to a process and a file: closing *any* descriptor of the file releases all locks that the process has
/// on it, those of SQLite's connections too. The next program that opens a database without locks takes itself for the only
/// one, and deletes the log under the writer ("How To Corrupt", section 2.2, on sqlite.org). SQLite itself closes a
/// descriptor only when no connection of the process needs the file. So nobody here opens a database file but SQLite, by
/// whatever path or link, and what is wanted of the file is asked of its handle.
struct SQLiteFile {
  private let file: UnsafeMutablePointer<sqlite3_file>
  private let methods: sqlite3_io_methods

  /// The database of a connection, or the log or journal that it writes; nil before that one was opened. Valid for as long as
  /// the connection is open, on its thread.
  init?(_ part: Part, of connection: OpaquePointer?) {
    var file: UnsafeMutablePointer<sqlite3_file>?
    let code = withUnsafeMutablePointer(to: &file) {
      sqlite3_file_control(connection, "main", part.operation, UnsafeMutableRawPointer($0))
    }
    guard code == SQLITE_OK, let file, let methods = file.pointee.pMethods else { return nil }
    self.file = file
    self.methods = methods.pointee
  }

  enum Part {
    case database, log

    fileprivate var operation: CInt {
      switch self {
      case .database: SQLITE_FCNTL_FILE_POINTER
      case .log: SQLITE_FCNTL_JOURNAL_POINTER
      }
    }
  }

  /// Up to `count` bytes from the start; nil if they cannot be read.
  func prefix(_ count: Int) -> [UInt8]? { read(count, at: 0) }

  /// Up to `count` bytes; nil if they cannot be read.
  func read(_ count: Int, at offset: Int64) -> [UInt8]? {
    guard let size else { return nil }
    var bytes = [UInt8](repeating: 0, count: min(count, Int(max(0, size - offset))))
    guard !bytes.isEmpty else { return bytes }
    return methods.xRead?(file, &bytes, CInt(bytes.count), offset) == SQLITE_OK ? bytes : nil
  }

  /// Returns SQLite's code.
  func write(_ bytes: ArraySlice<UInt8>, at offset: Int64) -> CInt {
    bytes.withUnsafeBytes { methods.xWrite?(file, $0.baseAddress, CInt($0.count), offset) ?? SQLITE_IOERR }
  }

  var size: Int64? {
    var size: sqlite3_int64 = 0
    return methods.xFileSize?(file, &size) == SQLITE_OK ? size : nil
  }

  /// Passes all later writes through ``PageScrubber``.
  func scrubWrittenPages() { PageScrubber.install(in: file) }

  /// Hands everything that was written to the disk; returns SQLite's code.
  func sync() -> CInt { methods.xSync?(file, SQLITE_SYNC_FULL) ?? SQLITE_IOERR }

  /// Whether another file, or none, has the name by which this one was opened. SQLite does not say it of a log.
  var hasMoved: Bool {
    var hasMoved: CInt = 0
    let isKnown = withUnsafeMutablePointer(to: &hasMoved) {
      methods.xFileControl?(file, SQLITE_FCNTL_HAS_MOVED, UnsafeMutableRawPointer($0)) == SQLITE_OK
    }
    return isKnown && hasMoved != 0
  }

  /// The system's code of the last read, write or sync that failed; 0 if there is none.
  var lastError: CInt {
    var code: CInt = 0
    let isKnown = withUnsafeMutablePointer(to: &code) {
      methods.xFileControl?(file, SQLITE_FCNTL_LAST_ERRNO, UnsafeMutableRawPointer($0)) == SQLITE_OK
    }
    return isKnown ? code : 0
  }
}
