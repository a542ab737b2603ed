import Foundation
import MoaiFlowWorkspace

/// A lock on a client's login, taken in the way that the client takes it. It is released with this object.
final class LoginLock: Sendable {
  /// Each text is appended to the path of the client's folder.
  enum Kind: Sendable {
    /// A folder that exists while the lock is held. Its time of change is the holder's heartbeat.
    case folder(String)
    case flock(String)
  }

  /// Claude Code takes over a lock that has had no heartbeat for this many seconds.
  private static let staleAge: Int64 = 60

  private let folder: String?
  private let descriptor: CInt

  /// Nil only if another process holds the lock. If the file system cannot lock, the object holds nothing.
  init?(_ kind: Kind, in clientFolder: String) {
    let base = FileKind.real(clientFolder) ?? clientFolder
    switch kind {
    case .folder(let suffix):
      let path = base + suffix
      if let status = PrivateFiles.status(of: path),
        Int64(Date().timeIntervalSince1970) - status.changeTime / 1_000_000_000 > LoginLock.staleAge
      {
        rmdir(path)
      }
      let isCreated = mkdir(path, 0o700) == 0
      guard isCreated || errno != EEXIST else { return nil }
      folder = isCreated ? path : nil
      descriptor = -1
    case .flock(let suffix):
      let file = open(base + suffix, O_RDONLY | O_CLOEXEC | (suffix.isEmpty ? 0 : O_CREAT), 0o600)
      if file >= 0, flock(file, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
        close(file)
        return nil
      }
      folder = nil
      descriptor = file
    }
  }

  deinit {
    if let folder { rmdir(folder) }
    if descriptor >= 0 { close(descriptor) }
  }

  /// Takes all locks, or none.
  static func all(_ kinds: [Kind], in clientFolder: String) -> [LoginLock]? {
    var locks: [LoginLock] = []
    for kind in kinds {
      guard let lock = LoginLock(kind, in: clientFolder) else { return nil }
      locks.append(lock)
    }
    return locks
  }

  func sendHeartbeat() { if let folder { utimes(folder, nil) } }
}
