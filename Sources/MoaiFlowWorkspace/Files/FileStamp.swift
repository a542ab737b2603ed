import Foundation

/// The metadata that changes when a file is written or replaced.
package struct FileStamp: Equatable, Sendable, CustomStringConvertible {
  /// Nanoseconds since 1970.
  package let modified: Int64
  package let size: Int64
  package let inode: UInt64
  let isFolder: Bool

  /// Nil if nothing is at `path`. A symbolic link is not followed.
  package init?(_ path: String) {
    var status = stat()
    guard lstat(path, &status) == 0 else { return nil }
    #if canImport(Darwin)
      let time = status.st_mtimespec
    #else
      let time = status.st_mtim
    #endif
    // Wrapping, because a file's time can be set to anything.
    modified = Int64(time.tv_sec) &* 1_000_000_000 &+ Int64(time.tv_nsec)
    size = Int64(status.st_size)
    inode = UInt64(status.st_ino)
    isFolder = status.st_mode & S_IFMT == S_IFDIR
  }

  package var description: String { "\(modified).\(size).\(inode)" }

  /// The wall clock, in nanoseconds since 1970.
  static var now: Int64 { Int64(Date.now.timeIntervalSince1970 * 1e9) }
}
