import Foundation
import GRDB
import MoaiFlow
import Synchronization

/// A file that is read beside the store that may hold it, by somebody who may not write.
///
/// Everybody who has the file open shares an index of its log. Who may not write into the folder cannot make one, nor can
/// anybody on a full disk. While the log is empty, the file has everything, and SQLite may be told that it does not change; it
/// then looks at the file alone. But somebody may open it at any moment. He makes the index, and writes into the log, before he
/// changes the file, so what was read counts only if all is as it was before; otherwise it is read again, by the index that is
/// there now.
final class FileReader: Sendable {
  /// Between two attempts somebody opened the file, wrote and closed it again.
  static let attempts = 10

  struct View: Sendable {
    let reader: any DatabaseReader
    /// What must not change while it is read; nil if SQLite itself sees to that.
    fileprivate let stillness: Stillness?
  }

  fileprivate struct Stillness: Equatable, Sendable {
    let file: FileState
    let isLogEmpty: Bool
    let isOpenElsewhere: Bool
  }

  private let file: DatabaseFile
  private let view: Mutex<View>

  init(_ file: DatabaseFile) throws(JournalError) {
    self.file = file
    view = Mutex(try FileReader.open(file))
  }

  /// The present view; nil if another one must be opened, or is being.
  var present: View? {
    view.withLockIfAvailable { $0 }.flatMap { isTrue($0) ? $0 : nil }
  }

  /// The present view, opened anew if the one before is no longer true. Opening takes some time, but happens once for each
  /// time that somebody opens the file for writing.
  func current() throws(JournalError) -> View {
    try view.withLock { view throws(JournalError) in
      if !isTrue(view) { view = try FileReader.open(file) }
      return view
    }
  }

  /// Whether what was read by a view is what the file held.
  func isTrue(_ view: View) -> Bool {
    view.stillness.map { $0 == FileReader.stillness(of: file) } ?? true
  }

  /// - Throws: if it is not.
  func confirm(_ view: View) throws(JournalError) {
    guard isTrue(view) else { throw restless }
  }

  /// Reads on this thread, in one snapshot.
  ///
  /// - Parameter body: calls `confirm` before it does what cannot be taken back.
  func read<Value>(_ body: (_ db: Database, _ confirm: () throws -> Void) throws -> Value) throws -> Value {
    for _ in 1...FileReader.attempts {
      let view = try current()
      let outcome = Result { try view.reader.read { db in try body(db) { try confirm(view) } } }
      if isTrue(view) { return try outcome.get() }
    }
    throw restless
  }

  var restless: JournalError { .failed("other programs keep opening and closing \(file.path); try again") }

  func close() throws {
    try view.withLock { try $0.reader.close() }
  }

  private static func open(_ file: DatabaseFile) throws(JournalError) -> View {
    let before = stillness(of: file)
    guard before.file.exists else {
      guard access(file.path, F_OK) != 0, errno == EACCES else {
        try file.requireNoRemains()
        throw .notOurs("there is no \(file.path)")
      }
      throw .failed("\(file.path) cannot be read: \(String(cString: strerror(EACCES)))")
    }
    guard access(file.folder, W_OK) == 0 || before.isOpenElsewhere else { return try openStill(file, before) }
    do {
      return View(reader: try file.openForReading(isStill: false), stillness: nil)
    } catch .full {
      // The attempt leaves an empty log beside the file.
      let after = stillness(of: file)
      guard after.isLogEmpty else { throw .full(file.path) }
      return try openStill(file, after)
    }
  }

  private static func openStill(_ file: DatabaseFile, _ stillness: Stillness) throws(JournalError) -> View {
    guard stillness.isLogEmpty else {
      throw .failed(
        """
        \(file.path) has a non-empty write-ahead log, and \(file.folder) is not writable; copy the folder and read \
        the copy
        """)
    }
    return View(reader: try file.openForReading(isStill: true), stillness: stillness)
  }

  private static func stillness(of file: DatabaseFile) -> Stillness {
    Stillness(
      file: FileState(path: file.path), isLogEmpty: file.isLogEmpty, isOpenElsewhere: file.isOpenElsewhere)
  }
}
