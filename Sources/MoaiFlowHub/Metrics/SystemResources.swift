import Foundation

/// The hub's memory use and free disk space.
enum SystemResources {
  /// The bytes that the process occupies, the part of them that no file backs, and its private writable address space.
  /// Nil on systems other than Linux.
  static var memory: (resident: Int, anonymous: Int, reserved: Int)? {
    let pages = text(of: "/proc/self/statm")?.split(separator: " ").compactMap { Int($0) } ?? []
    guard pages.count > 5 else { return nil }
    let size = sysconf(Int32(_SC_PAGESIZE))
    return (resident: pages[1] * size, anonymous: (pages[1] - pages[2]) * size, reserved: pages[5] * size)
  }

  static func text(of path: String) -> String? {
    (try? FileHandle(forReadingAtPath: path)?.readToEnd()).map { String(decoding: $0, as: UTF8.self) }
  }

  /// The space that an unprivileged process can still use on the folder's file system.
  static func freeBytes(in folder: String) -> UInt64? {
    var status = statvfs()
    guard statvfs(folder, &status) == 0 else { return nil }
    return UInt64(status.f_bavail) * UInt64(status.f_frsize)
  }
}
