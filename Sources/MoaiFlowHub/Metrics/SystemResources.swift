import Foundation

/// The hub's memory use and free disk space.
enum SystemResources {
  /// In bytes.
  struct Memory: Sendable {
    var resident = 0
    /// The resident part that no file backs.
    var anonymous = 0
    /// The private writable address space.
    var reserved = 0
    var addressSpace = 0
  }

  /// Nil on systems other than Linux.
  static var memory: Memory? {
    let size = sysconf(Int32(_SC_PAGESIZE))
    let bytes = text(of: "/proc/self/statm")?.split(separator: " ").compactMap { Int($0) }.map { $0 * size } ?? []
    guard bytes.count > 5 else { return nil }
    return Memory(resident: bytes[1], anonymous: bytes[1] - bytes[2], reserved: bytes[5], addressSpace: bytes[0])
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
