import Foundation

/// One `init` at a time on a folder: the next one begins when this one has written everything. The system releases it when a process
/// dies.
package final class SetupLock {
  package let descriptor: CInt

  /// It is on the folder itself, so that nothing has to be made for it. Where the file system knows no locks, there is none.
  package init(on folder: String, whenWaiting: () -> Void = {}) {
    descriptor = open(folder, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0, flock(descriptor, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK else { return }
    whenWaiting()
    while flock(descriptor, LOCK_EX) != 0, errno == EINTR {}
  }

  deinit {
    guard descriptor >= 0 else { return }
    // A process that is being started has a copy of the descriptor for a moment, and closing this one alone would leave it the lock.
    flock(descriptor, LOCK_UN)
    close(descriptor)
  }
}
