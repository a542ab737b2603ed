import Foundation
import MoaiFlow

/// What is under a path, links followed.
package enum FileKind: Equatable, Sendable {
  case none, folder, file
  /// A link to what is not there.
  case lostLink
  /// A device, a pipe: what is better not opened.
  case other
  /// Nobody of this user may look there; with the system's reason.
  case hidden(String)

  package init(at path: String) {
    var status = stat()
    guard stat(path, &status) != 0 else {
      switch status.st_mode & S_IFMT {
      case S_IFDIR: self = .folder
      case S_IFREG: self = .file
      default: self = .other
      }
      return
    }
    let code = errno
    if code != ENOENT && code != ENOTDIR {
      self = .hidden(String(cString: strerror(code)))
    } else {
      self = FileKind.isLink(path) ? .lostLink : .none
    }
  }

  /// The path without links; nil if there is nothing, or its name is no UTF-8.
  package static func real(_ path: String) -> String? {
    guard let real = realpath(path, nil) else { return nil }
    defer { free(real) }
    return String(validatingCString: real)
  }

  package static func isLink(_ path: String) -> Bool {
    var status = stat()
    return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFLNK
  }

  /// Whether somebody else may have put a file there for others to find, as in `/tmp`: everybody may write in the folder, and it
  /// belongs neither to this user nor to the system. Of a link its own owner counts.
  package static func isForeign(_ path: String, in folder: String) -> Bool {
    var (file, place) = (stat(), stat())
    guard lstat(path, &file) == 0, stat(folder, &place) == 0 else { return false }
    return place.st_mode & S_IWOTH != 0 && file.st_uid != geteuid() && file.st_uid != 0
  }
}
