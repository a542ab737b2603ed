import Foundation
import GRDB
import MoaiFlow

extension JournalError {
  /// What an error of SQLite means to a caller, if nothing was stored. Errors that are `JournalError`s already stay as they are.
  ///
  /// - Parameter system: the code of the system call that failed, as far as it is known. SQLite tells only one of the errors
  ///   by which a disk has no room.
  init(_ error: any Error, path: String, system: CInt = 0) {
    if let error = error as? JournalError {
      self = error
      return
    }
    if error is RowDecodingError {
      self = .damaged("\(path) is damaged: a row does not match its table's schema")
      return
    }
    guard let error = error as? DatabaseError else {
      self = .failed("\(path): \(error)")
      return
    }
    let reason = error.message ?? "SQLite error \(error.extendedResultCode.rawValue)"
    switch error.resultCode {
    case .SQLITE_FULL: self = .full(path)
    case .SQLITE_READONLY: self = .readOnly(path)
    case .SQLITE_CORRUPT: self = .damaged("\(path) is damaged: \(reason)")
    case .SQLITE_NOTADB: self = .damaged("\(path) is damaged, or is not an SQLite database: \(reason)")
    case .SQLITE_TOOBIG: self = .invalid("the data is too large for \(path): \(reason)")
    // It says no more than that the file cannot be opened.
    case .SQLITE_CANTOPEN where path.utf8.count > 400:
      self = .invalid("\(path) is too long: SQLite limits absolute paths to about 500 bytes")
    case .SQLITE_BUSY, .SQLITE_LOCKED: self = .failed("\(path) is locked by another program: \(reason)")
    // The index of the log could not be made as long as it has to be.
    case .SQLITE_IOERR where error.extendedResultCode == .SQLITE_IOERR_SHMSIZE: self = .full(path)
    case .SQLITE_IOERR where system != 0 && JournalError.failsToWrite(error):
      self = JournalError(errno: system, path: path)
    default: self = .failed("\(path): \(reason)")
    }
  }

  /// What a failed system call on `path` means to a caller.
  init(errno code: CInt, path: String) {
    let reason = String(cString: strerror(code))
    switch code {
    case EACCES, EPERM, EROFS: self = .readOnly(path)
    case ENOSPC: self = .full(path)
    // There is room on the disk, and none for this user or this file.
    case EDQUOT, EFBIG: self = .full("\(path) (\(reason))")
    default: self = .failed("\(path): \(reason)")
    }
  }

  /// Whether a COMMIT that failed with this error may be found stored after a crash (``DurableCommits``).
  static func mayBeStored(_ error: any Error) -> Bool {
    guard let error = error as? DatabaseError else { return false }
    switch error.resultCode {
    // SQLite had not begun to write, or a write had failed before the last frame was whole.
    case .SQLITE_BUSY, .SQLITE_LOCKED, .SQLITE_FULL, .SQLITE_READONLY, .SQLITE_CONSTRAINT: return false
    default: return error.extendedResultCode != .SQLITE_IOERR_WRITE
    }
  }

  /// Whether what was read is damaged, or could not be read.
  static func failsToRead(_ error: any Error) -> Bool {
    guard let error = error as? DatabaseError else { return error is RowDecodingError }
    return [.SQLITE_CORRUPT, .SQLITE_NOTADB].contains(error.resultCode)
      || [.SQLITE_IOERR_READ, .SQLITE_IOERR_SHORT_READ].contains(error.extendedResultCode)
  }

  private static func failsToWrite(_ error: DatabaseError) -> Bool {
    [.SQLITE_IOERR_WRITE, .SQLITE_IOERR_FSYNC, .SQLITE_IOERR_TRUNCATE].contains(error.extendedResultCode)
  }

  /// The cause alone, for another error that has it.
  var cause: String {
    switch self {
    case .failed(let what), .uncertain(let what): what
    default: description
    }
  }
}
