import Foundation
import MoaiFlow

/// Keeps two from making the same file at once: each would take the other's draft for a leftover, and SQLite the other's
/// journal for its own.
struct DraftLock: Sendable {
  private let path: String
  private let descriptor: CInt

  /// - Throws: `.failed` if somebody else makes it, `.readOnly` or `.full` if nobody can make a file there.
  init(_ file: DatabaseFile) throws(JournalError) {
    path = file.draftPath + ".lock"
    while true {
      let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
      guard descriptor >= 0 else { throw JournalError(errno: errno, path: file.path) }
      guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
        close(descriptor)
        throw .failed("\(file.path) is already being created")
      }
      // Whoever had it before may have removed the name since it was opened here.
      var (held, named) = (stat(), stat())
      if fstat(descriptor, &held) == 0, stat(path, &named) == 0, held.st_ino == named.st_ino {
        self.descriptor = descriptor
        return
      }
      close(descriptor)
    }
  }

  func release() {
    unlink(path)
    close(descriptor)
  }
}
